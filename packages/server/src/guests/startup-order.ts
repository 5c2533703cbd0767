/** Starts and stops multiple guests according to their startup order. */

import { setTimeout as sleep } from 'node:timers/promises';
import { textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { datacenterOption } from '../config-store/documents/datacenter-options.ts';
import type { TaskContext } from '../tasks/task.ts';
import { cephWaiter } from './ceph-wait.ts';
import { parseConfigFile } from './core/config/config-file.ts';
import { isImportClaim } from './core/config/import-claim.ts';
import { hasStandbyMark } from './core/config/standby-mark.ts';
import type { GuestServices } from './core/guest-services.ts';
import { type GuestType, guestOwner, guestPrefix, parseGuestPath, salvageGuest } from './core/guest-store.ts';
import { haGuests, isFrozenByDisarm } from './core/ha-start.ts';
import { recordOutage } from './core/outages.ts';
import { guestDrivers } from './drivers.ts';
import { withLockedGuest } from './guest.ts';
import { waitForStartedServices } from './service-check/start-order.ts';

interface OrderedGuest {
  readonly vmid: number;
  readonly type: GuestType;
  /** Guests without an order come last. */
  readonly order: number;
  /** Delay after starting the guest, in seconds. `down` is the guest's shutdown timeout in seconds. */
  readonly up: number;
  readonly down: number | undefined;
  /** True if the guest may start at the same time as others. */
  readonly mayOverlap: boolean;
}

/** Parses a `startup` value such as `order=1,up=30,down=60`. A bare number sets only the order. */
export function parseStartup(text: string | undefined): {
  order: number;
  up: number;
  down: number | undefined;
} {
  const values = new Map<string, number>();
  for (const part of (text ?? '').split(',')) {
    const match = /^(?:(order|up|down)=)?(\d+)$/.exec(part);
    if (match) values.set(match[1] ?? 'order', Number(match[2]));
  }
  return {
    order: values.get('order') ?? Number.MAX_SAFE_INTEGER,
    up: values.get('up') ?? 0,
    down: values.get('down'),
  };
}

/** Returns the seconds that the guest's option `startup` allows for its shutdown. */
export function ownShutdownTimeout(store: GuestServices['store'], vmid: number): number | undefined {
  const owner = guestOwner(store, vmid);
  return (
    owner && parseStartup(salvageGuest(store, owner.type, owner.node, vmid).file.properties.startup).down
  );
}

/** Returns `defaultSeconds`, or more if the guest's option `startup` asks for a longer shutdown. */
export const shutdownTimeoutOf = (
  store: GuestServices['store'],
  vmid: number,
  defaultSeconds: number,
): number => Math.max(defaultSeconds, ownShutdownTimeout(store, vmid) ?? 0);

/** Groups guests of any node by startup order, lowest first. Each guest comes with its startup delay in seconds. */
export function startupGroups(
  store: GuestServices['store'],
  vmids: readonly number[],
): { readonly vmid: number; readonly up: number }[][] {
  const startupOf = (vmid: number) => {
    const owner = guestOwner(store, vmid);
    try {
      return owner && salvageGuest(store, owner.type, owner.node, vmid).file.properties.startup;
    } catch {
      // The action on the guest reports its unreadable config.
      return undefined;
    }
  };
  const guests = vmids.map((vmid) => ({ vmid, ...parseStartup(startupOf(vmid)) }));
  const orders = [...new Set(guests.map(({ order }) => order))].sort((a, b) => a - b);
  return orders.map((order) => guests.filter((guest) => guest.order === order));
}

export interface BulkStart {
  readonly only: ReadonlySet<number> | undefined;
  /** Also start guests that do not have `onboot` set. */
  readonly force: boolean;
  /** Maximum number of containers with the same order that start at the same time. Defaults to 1. */
  readonly maxAtOnce?: number;
  /** Returns true if the remaining guests must stay stopped, because nothing would shut them down. */
  readonly hasShutdownBegun?: () => boolean;
}

export async function startInOrder(
  services: GuestServices,
  options: BulkStart,
  task: TaskContext,
): Promise<void> {
  const wanted = guestsInOrder(
    services,
    options.only,
    task,
    (properties) =>
      options.force ? options.only !== undefined || !isImportClaim(properties) : properties.onboot === '1',
    // A standby that the user has named is not skipped, so that its start reports the reason.
  ).filter(({ vmid }) => (options.force && options.only) || !hasStandbyMark(services.store, vmid));
  const waitForCeph = cephWaiter(services, task, options.hasShutdownBegun);
  const started: OrderedGuest[] = [];
  const starting = new Set<Promise<void>>();
  const maxAtOnce = task.branch ? (options.maxAtOnce ?? 1) : 1;
  try {
    for (const [done, guest] of wanted.entries()) {
      const previous = wanted[done - 1];
      const overlaps = guest.mayOverlap && previous?.mayOverlap && previous.order === guest.order;
      while (starting.size >= (overlaps ? maxAtOnce : 1)) await Promise.race(starting);
      if (started.some(({ order }) => order < guest.order))
        await waitForStartedServices(
          services,
          started.splice(0).map(({ vmid }) => vmid),
          task,
          options.hasShutdownBegun,
        );
      const { label, lifecycle } = guestDrivers[guest.type];
      if (!lifecycle.isRunning(services.paths, guest.vmid) && !haGuests(services.store).has(guest.vmid))
        await waitForCeph(guest.vmid);
      task.signal.throwIfAborted();
      if (options.hasShutdownBegun?.())
        return task.warn(
          msg`[guest.bulkStartEnded] The node is shutting down, so no more guests are started`,
        );
      task.progress(done / wanted.length, msg`[guest.named] ${label} ${guest.vmid}`);
      if (isSkipped(services, guest, options, task)) continue;
      const delaySeconds = done < wanted.length - 1 ? guest.up : 0;
      const start = startOne(services, guest, options, task.branch?.() ?? task).then(async (hasStarted) => {
        if (hasStarted) started.push(guest);
        if (hasStarted && delaySeconds > 0)
          await sleep(delaySeconds * 1000, undefined, { signal: task.signal });
        starting.delete(start);
      });
      // A start that rejects stays in the set, so the next wait reports it.
      start.catch(() => {});
      starting.add(start);
    }
    await Promise.all(starting);
  } finally {
    await Promise.allSettled(starting);
  }
}

/** Returns true if the guest is running or must not be started now, and logs the reason for the latter. */
function isSkipped(
  services: GuestServices,
  guest: OrderedGuest,
  options: BulkStart,
  task: TaskContext,
): boolean {
  const { label, lifecycle } = guestDrivers[guest.type];
  if (lifecycle.isRunning(services.paths, guest.vmid)) return true;
  // A frozen guest would run without the guard, and HA would refuse to stop it.
  if (isFrozenByDisarm(services.store, guest.vmid)) {
    task.warn(
      msg`[guest.frozenByHa] ${label} ${guest.vmid} was not started, because it is under HA and HA is disarmed. Arm it with 'ha-manager crm-command arm-ha'`,
    );
    return true;
  }
  // HA starts its guests itself once it has confirmed that no other node runs them.
  if (haGuests(services.store).has(guest.vmid)) {
    const command = `${guest.type === 'lxc' ? 'pct' : 'qm'} start ${guest.vmid}`;
    if (options.force)
      task.warn(
        msg`[guest.leftToHa] ${label} ${guest.vmid} was not started, because it is under HA. Use '${command}'`,
      );
    return true;
  }
  const hold = options.force ? undefined : services.startHold?.(guest.vmid);
  if (hold !== undefined) {
    task.log(msg`[guest.startHeld] ${label} ${guest.vmid} is not started yet, because ${hold}`);
    return true;
  }
  return false;
}

/** Returns false if the start has failed, which is reported as a warning. */
async function startOne(
  services: GuestServices,
  guest: OrderedGuest,
  options: BulkStart,
  task: TaskContext,
): Promise<boolean> {
  const { label, lifecycle } = guestDrivers[guest.type];
  try {
    await withLockedGuest(services, guest, task, (locked) => locked.start());
    task.keep();
    task.log(msg`[guest.startedInBulk] started ${label} ${guest.vmid}`);
    return true;
  } catch (error) {
    task.warn(msg`[guest.notStartedInBulk] ${label} ${guest.vmid} failed to start: ${textOf(error)}`);
    await task.rollBack();
    if (!options.force && !task.signal.aborted && !lifecycle.isRunning(services.paths, guest.vmid)) {
      const reason = msg`[health.bootStartFailed] The start at boot failed: ${textOf(error)}. Remove the cause and start the guest, or turn off 'Start at boot'`;
      recordOutage(services, guest.vmid, reason, { isOnboot: true });
    }
    return false;
  }
}

export interface BulkStop {
  readonly only: ReadonlySet<number> | undefined;
  /** Shutdown timeout in seconds for guests that do not configure their own. */
  readonly timeout: number;
  readonly forceStop: boolean;
  /** Makes `timeout` the total, which overrides the order, `max_workers` and longer timeouts of the guests. */
  readonly isAtOnce?: boolean;
  /** Replaces the datacenter's option `max_workers`. */
  readonly maxAtOnce?: number | undefined;
  /** Guests that HA would start again. They are skipped with a warning. */
  readonly keptByHa: ReadonlySet<number>;
}

/** Shuts guests down in reverse startup order. Guests with the same order are shut down concurrently. */
export async function stopInOrder(
  services: GuestServices,
  options: BulkStop,
  task: TaskContext,
): Promise<void> {
  const guests = guestsInOrder(services, options.only, task, () => true).filter(
    (guest) =>
      options.keptByHa.has(guest.vmid) ||
      guestDrivers[guest.type].lifecycle.isRunning(services.paths, guest.vmid),
  );
  const groups = new Map<number, OrderedGuest[]>();
  for (const guest of guests.reverse()) groups.set(guest.order, [...(groups.get(guest.order) ?? []), guest]);
  let done = 0;
  const deadline = options.isAtOnce ? performance.now() + options.timeout * 1000 : Infinity;
  const limitsFor = (down = options.timeout) => ({
    timeout: Math.min(down, Math.max(0, Math.ceil((deadline - performance.now()) / 1000))),
    forceStop: options.forceStop,
  });
  const maxWorkers = options.isAtOnce
    ? undefined
    : (options.maxAtOnce ?? datacenterOption(services.store, 'max_workers'));
  for (const group of options.isAtOnce ? [guests] : groups.values()) {
    const stop = async ({ vmid, type, down }: OrderedGuest): Promise<void> => {
      const { label } = guestDrivers[type];
      if (options.keptByHa.has(vmid)) {
        const command = `${type === 'lxc' ? 'pct' : 'qm'} shutdown ${vmid}`;
        done++;
        return task.warn(
          msg`[guest.keptByHa] ${label} ${vmid} was not shut down, because HA would start it again. Use '${command}'`,
        );
      }
      try {
        await withLockedGuest(services, { type, vmid }, task, (guest) => guest.shutdown(limitsFor(down)));
        task.log(msg`[guest.hasShutDown] ${label} ${vmid} has shut down`);
      } catch (error) {
        task.warn(msg`[guest.notShutDown] ${label} ${vmid} failed to shut down: ${textOf(error)}`);
      }
      task.progress(++done / guests.length, msg`[guest.named] ${label} ${vmid}`);
    };
    const queue = group.values();
    const workers = Number(maxWorkers ?? group.length);
    await Promise.all(
      Array.from({ length: workers }, async () => {
        for (const guest of queue) await stop(guest);
      }),
    );
  }
}

/** Warns of each requested guest that this node does not have. HA may have moved it without the user's knowledge. */
export function warnOfAbsentGuests(
  { store, settings: { node } }: Pick<GuestServices, 'store' | 'settings'>,
  vmids: Iterable<number> | undefined,
  task: Pick<TaskContext, 'warn'>,
): void {
  for (const vmid of vmids ?? [])
    if (guestOwner(store, vmid)?.node !== node)
      task.warn(
        msg`[guest.bulkNotOnNode] Guest ${vmid} was skipped, because it is not on node '${node}'. Check the VMID and the node`,
      );
}

function guestsInOrder(
  services: GuestServices,
  only: ReadonlySet<number> | undefined,
  task: TaskContext,
  wanted: (properties: Readonly<Record<string, string>>) => boolean,
): OrderedGuest[] {
  warnOfAbsentGuests(services, only, task);
  const found: OrderedGuest[] = [];
  const types = Object.keys(guestDrivers) as GuestType[];
  for (const doc of types.flatMap((type) => services.store.list(guestPrefix(type, services.settings.node)))) {
    const { vmid, type } = parseGuestPath(doc.path) ?? {};
    if (vmid === undefined || type === undefined || (only && !only.has(vmid))) continue;
    try {
      const { properties } = parseConfigFile(doc.text, doc.path);
      const startup = parseStartup(properties.startup);
      // Later guests may rely on a delay, on a hook script, or on an application, whose start waits until it listens.
      const isAwaited = startup.up > 0 || properties.hookscript !== undefined || 'oci-config' in properties;
      if (properties.template !== '1' && wanted(properties))
        found.push({ vmid, type, ...startup, mayOverlap: type === 'lxc' && !isAwaited });
    } catch (error) {
      task.warn(textOf(error));
    }
  }
  return found.sort((a, b) => a.order - b.order || a.vmid - b.vmid);
}
