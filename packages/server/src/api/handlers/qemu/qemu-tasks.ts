/**
 * VM tasks. The daemon runs the checks, and a worker does the work. See handlers/guests/ for the tasks
 * that both guest types share.
 */

import { join } from 'node:path';
import { textOf } from '@ryokan/api/errors.ts';
import {
  qemuConfigSetAsync,
  qemuCreate,
  qemuReset,
  qemuResize,
  qemuResume,
  qemuSuspend,
} from '@ryokan/api/methods/qemu/qemu.ts';
import { qemuEnrollEfiKeys } from '@ryokan/api/methods/qemu/qemu-firmware.ts';
import { msg } from '@ryokan/api/text.ts';
import { addToPool } from '../../../access/pools.ts';
import { unmaskChange } from '../../../guests/core/config/config-change.ts';
import { warnHotplugProblems } from '../../../guests/core/config/hotplug-result.ts';
import { convertNewTemplateDisks } from '../../../guests/core/copy/template.ts';
import { assertLocalGuestUnlocked, claimGuest, readGuest } from '../../../guests/core/guest-store.ts';
import {
  authorizeAllocateSpace,
  authorizeSkiplock,
  authorizeTagChange,
} from '../../../guests/core/permissions.ts';
import { guestDrivers } from '../../../guests/drivers.ts';
import { withLockedGuest } from '../../../guests/guest.ts';
import { syncGuestClock } from '../../../guests/qemu/agent/clock.ts';
import { parseVmConfigChange } from '../../../guests/qemu/config-change.ts';
import { settleDiskSwitch } from '../../../guests/qemu/copy/copy-undos.ts';
import { enrollEfiKeys, requireWritableEfiDisk } from '../../../guests/qemu/firmware/enroll-keys.ts';
import { createVm, newDiskKeys, planVmCreation } from '../../../guests/qemu/lifecycle/create.ts';
import { requireRunningVm, resetVm, resumeVm, suspendVm } from '../../../guests/qemu/lifecycle/power.ts';
import { authorizeVmConfigChange, authorizeVmCreate } from '../../../guests/qemu/permissions.ts';
import { qemuVersion } from '../../../guests/qemu/qemu-facts.ts';
import { assertSpaceForNewDisks, resizeDisk, resizeTarget } from '../../../guests/qemu/resize.ts';
import { suspendToDisk } from '../../../guests/qemu/saved-state/suspend.ts';
import { stateStorage } from '../../../guests/qemu/saved-state/volume.ts';
import { suspendedState } from '../../../guests/qemu/saved-state/wake.ts';
import { planUpdate, updateVm } from '../../../guests/qemu/update.ts';
import { manageNewGuest } from '../../../ha/documents.ts';
import { assertHibernationLasts } from '../../../ha/kept-running.ts';
import { startThroughHa } from '../../../ha/request-outcome.ts';
import { addImportedBootEntries } from '../../../import/inspect/first-boot.ts';
import type { Services } from '../../../node/services.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { authorizePoolUse } from '../../policy/pool-access.ts';
import { authorizeVmidUse } from '../../policy/vmid-access.ts';
import { checkVmRestore, runVmRestore } from './restore.ts';

export function qemuTaskHandlers(table: HandlerTable, services: Services): void {
  lifecycleHandlers(table, services);
  resetAndSuspendHandlers(table, services);
}

function lifecycleHandlers(table: HandlerTable, services: Services): void {
  const { store, settings, paths } = services;
  table.onTask(qemuEnrollEfiKeys, {
    async check({ vmid }) {
      requireWritableEfiDisk(services, vmid);
    },
    run: ({ vmid }, task) => enrollEfiKeys(services, vmid, task.user, task),
  });
  table.onTask(qemuCreate, {
    async check(params, call) {
      const change = unmaskChange(parseVmConfigChange(params));
      const { archive } = params;
      if (params['ha-managed']) call.authorize('/', ['Sys.Console']);
      if (archive !== undefined) return checkVmRestore(services, { ...params, archive }, change, call);
      authorizeVmCreate(services, call, params, change);
      authorizeTagChange(services, call, undefined, change.set.tags);
      authorizePoolUse(services, call, params.pool);
      authorizeAllocateSpace(call, params.storage, params['import-working-storage']);
      await assertSpaceForNewDisks(services, change.set);
      await authorizeVmidUse(services, call, params.vmid);
      await claimGuest(store, 'qemu', settings.node, params.vmid, call.user, 'create', params.pool);
      return [{ name: 'guest.remove-claim', args: { vmid: params.vmid } }];
    },
    async plan(params) {
      if (params.archive === undefined)
        await planVmCreation(services, params.vmid, parseVmConfigChange(params));
    },
    async run(params, task) {
      if (params.archive === undefined) {
        const version = await qemuVersion(join(paths.run, 'qemu-version'));
        const change = parseVmConfigChange(params);
        await createVm(services, params.vmid, change, version, task, (config) =>
          addImportedBootEntries(services, change.set, config, task),
        );
      } else await runVmRestore(services, { ...params, archive: params.archive }, task);
      if (params.pool !== undefined) await addToPool(store, params.pool, params.vmid, task.user);
      task.keep();
      if (params.template && params.archive === undefined) {
        const keys = newDiskKeys(parseVmConfigChange(params).set);
        await convertNewTemplateDisks(services, guestDrivers.qemu, params.vmid, keys, task);
      }
      if (params['ha-managed']) {
        // A live restore leaves the VM running.
        const isStarted = params.start || guestDrivers.qemu.lifecycle.isRunning(paths, params.vmid);
        await manageNewGuest(store, `vm:${params.vmid}`, isStarted, task.user);
      } else if (params.start && !params['live-restore']) await startCreated(services, params.vmid, task);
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
      assertLocalGuestUnlocked(services, 'qemu', params.vmid, params.skiplock);
      const { storage } = await resizeTarget(services, params.vmid, params);
      call.authorize(`/storage/${storage}`, ['Datastore.AllocateSpace']);
    },
    run: (params, task) => resizeDisk(services, params.vmid, params, task),
  });
}

/**
 * Starts a newly created VM. Creation has already succeeded, so a failed start is only a warning. This
 * function rolls back whatever the failed start has changed.
 */
async function startCreated(services: Services, vmid: number, task: TaskContext): Promise<void> {
  try {
    if (await startThroughHa(services.store, vmid, task)) return;
    await withLockedGuest(services, { type: 'qemu', vmid }, task, (guest) => guest.start());
  } catch (error) {
    if (task.signal.aborted) throw error;
    task.warn(
      msg`[qemu.createdNotStarted] VM ${vmid} was created, but could not be started: ${textOf(error)}`,
    );
    await task.rollBack();
  }
}

function resetAndSuspendHandlers(table: HandlerTable, services: Services): void {
  const { store, settings } = services;
  const checkUnlockedAndRunning = (params: { vmid: number; skiplock?: boolean }, call: Call) => {
    authorizeSkiplock(call, params.skiplock);
    assertLocalGuestUnlocked(services, 'qemu', params.vmid, params.skiplock);
    requireRunningVm(services, params.vmid);
  };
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
      assertHibernationLasts(services, params.vmid);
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
    async run({ vmid, skiplock, 'sync-time-on-resume': syncTime }, task) {
      if (suspendedState(services, vmid))
        return withLockedGuest(services, { type: 'qemu', vmid }, task, (guest) =>
          guest.start({ skiplock, syncTime }),
        );
      await settleDiskSwitch(services, vmid);
      await resumeVm(services, vmid, task);
      await syncGuestClock(services, vmid, task, syncTime);
    },
  });
}
