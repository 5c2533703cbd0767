/** VM tasks. The daemon runs the checks, and a worker does the work. */

import { join } from 'node:path';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import {
  qemuConfigSetAsync,
  qemuCreate,
  qemuDestroy,
  qemuReboot,
  qemuReset,
  qemuResize,
  qemuResume,
  qemuShutdown,
  qemuStart,
  qemuStop,
  qemuSuspend,
} from '@ryokan/api/methods/qemu/qemu.ts';
import { msg } from '@ryokan/api/text.ts';
import { forgetGuest } from '../../../access/acl.ts';
import { addToPool } from '../../../access/pools.ts';
import { warnHotplugProblems } from '../../../guests/core/config/hotplug-result.ts';
import { claimGuest, readGuest } from '../../../guests/core/guest-store.ts';
import type { Services } from '../../../guests/core/services.ts';
import { assertNotRunningElsewhere } from '../../../guests/core/start-without-quorum.ts';
import { parseVmConfigChange } from '../../../guests/qemu/config-change.ts';
import { qemuDriver } from '../../../guests/qemu/driver.ts';
import { createVm, planVmCreation } from '../../../guests/qemu/lifecycle/create.ts';
import { assertVmRemovable, destroyVm, planDestroy } from '../../../guests/qemu/lifecycle/destroy.ts';
import {
  assertVmUnlocked,
  requireRunningVm,
  resetVm,
  resumeVm,
  stopVm,
  suspendVm,
  withVmLock,
} from '../../../guests/qemu/lifecycle/power.ts';
import { shutdownVm } from '../../../guests/qemu/lifecycle/shutdown.ts';
import { assertVmStartable, startVm } from '../../../guests/qemu/lifecycle/start.ts';
import { qemuVersion } from '../../../guests/qemu/qemu-facts.ts';
import { assertSpaceForNewDisks, resizeDisk, resizeTarget } from '../../../guests/qemu/resize.ts';
import { suspendToDisk } from '../../../guests/qemu/saved-state/suspend.ts';
import { stateStorage } from '../../../guests/qemu/saved-state/volume.ts';
import { suspendedState } from '../../../guests/qemu/saved-state/wake.ts';
import { planUpdate, updateVm } from '../../../guests/qemu/update.ts';
import { assertNotHaManaged, manageNewGuest, purgeResource } from '../../../ha/documents.ts';
import { mayStopTask } from '../../../status/task-access.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { authorizePoolUse } from '../../policy/pool-access.ts';
import {
  authorizeAllocateSpace,
  authorizeSkiplock,
  authorizeTagChange,
  authorizeVmConfigChange,
  authorizeVmCreate,
} from '../../policy/qemu-permissions.ts';
import { authorizeVmidUse } from '../../policy/vmid-access.ts';
import { checkVmRestore, runVmRestore } from './restore.ts';

export function qemuTaskHandlers(table: HandlerTable, services: Services): void {
  lifecycleHandlers(table, services);
  powerHandlers(table, services);
}

function lifecycleHandlers(table: HandlerTable, services: Services): void {
  const { store, settings, paths } = services;
  table.onTask(qemuCreate, {
    async check(params, call) {
      const change = parseVmConfigChange(params);
      const { archive } = params;
      if (archive !== undefined) return checkVmRestore(services, { ...params, archive }, change, call);
      authorizeVmCreate(call, params, change);
      if (params['ha-managed']) call.authorize('/', ['Sys.Console']);
      authorizeTagChange(services, call, undefined, change.set.tags);
      authorizePoolUse(services, call, params.pool);
      authorizeAllocateSpace(call, params.storage, params['import-working-storage']);
      await assertSpaceForNewDisks(services, change.set);
      await authorizeVmidUse(services, call, params.vmid);
      await claimGuest(store, 'qemu', settings.node, params.vmid, call.user);
      return [{ name: 'guest.remove-claim', args: { vmid: params.vmid } }];
    },
    async plan(params) {
      if (params.archive === undefined)
        await planVmCreation(services, params.vmid, parseVmConfigChange(params));
    },
    async run(params, task) {
      if (params.archive === undefined) {
        const version = await qemuVersion(join(paths.run, 'qemu-version'));
        await createVm(services, params.vmid, parseVmConfigChange(params), version, task);
      } else await runVmRestore(services, { ...params, archive: params.archive }, task);
      if (params.pool !== undefined) await addToPool(store, params.pool, params.vmid, task.user);
      task.keep();
      if (params['ha-managed'])
        await manageNewGuest(store, `vm:${params.vmid}`, params.start === true, task.user);
      else if (params.start && !params['live-restore']) await startCreated(services, params.vmid, task);
    },
  });
  table.onTask(qemuDestroy, {
    check(params, call) {
      authorizeSkiplock(call, params.skiplock);
      assertVmRemovable(services, params.vmid, params.skiplock === true);
      assertNotHaManaged(store, params.vmid, params.purge === true);
    },
    plan: (params, call) =>
      planDestroy(services, params.vmid, params['destroy-unreferenced-disks'] === true, call.user),
    async run(params, task) {
      const unreferenced = params['destroy-unreferenced-disks'] === true;
      await destroyVm(services, params.vmid, { unreferenced, skiplock: params.skiplock === true }, task);
      await forgetGuest(store, params.vmid, task.user);
      if (params.purge) await purgeResource(store, params.vmid, task.user);
    },
  });
  table.onTask(qemuConfigSetAsync, {
    async check(params, call) {
      readGuest(store, 'qemu', settings.node, params.vmid);
      const change = parseVmConfigChange(params);
      authorizeVmConfigChange(services, call, params.vmid, change);
      authorizeAllocateSpace(call, params['import-working-storage']);
      authorizeSkiplock(call, params.skiplock);
      await assertSpaceForNewDisks(services, change.set);
    },
    plan: ({ vmid, digest, skiplock, ...params }, call) =>
      planUpdate(services, vmid, {
        change: parseVmConfigChange(params),
        digest,
        skiplock,
        author: call.user,
      }),
    async run(params, task) {
      const { digest, skiplock } = params;
      const options = { change: parseVmConfigChange(params), digest, skiplock, author: task.user };
      warnHotplugProblems(await updateVm(services, params.vmid, options, task), task);
    },
  });
  table.onTask(qemuResize, {
    async check(params, call) {
      authorizeSkiplock(call, params.skiplock);
      assertVmUnlocked(services, params.vmid, params.skiplock);
      const { storage } = await resizeTarget(services, params.vmid, params);
      call.authorize(`/storage/${storage}`, ['Datastore.AllocateSpace']);
    },
    run: (params, task) => resizeDisk(services, params.vmid, params, task),
  });
}

