/**
 * Tasks that start, stop, shut down and reboot VMs and containers. Suspend and resume are implemented in
 * handlers/qemu/ and handlers/lxc/, because their parameters and checks differ by guest type.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestDriver, StartOptions } from '../../../guests/core/driver.ts';
import { assertLocalGuestUnlocked, type GuestType } from '../../../guests/core/guest-store.ts';
import { authorizeSkiplock } from '../../../guests/core/permissions.ts';
import { holdRunningShare } from '../../../guests/core/quota/restart.ts';
import { assertNotRunningElsewhere } from '../../../guests/core/start-without-quorum.ts';
import { guestDrivers } from '../../../guests/drivers.ts';
import { type LockedGuest, withLockedGuest } from '../../../guests/guest.ts';
import { powerMethods } from '../../../guests/power-methods.ts';
import type { Services } from '../../../node/services.ts';
import { mayStopTask } from '../../../status/task-access.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';

export function guestPowerHandlers(table: HandlerTable, services: Services): void {
  for (const driver of Object.values(guestDrivers)) handlersOf(table, services, driver);
}

/**
 * Parameters that only some power methods accept. The dispatcher rejects a parameter that the called method
 * does not declare.
 */
interface PowerParams {
  readonly vmid: number;
  readonly skiplock?: boolean;
  /** Timeout in seconds. */
  readonly timeout?: number;
  readonly machine?: string;
  readonly debug?: boolean;
  readonly 'sync-time-on-resume'?: boolean;
  readonly 'without-quorum'?: boolean;
}

function handlersOf(table: HandlerTable, services: Services, { type, config, lifecycle }: GuestDriver): void {
  const { start, stop, shutdown, reboot } = powerMethods[type];
  const withGuest = (vmid: number, task: TaskContext, work: (guest: LockedGuest) => Promise<void>) =>
    withLockedGuest(services, { type, vmid }, task, work);
  const checkUnlocked = ({ vmid, skiplock }: PowerParams, call: Call) => {
    authorizeSkiplock(call, skiplock);
    assertLocalGuestUnlocked(services, type, vmid, skiplock);
  };
  // The daemon also applies pending changes after an exit, but a client expects them when its task has ended.
  const endGuest = (vmid: number, task: TaskContext, end: (guest: LockedGuest) => Promise<void>) =>
    withGuest(vmid, task, async (guest) => {
      const wasRunning = guest.isRunning();
      await end(guest);
      if (wasRunning) await lifecycle.applyPending(services, vmid, task);
    });
  table.onTask(start, {
    async check(params, call) {
      authorizeSkiplock(call, params.skiplock);
      assertNoMigrationParams(call, params);
      lifecycle.assertStartable(services, params.vmid, params.skiplock === true);
      await assertNotRunningElsewhere(services, config, params.vmid, params['without-quorum'] === true);
    },
    run: (params, task) => withGuest(params.vmid, task, (guest) => guest.start(startOptions(params))),
  });
  table.onTask(stop, {
    async check(params, call) {
      assertNoMigrationParams(call, params);
      checkUnlocked(params, call);
      if (params['overrule-shutdown']) await stopShutdownTasks(services, call, type, params.vmid);
    },
    run: ({ vmid }, task) => endGuest(vmid, task, (guest) => guest.stop()),
  });
  table.onTask(shutdown, {
    check: checkUnlocked,
    run: ({ vmid, timeout, forceStop }, task) =>
      endGuest(vmid, task, (guest) => guest.shutdown({ timeout, forceStop })),
  });
  table.onTask(reboot, {
    check(params, call) {
      checkUnlocked(params, call);
      lifecycle.assertRunning(services, params.vmid);
    },
    async run({ vmid, timeout }, task) {
      holdRunningShare(services, vmid, { wasRunning: lifecycle.isRunning(services.paths, vmid) });
      await withGuest(vmid, task, (guest) => guest.shutdown({ timeout }));
      await withGuest(vmid, task, async (guest) => {
        // HA may have found the guest stopped, and taken the lock first.
        if (!lifecycle.isRunning(services.paths, vmid)) await guest.start();
      });
    },
  });
}

function startOptions(params: PowerParams): StartOptions {
  const {
    skiplock,
    machine,
    debug,
    timeout,
    'without-quorum': withoutQuorum,
    'sync-time-on-resume': syncTime,
  } = params;
  return { syncTime, skiplock, machine, debug, withoutQuorum, timeout: timeout ? timeout * 1000 : undefined };
}

const shutdownTaskTypes: Readonly<Record<GuestType, string>> = { qemu: 'qmshutdown', lxc: 'vzshutdown' };

/** Stops the guest's running shutdowns and package updates, which hold its lock. Skips tasks that the caller may not stop. */
async function stopShutdownTasks(
  { tasks }: Services,
  call: Call,
  type: GuestType,
  vmid: number,
): Promise<void> {
  const rows = [shutdownTaskTypes[type], 'guestupdate'].flatMap(
    (typefilter) => tasks.list({ source: 'active', vmid, typefilter }).rows,
  );
  for (const row of rows.filter((candidate) => mayStopTask(call, candidate))) await tasks.stop(row.upid);
}

/** Parameters that another node would pass to start a VM for an incoming migration. */
const migrationParameters = [
  'force-cpu',
  'stateuri',
  'migratedfrom',
  'migration_network',
  'migration_type',
  'targetstorage',
] as const;

function assertNoMigrationParams(call: Call, params: Partial<Record<string, unknown>>): void {
  const given = migrationParameters.find((name) => params[name] !== undefined);
  if (given === undefined) return;
  if (!call.isRoot)
    throw new RyokanError('forbidden', msg`[access.rootParameter] only root may use this option: ${given}`);
  throw new RyokanError(
    'unsupported',
    msg`[qemu.noMigration] ${given}: migration is not supported yet. Start the VM without this option`,
  );
}
