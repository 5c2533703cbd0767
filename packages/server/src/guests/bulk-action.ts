/**
 * Runs one action on many guests across the cluster, with bounded concurrency. Each guest's action runs as a
 * task on the node that owns the guest, with the permissions of the user who started the bulk action.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { textOf } from '@ryokan/api/errors.ts';
import type { Method, ParamsOf } from '@ryokan/api/method.ts';
import { lxcShutdown, lxcStart, lxcStatusCurrent } from '@ryokan/api/methods/lxc/lxc.ts';
import { lxcMigrate } from '@ryokan/api/methods/migration/lxc-migration.ts';
import { qemuMigrate } from '@ryokan/api/methods/migration/qemu-migration.ts';
import {
  qemuResume,
  qemuShutdown,
  qemuStart,
  qemuStatusCurrent,
  qemuSuspend,
} from '@ryokan/api/methods/qemu/qemu.ts';
import { type AnyText, capitalized, msg } from '@ryokan/api/text.ts';
import { clusterClient } from '../cluster/rpc/cluster-client.ts';
import type { TaskContext } from '../tasks/task.ts';
import type { GuestServices } from './core/guest-services.ts';
import { type GuestType, guestOwner } from './core/guest-store.ts';
import { waitForStartedServices } from './service-check/start-order.ts';
import { ownShutdownTimeout, startupGroups } from './startup-order.ts';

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
  /** Runs before a guest's state is read. If it rejects, the action fails for that guest. */
  readonly prepare?: (vmid: number) => Promise<void>;
  /** Returns whether the action applies to a guest in this run state. */
  readonly appliesTo: (isRunning: boolean, vmid: number, isPaused?: boolean) => boolean;
  /** Builds the API request for each guest type that supports the action. */
  readonly requests: Partial<Record<GuestType, (state: GuestState) => Request>>;
}

interface Request {
  readonly method: Method;
  readonly params: Readonly<Record<string, unknown>>;
}

type GuestParams<M extends Method> = Omit<ParamsOf<M>, 'node' | 'vmid'>;

const request = <M extends Method>(method: M, params: GuestParams<M>): Request => ({ method, params });

/** Also resumes paused VMs. `timeout` is the time in seconds that QEMU gets to respond. Containers have no such parameter. */
export const startAction = (timeout: number | undefined, workers: number): BulkAction => ({
  workers,
  order: 'start',
  appliesTo: (isRunning, _vmid, isPaused = false) => !isRunning || isPaused,
  requests: {
    qemu: ({ isPaused }): Request =>
      isPaused ? request(qemuResume, {}) : request(qemuStart, timeout === undefined ? {} : { timeout }),
    lxc: () => request(lxcStart, {}),
  },
});

/** An HA guest that is between two restarts does not run, but needs the request to stay down. */
export function shutdownAction(
  params: GuestParams<typeof lxcShutdown>,
  workers: number,
  isKeptByHa: (vmid: number) => boolean,
): BulkAction {
  const paramsFor = ({ down }: GuestState) => (down === undefined ? params : { ...params, timeout: down });
  return {
    workers,
    order: 'reverse',
    appliesTo: (isRunning, vmid) => isRunning || isKeptByHa(vmid),
    requests: {
      qemu: (state) => request(qemuShutdown, paramsFor(state)),
      lxc: (state) => request(lxcShutdown, paramsFor(state)),
    },
  };
}

export const suspendAction = (params: GuestParams<typeof qemuSuspend>, workers: number): BulkAction => ({
  workers,
  order: 'reverse',
  appliesTo: (isRunning) => isRunning,
  requests: { qemu: () => request(qemuSuspend, params) },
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
    qemu: ({ isRunning }) =>
      request(qemuMigrate, { target, online: isRunning && online, 'with-local-disks': withLocalDisks }),
    lxc: ({ isRunning }) => request(lxcMigrate, { target, restart: isRunning && online }),
  },
});

