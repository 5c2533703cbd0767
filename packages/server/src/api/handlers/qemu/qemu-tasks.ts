/** VM tasks. The daemon runs the checks, and a worker does the work. */

import { join } from 'node:path';
import { ParameterError, RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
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
import { withBackup } from '../../../backup/restore/source.ts';
import { demandStartable as demandStartableBackup, restoreLive } from '../../../backup/vm/live-restore.ts';
import { restoreVm } from '../../../backup/vm/restore-vm.ts';
import { warnOf } from '../../../guests/core/config/hotplug-result.ts';
import { claimGuest, guestOwner, readGuest } from '../../../guests/core/guest-store.ts';
import type { Services } from '../../../guests/core/services.ts';
import { demandOnlyCopy } from '../../../guests/core/start-without-quorum.ts';
import { type ConfigChange, changeOf, isVolumeKey } from '../../../guests/qemu/config-change.ts';
import { qemuKind } from '../../../guests/qemu/kind.ts';
import { createGuest, planGuest } from '../../../guests/qemu/lifecycle/create.ts';
import { demandRemovable, destroyGuest, planDestroy } from '../../../guests/qemu/lifecycle/destroy.ts';
import {
  demandFree,
  demandRunning,
  guestLock,
  resetGuest,
  resumeGuest,
  stopGuest,
  suspendGuest,
} from '../../../guests/qemu/lifecycle/power.ts';
import { shutdownGuest } from '../../../guests/qemu/lifecycle/shutdown.ts';
import { demandStartable, startGuest } from '../../../guests/qemu/lifecycle/start.ts';
import { qemuVersion } from '../../../guests/qemu/qemu-facts.ts';
import { demandRoomFor, resizeDisk, resizeTarget } from '../../../guests/qemu/resize.ts';
import { suspendToDisk } from '../../../guests/qemu/saved-state/suspend.ts';
import { stateStorage } from '../../../guests/qemu/saved-state/volume.ts';
import { suspendedState } from '../../../guests/qemu/saved-state/wake.ts';
import { planUpdate, updateGuest } from '../../../guests/qemu/update.ts';
import { demandUnmanaged, manageNewGuest, purgeResource } from '../../../ha/documents.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { RateLimit } from '../../../util/rate-limit.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { demandPoolUse } from '../../policy/pool-access.ts';
import {
  demandConfigChange,
  demandCreate,
  demandDevices,
  demandSkiplock,
  demandSpace,
  demandTags,
} from '../../policy/qemu-permissions.ts';
import { mayStopTask } from '../../policy/task-access.ts';
import { demandVmidFree } from '../../policy/vmid-access.ts';
import { checkRestore, restoredTo } from '../backup/restore.ts';
import { limitOf } from '../guests/guest-copy.ts';

export function qemuTaskHandlers(table: HandlerTable, services: Services): void {
  lifeHandlers(table, services);
  powerHandlers(table, services);
}

function lifeHandlers(table: HandlerTable, services: Services): void {
  const { store, settings, paths } = services;
  table.onTask(qemuCreate, {
    async check(params, call) {
      const change = changeOf(params);
      const { archive } = params;
      if (archive !== undefined) {
        demandRestoreChange(services, call, params, change);
        if (params['live-restore']) demandLiveRestore(services, { ...params, archive });
        return checkRestore(services, 'qemu', { ...params, archive }, call, (properties) =>
          demandDevices(call, properties),
        );
      }
      demandCreate(call, params, change);
      if (params['ha-managed']) call.demand('/', ['Sys.Console']);
      demandTags(services, call, undefined, change.set.tags);
      demandPoolUse(services, call, params.pool);
      demandSpace(call, params.storage, params['import-working-storage']);
      await demandRoomFor(services, change.set);
      await demandVmidFree(services, call, params.vmid);
      await claimGuest(store, 'qemu', settings.node, params.vmid, call.user);
      return [{ name: 'guest.remove-claim', args: { vmid: params.vmid } }];
    },
    async plan(params) {
      if (params.archive === undefined) await planGuest(services, params.vmid, changeOf(params));
    },
    async run(params, task) {
      if (params.archive === undefined) {
        const version = await qemuVersion(join(paths.run, 'qemu-version'));
        await createGuest(services, params.vmid, changeOf(params), version, task);
      } else await restore(services, { ...params, archive: params.archive }, task);
      if (params.pool !== undefined) await addToPool(store, params.pool, params.vmid, task.user);
      task.keep();
      if (params['ha-managed'])
        await manageNewGuest(store, `vm:${params.vmid}`, params.start === true, task.user);
      else if (params.start && !params['live-restore']) await startCreated(services, params.vmid, task);
    },
  });
  table.onTask(qemuDestroy, {
    check(params, call) {
      demandSkiplock(call, params.skiplock);
      demandRemovable(services, params.vmid, params.skiplock === true);
      demandUnmanaged(store, params.vmid, params.purge === true);
    },
    plan: (params, call) =>
      planDestroy(services, params.vmid, params['destroy-unreferenced-disks'] === true, call.user),
    async run(params, task) {
      const unreferenced = params['destroy-unreferenced-disks'] === true;
      await destroyGuest(services, params.vmid, { unreferenced, skiplock: params.skiplock === true }, task);
      await forgetGuest(store, params.vmid, task.user);
      if (params.purge) await purgeResource(store, params.vmid, task.user);
    },
  });
  table.onTask(qemuConfigSetAsync, {
    async check(params, call) {
      readGuest(store, 'qemu', settings.node, params.vmid);
      const change = changeOf(params);
      demandConfigChange(services, call, params.vmid, change);
      demandSpace(call, params['import-working-storage']);
      demandSkiplock(call, params.skiplock);
      await demandRoomFor(services, change.set);
    },
    plan: ({ vmid, digest, skiplock, ...params }, call) =>
      planUpdate(services, vmid, { change: changeOf(params), digest, skiplock, author: call.user }),
    async run(params, task) {
      const { digest, skiplock } = params;
      const options = { change: changeOf(params), digest, skiplock, author: task.user };
      warnOf(await updateGuest(services, params.vmid, options, task), task);
    },
  });
  table.onTask(qemuResize, {
    async check(params, call) {
      demandSkiplock(call, params.skiplock);
      demandFree(services, params.vmid, params.skiplock);
      const { storage } = await resizeTarget(services, params.vmid, params);
      call.demand(`/storage/${storage}`, ['Datastore.AllocateSpace']);
    },
    run: (params, task) => resizeDisk(services, params.vmid, params, task),
  });
}

/**
 * Checks options that override the backup's config. They need the same privileges as in a new VM. Disks
 * cannot be overridden.
 */
function demandRestoreChange(
  services: Services,
  call: Call,
  params: { readonly vmid: number; readonly pool?: string },
  change: ConfigChange,
): void {
  const disk = Object.keys(change.set).find(isVolumeKey);
  if (disk !== undefined)
    throw new ParameterError({
      [disk]: msg('backup.noOtherDisk')`disks come from the backup; add others afterwards`,
    });
  if (Object.keys(change.set).length === 0) return;
  demandCreate(call, params, change);
  demandTags(services, call, undefined, change.set.tags);
}

/**
 * Throws if a live restore is not possible. The VM runs before the restore is complete, so the backup must
 * support random access and cannot replace an existing guest.
 */
function demandLiveRestore(
  services: Services,
  { vmid, archive }: { readonly vmid: number; readonly archive: string },
): void {
  demandStartableBackup(archive);
  if (!guestOwner(services.store, vmid)) return;
  throw new RyokanError(
    'parameter',
    msg('backup.liveReplaces')`live-restore makes a new VM. Choose a VMID that is not in use`,
  );
}

async function restore(
  services: Services,
  params: ParamsOf<typeof qemuCreate> & { readonly archive: string },
  task: TaskContext,
): Promise<void> {
  const { vmid, archive, storage, unique = false, bwlimit } = params;
  const limitFor = limitOf(services, task.user, 'restore', bwlimit);
  const keepReplaced = params['keep-replaced'];
  const options = { storage, unique, changes: changeOf(params).set, keepReplaced };
  await withBackup(services.storage, archive, async (source) => {
    const limit = new RateLimit(limitFor(await restoredTo(source, 'qemu', storage, task)));
    await guestLock(services, vmid, task, () =>
      params['live-restore'] && typeof source !== 'string'
        ? restoreLive(services, vmid, { ...options, source, limit }, task)
        : restoreVm(services, vmid, { ...options, source, limit }, task),
    );
  });
}

/**
 * Starts a newly created VM. Creation has already succeeded, so a failed start is only a warning, and its
 * partial changes are rolled back here.
 */
async function startCreated(services: Services, vmid: number, task: TaskContext): Promise<void> {
  try {
    await guestLock(services, vmid, task, () => startGuest(services, vmid, {}, task));
  } catch (error) {
    if (task.signal.aborted) throw error;
    task.warn(
      msg('qemu.createdNotStarted')`VM ${vmid} was created, but could not be started: ${textOf(error)}`,
    );
    await task.takeBack();
  }
}

function powerHandlers(table: HandlerTable, services: Services): void {
  const { store, settings } = services;
  /**
   * Common precondition for power actions: the VM exists and is not locked, unless the caller may use
   * `skiplock`.
   */
  const demand = (params: { vmid: number; skiplock?: boolean }, call: Call) => {
    demandSkiplock(call, params.skiplock);
    demandFree(services, params.vmid, params.skiplock);
  };
  const demandUp = (params: { vmid: number; skiplock?: boolean }, call: Call) => {
    demand(params, call);
    demandRunning(services, params.vmid);
  };
  table.onTask(qemuStart, {
    async check(params, call) {
      demandSkiplock(call, params.skiplock);
      demandNoMigration(call, params);
      demandStartable(services, params.vmid, params.skiplock === true);
      await demandOnlyCopy(services, qemuKind, params.vmid, params['without-quorum'] === true);
    },
    run: (params, task) =>
      guestLock(services, params.vmid, task, () => {
        const timeout = params.timeout ? params.timeout * 1000 : undefined;
        return startGuest(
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
      demandNoMigration(call, params);
      demand(params, call);
      if (params['overrule-shutdown']) await endShutdowns(services, params.vmid, call);
    },
    run: (params, task) => stopGuest(services, params.vmid, task),
  });
  table.onTask(qemuShutdown, {
    check: demand,
    run: (params, task) => shutdownGuest(services, params.vmid, params, task),
  });
  table.onTask(qemuReset, {
    check: demandUp,
    run: (params, task) => resetGuest(services, params.vmid, task),
  });
  table.onTask(qemuSuspend, {
    async check(params, call) {
      demandSpace(call, params.statestorage);
      demandUp(params, call);
      if (!params.todisk) return;
      call.demand(`/vms/${params.vmid}`, ['VM.Config.Disk']);
      const { properties } = readGuest(store, 'qemu', settings.node, params.vmid).file;
      const storage = await stateStorage(services, properties, params.statestorage);
      call.demand(`/storage/${storage}`, ['Datastore.AllocateSpace']);
    },
    run: ({ vmid, todisk, statestorage, skiplock }, task) =>
      todisk
        ? suspendToDisk(services, vmid, { storage: statestorage, skiplock }, task)
        : suspendGuest(services, vmid, task),
  });
  table.onTask(qemuResume, {
    check(params, call) {
      if (suspendedState(services, params.vmid)) demandSkiplock(call, params.skiplock);
      else demandUp(params, call);
    },
    run: ({ vmid, skiplock }, task) =>
      suspendedState(services, vmid)
        ? guestLock(services, vmid, task, () => startGuest(services, vmid, { skiplock }, task))
        : resumeGuest(services, vmid, task),
  });
  table.onTask(qemuReboot, {
    check: demandUp,
    async run(params, task) {
      await shutdownGuest(services, params.vmid, { timeout: params.timeout }, task);
      await guestLock(services, params.vmid, task, () => startGuest(services, params.vmid, {}, task));
    },
  });
}

/** Stops the VM's running shutdown tasks, which hold its lock. Skips tasks that the caller may not stop. */
async function endShutdowns(services: Services, vmid: number, call: Call): Promise<void> {
  const { tasks } = services;
  const { rows } = tasks.list({ source: 'active', vmid, typefilter: 'qmshutdown' });
  for (const row of rows.filter((one) => mayStopTask(call, one))) await tasks.stop(row.upid);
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

function demandNoMigration(call: Call, params: Partial<Record<string, unknown>>): void {
  const given = migrationParameters.find((name) => params[name] !== undefined);
  if (given === undefined) return;
  if (!call.isRoot)
    throw new RyokanError('forbidden', msg('access.rootParameter')`only root may use this option: ${given}`);
  throw new RyokanError(
    'unsupported',
    msg('qemu.noMigration')`${given}: migration is not supported yet. Start the VM without this option`,
  );
}
