/**
 * Runs one action on many guests across the cluster, with bounded concurrency. Each guest's action runs as a
 * task on the node that owns the guest, with the permissions of the user who started the bulk action.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { textOf } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { callOwnNode } from '../cluster/rpc/local-call.ts';
import { callNode, type NodeCall } from '../cluster/rpc/node-calls.ts';
import type { TaskContext } from '../tasks/task.ts';
import type { GuestServices } from './core/guest-services.ts';
import { type GuestType, guestOwner } from './core/guest-store.ts';
import { ownShutdownTimeout, startupGroups } from './startup-order.ts';

interface BulkGuest {
  readonly vmid: number;
  readonly type: GuestType;
  readonly node: string;
}

interface GuestState {
  /** Also true for a paused guest. */
  readonly isRunning: boolean;
  readonly isPaused: boolean;
  /** The guest's own shutdown timeout in seconds. */
  readonly down: number | undefined;
}

export interface BulkAction {
  /** Maximum number of guests to process concurrently. */
  readonly workers: number;
  /** Finishes all guests of one startup order before the next. `start` also waits for each startup delay. */
  readonly order?: 'start' | 'reverse';
  /** Returns whether the action applies to a guest in this run state. */
  readonly appliesTo: (isRunning: boolean, vmid: number, isPaused?: boolean) => boolean;
  /** Builds the API request for each guest type that supports the action. */
  readonly requests: Partial<Record<GuestType, (state: GuestState) => Request>>;
}

interface Request {
  /** Path relative to `/nodes/NODE/TYPE/VMID/`. */
  readonly path: string;
  readonly params: Readonly<Record<string, string | number | boolean>>;
}

/** Also resumes paused VMs. `timeout` is the time in seconds that QEMU gets to respond. Containers have no such parameter. */
export const startAction = (timeout: number | undefined, workers: number): BulkAction => ({
  workers,
  order: 'start',
  appliesTo: (isRunning, _vmid, isPaused = false) => !isRunning || isPaused,
  requests: {
    qemu: ({ isPaused }): Request =>
      isPaused
        ? { path: 'status/resume', params: {} }
        : { path: 'status/start', params: timeout === undefined ? {} : { timeout } },
    lxc: () => ({ path: 'status/start', params: {} }),
  },
});

/** An HA guest that is between two restarts does not run, but needs the request to stay down. */
export function shutdownAction(
  params: Request['params'],
  workers: number,
  isKeptByHa: (vmid: number) => boolean,
): BulkAction {
  const request = ({ down }: GuestState) => ({
    path: 'status/shutdown',
    params: down === undefined ? params : { ...params, timeout: down },
  });
  return {
    workers,
    order: 'reverse',
    appliesTo: (isRunning, vmid) => isRunning || isKeptByHa(vmid),
    requests: { qemu: request, lxc: request },
  };
}

export const suspendAction = (params: Request['params'], workers: number): BulkAction => ({
  workers,
  order: 'reverse',
  appliesTo: (isRunning) => isRunning,
  requests: { qemu: () => ({ path: 'status/suspend', params }) },
});

export const migrateAction = (
  target: string,
  {
    online = true,
    'with-local-disks': withLocalDisks = false,
  }: { readonly online?: boolean | undefined; readonly 'with-local-disks'?: boolean | undefined },
  workers: number,
): BulkAction => ({
  workers,
  appliesTo: () => true,
  requests: {
    qemu: ({ isRunning }) => ({
      path: 'migrate',
      params: { target, online: isRunning && online, 'with-local-disks': withLocalDisks },
    }),
    lxc: ({ isRunning }) => ({ path: 'migrate', params: { target, restart: isRunning && online } }),
  },
});

/**
 * Called after a guest's task has succeeded. If that task only submitted a request, this waits for the result
 * and rejects if the request fails.
 */
export type FollowUp = (vmid: number, upid: string, params: Request['params']) => Promise<void>;

/** Interval between polls of a task's status. */
const pollIntervalMs = 1000;

