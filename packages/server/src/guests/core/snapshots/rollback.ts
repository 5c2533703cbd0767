/** Rolls a guest back to a snapshot. */

import { randomUUID } from 'node:crypto';
import { RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { assertNewestSnapshot } from '../../../storage/core/volumes.ts';
import { assertNoNestedFiles } from '../../../storage/tools/btrfs.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { clearStandbyPoint } from '../config/standby-mark.ts';
import { unfinishedRestoreOf, withoutUnfinishedRestore } from '../config/unfinished-restore.ts';
import { awaitQuorumUndo } from '../copy/undo-names.ts';
import type { GuestDriver } from '../driver.ts';
import { guestLock } from '../guest-lock.ts';
import type { GuestServices } from '../guest-services.ts';
import {
  assertGuestCurrent,
  assertGuestUnlocked,
  readGuest,
  updateGuestConfigFile,
  withoutConfigLock,
} from '../guest-store.ts';
import { volumeExists, volumesIn } from '../owned-volumes.ts';
import { reserveConfig } from '../quota/reserve.ts';
import { isRestarting } from '../quota/restart.ts';
import { assertSpaceForRollback } from './copy-space.ts';
import { keepUnreferencedAsUnused } from './kept-volumes.ts';
import { driverOf, hasSnapshot, snapshotDisks } from './operations.ts';
import { rolledBack, sectionOf } from './section.ts';
import { assertRollbackAffectsNoOther } from './shared-disks.ts';

/** Throws if the guest cannot be rolled back. Runs before the task is created. */
export async function assertCanRollBack(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  name: string,
): Promise<void> {
  const { type } = driver;
  const { file } = readGuest(services.store, type, services.settings.node, vmid);
  assertGuestUnlocked(withoutUnfinishedRestore(file.properties), type);
  const section = sectionOf(file, name);
  if (section.snapstate) {
    throw new RyokanError(
      'state',
      msg`[snapshot.incomplete] unable to rollback to incomplete snapshot '${name}' (snapstate = ${section.snapstate})`,
    );
  }
  if (section.vmstate !== undefined && !(await volumeExists(services, section.vmstate))) {
    throw new RyokanError(
      'state',
      msg`[snapshot.noMemory] the memory state '${section.vmstate}' of snapshot '${name}' no longer exists. Clone the snapshot to access its disks`,
    );
  }
  for (const { key, volid } of snapshotDisks(driver, section)) {
    if (await hasSnapshot(services, volid, name)) {
      assertRollbackAffectsNoOther(services, vmid, volid);
      const { driver: storageDriver, name: volume } = await driverOf(services, volid);
      await assertNewestSnapshot(storageDriver, volume, name);
      // Checked here, because a refusal by the driver would leave the guest locked and partly rolled back.
      if (parseVolumeName(volume).format === 'subvol') await assertNoNestedFiles(storageDriver.path(volume));
      continue;
    }
    throw new RyokanError(
      'state',
      msg`[snapshot.missingOnDisk] '${volid}' (${key}) no longer has a snapshot '${name}'`,
    );
  }
  await assertSpaceForRollback(services, snapshotDisks(driver, section), name);
}

/** Stops the guest and restores its disks and config from the snapshot. */
export async function rollbackGuest(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  name: string,
  task: TaskContext,
): Promise<void> {
  await assertCanRollBack(services, driver, vmid, name);
  const reserve = () => {
    const { file } = readGuest(services.store, driver.type, services.settings.node, vmid);
    return reserveConfig(services.store, vmid, sectionOf(file, name), {
      restarts: isRestarting(services, vmid),
    });
  };
  await guestLock(services, driver.type, vmid, task, async () => {
    // A rollback that the quota does not allow must not stop the guest.
    await reserve();
    await driver.lifecycle.stop(services, vmid, task);
  });
  await guestLock(services, driver.type, vmid, task, async () => {
    await assertCanRollBack(services, driver, vmid, name);
    // A start that was waiting for the lock may have run in between.
    if (driver.lifecycle.isRunning(services.paths, vmid)) await driver.lifecycle.stop(services, vmid, task);
    task.signal.throwIfAborted();
    await assertGuestCurrent(
      services.store,
      readGuest(services.store, driver.type, services.settings.node, vmid),
    );
    await reserve();
    await services.beforeRollback?.(vmid);
    await clearStandbyPoint(services.store, vmid, task.user);
    task.undo(awaitQuorumUndo, { vmid });
    // Rolling back a disk discards its current state, so from here on the undo step can only finish the
    // rollback.
    task.undo('snapshot.finish-rollback', { vmid, name });
    await updateGuestConfigFile(services, vmid, task.user, (file) => ({
      ...file,
      properties: { ...file.properties, lock: 'rollback' },
    }));
    await applyRollback(services, driver, vmid, name, task.user);
    task.keep();
    task.log(
      msg`[snapshot.rolledBack] ${driver.label} ${vmid} has been rolled back to the snapshot '${name}'`,
    );
  });
}

/** Undo step that completes an interrupted rollback. Idempotent. */
export async function finishRollback(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  name: string,
): Promise<void> {
  await guestLock(services, driver.type, vmid, {}, async () => {
    const { file } = readGuest(services.store, driver.type, services.settings.node, vmid);
    if (file.properties.lock !== 'rollback') return;
    if (driver.lifecycle.isRunning(services.paths, vmid))
      throw new RyokanError(
        'state',
        msg`[snapshot.startedDuringRollback] ${driver.label} ${vmid} was started before its rollback to '${name}' was complete. Unlock it and roll back again`,
      );
    await applyRollback(services, driver, vmid, name, 'undo');
  });
}

async function applyRollback(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  name: string,
  author: string,
): Promise<void> {
  const { file } = readGuest(services.store, driver.type, services.settings.node, vmid);
  for (const { volid } of snapshotDisks(driver, sectionOf(file, name))) {
    const { driver: storageDriver, name: volume } = await driverOf(services, volid);
    await storageDriver.snapshotRollback(volume, name);
    await driver.snapshots.afterRollback?.(services, volid);
  }
  const before = [file.properties, file.pending.properties].flatMap((section) =>
    volumesIn(section, driver.config),
  );
  await updateGuestConfigFile(
    services,
    vmid,
    author,
    (now) =>
      keepUnreferencedAsUnused(driver, vmid, before, withoutConfigLock(rolledBack(now, name, randomUUID()))),
    { recordsFact: true },
  );
  if (unfinishedRestoreOf(file.properties)) await services.afterRestoreRolledBack?.(vmid);
}