/**
 * Starts a newly created VM. Creation has already succeeded, so a failed start is only a warning, and its
 * partial changes are rolled back here.
 */
async function startCreated(services: Services, vmid: number, task: TaskContext): Promise<void> {
  try {
    await withVmLock(services, vmid, task, () => startVm(services, vmid, {}, task));
  } catch (error) {
    if (task.signal.aborted) throw error;
    task.warn(
      msg('qemu.createdNotStarted')`VM ${vmid} was created, but could not be started: ${textOf(error)}`,
    );
    await task.rollBack();
  }
}

function powerHandlers(table: HandlerTable, services: Services): void {
  const { store, settings } = services;
  /**
   * Common precondition for power actions: the VM exists and is not locked, unless the caller may use
   * `skiplock`.
   */
  const checkUnlocked = (params: { vmid: number; skiplock?: boolean }, call: Call) => {
    authorizeSkiplock(call, params.skiplock);
    assertVmUnlocked(services, params.vmid, params.skiplock);
  };
  const checkUnlockedAndRunning = (params: { vmid: number; skiplock?: boolean }, call: Call) => {
    checkUnlocked(params, call);
    requireRunningVm(services, params.vmid);
  };
  table.onTask(qemuStart, {
    async check(params, call) {
      authorizeSkiplock(call, params.skiplock);
      assertNoMigrationParams(call, params);
      assertVmStartable(services, params.vmid, params.skiplock === true);
      await assertNotRunningElsewhere(
        services,
        qemuDriver.config,
        params.vmid,
        params['without-quorum'] === true,
      );
    },
    run: (params, task) =>
      withVmLock(services, params.vmid, task, () => {
        const timeout = params.timeout ? params.timeout * 1000 : undefined;
        return startVm(
          services,
          params.vmid,
          {
            skiplock: params.skiplock,
            machine: params.machine,
            timeout,
            withoutQuorum: params['without-quorum'],
          },
          task,
        );
      }),
  });
  table.onTask(qemuStop, {
    async check(params, call) {
      assertNoMigrationParams(call, params);
      checkUnlocked(params, call);
      if (params['overrule-shutdown']) await stopShutdownTasks(services, params.vmid, call);
    },
    run: (params, task) => stopVm(services, params.vmid, task),
  });
  table.onTask(qemuShutdown, {
    check: checkUnlocked,
    run: (params, task) => shutdownVm(services, params.vmid, params, task),
  });
  table.onTask(qemuReset, {
    check: checkUnlockedAndRunning,
    run: (params, task) => resetVm(services, params.vmid, task),
  });
  table.onTask(qemuSuspend, {
    async check(params, call) {
      authorizeAllocateSpace(call, params.statestorage);
      checkUnlockedAndRunning(params, call);
      if (!params.todisk) return;
      call.authorize(`/vms/${params.vmid}`, ['VM.Config.Disk']);
      const { properties } = readGuest(store, 'qemu', settings.node, params.vmid).file;
      const storage = await stateStorage(services, properties, params.statestorage);
      call.authorize(`/storage/${storage}`, ['Datastore.AllocateSpace']);
    },
    run: ({ vmid, todisk, statestorage, skiplock }, task) =>
      todisk
        ? suspendToDisk(services, vmid, { storage: statestorage, skiplock }, task)
        : suspendVm(services, vmid, task),
  });
  table.onTask(qemuResume, {
    check(params, call) {
      if (suspendedState(services, params.vmid)) authorizeSkiplock(call, params.skiplock);
      else checkUnlockedAndRunning(params, call);
    },
    run: ({ vmid, skiplock }, task) =>
      suspendedState(services, vmid)
        ? withVmLock(services, vmid, task, () => startVm(services, vmid, { skiplock }, task))
        : resumeVm(services, vmid, task),
  });
  table.onTask(qemuReboot, {
    check: checkUnlockedAndRunning,
    async run(params, task) {
      await shutdownVm(services, params.vmid, { timeout: params.timeout }, task);
      await withVmLock(services, params.vmid, task, () => startVm(services, params.vmid, {}, task));
    },
  });
}

/** Stops the VM's running shutdown tasks, which hold its lock. Skips tasks that the caller may not stop. */
async function stopShutdownTasks(services: Services, vmid: number, call: Call): Promise<void> {
  const { tasks } = services;
  const { rows } = tasks.list({ source: 'active', vmid, typefilter: 'qmshutdown' });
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
    throw new RyokanError('forbidden', msg('access.rootParameter')`only root may use this option: ${given}`);
  throw new RyokanError(
    'unsupported',
    msg('qemu.noMigration')`${given}: migration is not supported yet. Start the VM without this option`,
  );
}