export async function actOnGuests(
  services: GuestServices,
  vmids: readonly number[],
  action: BulkAction,
  task: TaskContext,
  followUp: FollowUp,
): Promise<void> {
  const groups = action.order
    ? startupGroups(services.store, vmids)
    : [vmids.map((vmid) => ({ vmid, up: 0 }))];
  if (action.order === 'reverse') groups.reverse();
  let begun = 0;
  let done = 0;
  const work = async (queue: Iterable<{ readonly vmid: number; readonly up: number }>) => {
    for (const { vmid, up } of queue) {
      task.signal.throwIfAborted();
      begun++;
      try {
        const hasActed = await actOn(services, vmid, action, task, followUp);
        if (hasActed && action.order === 'start' && up > 0 && begun < vmids.length) {
          task.log(msg('guest.bulkDelay')`Guest ${vmid}: waiting ${up} s (startup delay)`);
          await sleep(up * 1000, undefined, { signal: task.signal });
        }
      } catch (error) {
        task.signal.throwIfAborted();
        task.warn(msg('guest.bulkFailed')`Guest ${vmid}: ${textOf(error)}`);
      }
      task.progress(++done / vmids.length, msg('guest.bulkStep')`Guest ${vmid}`);
    }
  };
  for (const group of groups) {
    const queue = group.values();
    await Promise.all(Array.from({ length: Math.min(action.workers, group.length) }, () => work(queue)));
  }
}

/** Returns true if the guest's task has run and succeeded. */
async function actOn(
  services: GuestServices,
  vmid: number,
  { appliesTo, requests }: BulkAction,
  task: TaskContext,
  followUp: FollowUp,
): Promise<boolean> {
  const fail = (warning: Text) => {
    task.warn(warning);
    return false;
  };
  const owner = guestOwner(services.store, vmid);
  if (!owner) return fail(msg('guest.bulkGone')`Guest ${vmid} no longer exists`);
  const guest = { vmid, ...owner };
  const client = guestClientFor(services, guest, task);
  const current = await client.status();
  const isRunning = current.status === 'running';
  const isPaused = current.qmpstatus === 'paused';
  if (!appliesTo(isRunning, vmid, isPaused)) return false;
  const down = ownShutdownTimeout(services.store, vmid);
  const apiRequest = requests[guest.type]?.({ isRunning, isPaused, down });
  if (!apiRequest) return fail(msg('guest.bulkNotPossible')`Guest ${vmid}: containers cannot do this`);
  const { upid, status } = await client.run(apiRequest);
  if (status !== 'OK' && !status.startsWith('WARNINGS'))
    return fail(msg('guest.bulkFailed')`Guest ${vmid}: ${status}`);
  await followUp(vmid, upid, apiRequest.params);
  if (status === 'OK') task.log(msg('guest.bulkDone')`Guest ${vmid}: done`);
  else task.warn(msg('guest.bulkWarned')`Guest ${vmid}: done with warnings. See task ${upid}`);
  return true;
}

/** Queries and controls a guest through the API of the node that owns it. */
interface GuestClient {
  status(): Promise<{ readonly status: string; readonly qmpstatus?: string }>;
  /** Resolves to the ID and the exit status of the guest's task. */
  run(request: Request): Promise<{ readonly upid: string; readonly status: string }>;
}

function guestClientFor(
  services: GuestServices,
  { vmid, type, node }: BulkGuest,
  task: TaskContext,
): GuestClient {
  const base = `/nodes/${node}/${type}/${vmid}`;
  const call = <T>(request: NodeCall) =>
    node === services.settings.node
      ? callOwnNode<T>(services, request, task.signal)
      : callNode<T>(services, node, request, task.signal);
  const get = <T>(path: string) => call<T>({ method: 'GET', path });
  return {
    status: () => get(`${base}/status/current`),
    async run({ path, params }) {
      const upid = await call<string>({ method: 'POST', path: `${base}/${path}`, params, user: task.user });
      const state = `/nodes/${node}/tasks/${encodeURIComponent(upid)}/status`;
      for (;;) {
        const { status, exitstatus = '' } = await get<{ status: string; exitstatus?: string }>(state);
        if (status === 'stopped') return { upid, status: exitstatus };
        await sleep(pollIntervalMs, undefined, { signal: task.signal });
      }
    },
  };
}