/**
 * Called after a guest's task has succeeded. If that task only submitted a request, this waits for the result
 * and rejects if the request fails.
 */
export type FollowUp = (vmid: number, upid: string, params: Request['params']) => Promise<void>;

/** Returns the number of guests for which the action has failed. Each of them causes a warning. */
export async function actOnGuests(
  services: GuestServices,
  vmids: readonly number[],
  action: BulkAction,
  task: TaskContext,
  followUp: FollowUp,
): Promise<number> {
  const groups = action.order
    ? startupGroups(services.store, vmids)
    : [vmids.map((vmid) => ({ vmid, up: 0 }))];
  if (action.order === 'reverse') groups.reverse();
  let begun = 0;
  let done = 0;
  let failures = 0;
  const started: number[] = [];
  const work = async (queue: Iterable<{ readonly vmid: number; readonly up: number }>) => {
    for (const { vmid, up } of queue) {
      task.signal.throwIfAborted();
      begun++;
      try {
        await action.prepare?.(vmid);
        const outcome = await actOn(services, vmid, action, task, followUp);
        const hasActed = outcome === 'done';
        if (outcome === 'failed') failures++;
        if (hasActed && action.order === 'start') started.push(vmid);
        if (hasActed && action.order === 'start' && up > 0 && begun < vmids.length) {
          task.log(msg`[guest.bulkDelay] Guest ${vmid}: waiting ${up} s (startup delay)`);
          await sleep(up * 1000, undefined, { signal: task.signal });
        }
      } catch (error) {
        task.signal.throwIfAborted();
        failures++;
        task.warn(capitalized(msg`[guest.bulkFailed] guest ${vmid}: ${textOf(error)}`));
      }
      task.progress(++done / vmids.length, msg`[guest.bulkStep] Guest ${vmid}`);
    }
  };
  for (const group of groups) {
    await waitForStartedServices(services, started.splice(0), task);
    const queue = group.values();
    await Promise.all(Array.from({ length: Math.min(action.workers, group.length) }, () => work(queue)));
  }
  return failures;
}

async function actOn(
  services: GuestServices,
  vmid: number,
  { appliesTo, requests }: BulkAction,
  task: TaskContext,
  followUp: FollowUp,
): Promise<'done' | 'skipped' | 'failed'> {
  const fail = (warning: AnyText) => {
    task.warn(warning);
    return 'failed' as const;
  };
  const owner = guestOwner(services.store, vmid);
  if (!owner) return fail(msg`[guest.bulkGone] Guest ${vmid} no longer exists`);
  const { node, type } = owner;
  const client = clusterClient(services, { signal: task.signal, user: task.user, pollMs: 1000 });
  const current = await client.getOnce(node, type === 'qemu' ? qemuStatusCurrent : lxcStatusCurrent, {
    node,
    vmid,
  });
  const isRunning = current.status === 'running';
  const isPaused = 'qmpstatus' in current && current.qmpstatus === 'paused';
  if (!appliesTo(isRunning, vmid, isPaused)) return 'skipped';
  const down = ownShutdownTimeout(services.store, vmid);
  const apiRequest = requests[type]?.({ isRunning, isPaused, down });
  if (!apiRequest) return fail(msg`[guest.bulkNotPossible] Guest ${vmid}: containers cannot do this`);
  const upid = String(await client.send(node, apiRequest.method, { ...apiRequest.params, node, vmid }));
  const { outcome, status } = await client.waitForTaskEnd(node, upid);
  if (outcome === 'failed') return fail(capitalized(msg`[guest.bulkFailed] guest ${vmid}: ${status}`));
  await followUp(vmid, upid, apiRequest.params);
  if (outcome === 'ok') task.log(msg`[guest.bulkDone] Guest ${vmid}: done`);
  else task.warn(msg`[guest.bulkWarned] Guest ${vmid}: done with warnings. See task ${upid}`);
  return 'done';
}
