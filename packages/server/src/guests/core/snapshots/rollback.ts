/** Rolls a guest back to a snapshot. */

import { randomUUID } from 'node:crypto';
import { RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeName, withoutBase } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { reportConsequences } from '../../../config-store/dry-run.ts';
import { assertNewestSnapshot } from '../../../storage/core/volumes.ts';
import { assertNoNestedFiles } from '../../../storage/tools/btrfs.ts';
import { entryWrite, findEntry } from '../../../storage/trash/entries.ts';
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
import { guestContent } from '../trash/guest.ts';
import { guestConsequence, inTrashUntil } from '../trash/move-in.ts';
import { copyPresentState, planPresentState, type StateDisposal } from '../trash/present-state.ts';
import { imageOf } from '../trash/rename.ts';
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

export interface RollbackRequest {
  /** Discard the present state without the trash. */
  readonly permanent?: boolean | undefined;
}

/** Decides what happens to the present data of the disks that the rollback overwrites. */
function planDiscardedState(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  name: string,
  { permanent }: RollbackRequest,
): Promise<StateDisposal> {
  const { file } = readGuest(services.store, driver.type, services.settings.node, vmid);
  const present = [file.properties, file.pending.properties].flatMap((section) =>
    volumesIn(section, driver.config),
  );
  // A disk that only snapshots use has no present data.
  const disks = snapshotDisks(driver, sectionOf(file, name)).filter((disk) =>
    present.some(({ volid }) => withoutBase(volid) === withoutBase(disk.volid)),
  );
  return planPresentState(services, vmid, disks, { isPermanent: permanent });
}

const isKept = ({ usesTrash, deleted }: StateDisposal): boolean => usesTrash && deleted.length === 0;

/** Dry-run counterpart of `rollbackGuest`. */
export async function planRollback(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  name: string,
  request: RollbackRequest,
): Promise<void> {
  const disposal = await planDiscardedState(services, driver, vmid, name, request);
  const guest = guestConsequence(services, vmid, isKept(disposal) ? 'trash' : 'overwrite');
  const bytes = disposal.kept.reduce((sum, volume) => sum + volume.bytes, 0);
  reportConsequences([
    {
      ...guest,
      name: msg`[trash.presentState] the present state of ${guest.name ?? vmid}`,
      detail: disposal.deleted[0]?.reason,
      size: bytes || undefined,
    },
  ]);
}

/** Stops the guest, moves its present state to the trash, and restores its disks and config from the snapshot. */
export async function rollbackGuest(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  name: string,
  task: TaskContext,
  request: RollbackRequest = {},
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
    const disposal = await planDiscardedState(services, driver, vmid, name, request);
    const reason = disposal.deleted[0]?.reason;
    if (reason)
      task.log(msg`[trash.stateNotKept] the present state will be discarded permanently, because ${reason}`);
    const content = {
      kind: 'rollback',
      snapshot: name,
      ...guestContent(services, driver.type, vmid),
    } as const;
    const entry = isKept(disposal)
      ? await copyPresentState(services, driver, disposal, content, task)
      : undefined;
    task.signal.throwIfAborted();
    await clearStandbyPoint(services.store, vmid, task.user);
    if (entry) await services.store.commit([], [entryWrite(entry)], { author: task.user });
    task.undo(awaitQuorumUndo, { vmid });
    // Rolling back a disk discards its current state, so from here on the undo step can only finish the
    // rollback.
    task.undo('snapshot.finish-rollback', { vmid, name, ...(entry && { entry: entry.id }) });
    await updateGuestConfigFile(services, vmid, task.user, (file) => ({
      ...file,
      properties: { ...file.properties, lock: 'rollback' },
    }));
    await applyRollback(services, driver, vmid, name, task.user, entry?.id);
    task.keep();
    if (entry) task.log(inTrashUntil(entry));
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
  entryId?: string,
): Promise<void> {
  await guestLock(services, driver.type, vmid, {}, async () => {
    const { file } = readGuest(services.store, driver.type, services.settings.node, vmid);
    if (file.properties.lock !== 'rollback') return;
    if (driver.lifecycle.isRunning(services.paths, vmid))
      throw new RyokanError(
        'state',
        msg`[snapshot.startedDuringRollback] ${driver.label} ${vmid} was started before its rollback to '${name}' was complete. Unlock it and roll back again`,
      );
    await applyRollback(services, driver, vmid, name, 'undo', entryId);
  });
}

async function applyRollback(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  name: string,
  author: string,
  entryId: string | undefined,
): Promise<void> {
  const entry =
    entryId === undefined ? undefined : findEntry(services.store, services.settings.node, entryId);
  const { file } = readGuest(services.store, driver.type, services.settings.node, vmid);
  for (const { volid } of snapshotDisks(driver, sectionOf(file, name))) {
    const { driver: storageDriver, name: volume } = await driverOf(services, volid);
    const kept = entry?.volumes.find(({ from }) => from === withoutBase(volid));
    await storageDriver.snapshotRollback(volume, name, kept && { keepAs: imageOf(kept.volid).file });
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
