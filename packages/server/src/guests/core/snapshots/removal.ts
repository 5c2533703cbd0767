/** Removes guest snapshots. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { removeGuestVolume } from '../../../storage/deletion/guest-volumes.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { ConfigProperties, GuestConfigFile } from '../config/config-file.ts';
import type { GuestDisk, GuestDriver } from '../driver.ts';
import { guestLock } from '../guest-lock.ts';
import type { GuestServices } from '../guest-services.ts';
import { assertGuestUnlocked, readGuest, updateGuestConfigFile, withoutConfigLock } from '../guest-store.ts';
import { attachedVolumesIn, volumeExists } from '../owned-volumes.ts';
import { measureSnapshotData } from '../quota/release.ts';
import { keepUnreferencedAsUnused } from './kept-volumes.ts';
import { driverOf, hasSnapshot, snapshotDisks } from './operations.ts';
import { sectionOf, withoutSnapshot, withSection } from './section.ts';
import { findSnapshotOwner, findWriteConflict, imageAccess } from './shared-disks.ts';

/**
 * Removes a snapshot from every disk and then from the config. If removal fails partway, the snapshot stays
 * marked as `delete` and lists only the remaining disks. The removal can then be retried, but a rollback to
 * the snapshot is refused. With `force`, disk failures are logged as warnings. See `MarkedRequest`
 * for `isReserved`.
 */
export async function removeSnapshot(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  {
    name,
    force,
    isReserved,
  }: { readonly name: string; readonly force: boolean; readonly isReserved?: boolean },
  task: TaskContext,
): Promise<void> {
  await guestLock(services, driver.type, vmid, task, async () => {
    const { file } = readGuest(services.store, driver.type, services.settings.node, vmid);
    assertGuestUnlocked(file.properties, driver.type);
    const isOwnPart = (volid: string) => {
      const other = findSnapshotOwner(services, vmid, volid, name);
      if (other)
        task.log(
          msg`[snapshot.ofOtherGuest] '${volid}' is left unchanged, because guest ${other.vmid} has the same snapshot`,
        );
      return !other;
    };
    const disks = snapshotDisks(driver, sectionOf(file, name)).filter(({ volid }) => isOwnPart(volid));
    const conflicts = new Map<string, Error>();
    for (const { volid } of disks) {
      const conflict = await findWriteConflict(services, volid, imageAccess(driver, vmid));
      if (conflict && !force) throw conflict;
      if (conflict) conflicts.set(volid, conflict);
    }
    // If the snapshot is already incomplete, use -1 so that the undo step never marks it as complete.
    const parts =
      sectionOf(file, name).snapstate === undefined ? countSnapshotVolumes(driver, file, name) : -1;
    task.undo('snapshot.end-removal', { vmid, name, parts, ...(isReserved ? { reserved: 1 } : {}) });
    await updateGuestConfigFile(services, vmid, task.user, (now) => {
      const marked = withSection(now, name, { snapstate: 'delete' });
      if (isReserved) return marked;
      return { ...marked, properties: { ...marked.properties, lock: 'snapshot-delete' } };
    });
    await driver.snapshots.withDisks(services, vmid, task.signal, async ({ remove }) => {
      for (const disk of currentKeys(driver, file, disks)) {
        task.signal.throwIfAborted();
        const conflict = conflicts.get(disk.then.volid);
        const removeWithRoom = () => retryWithRoom(services, disk.then.volid, () => remove(disk.now, name));
        await (conflict ? Promise.reject(conflict) : removeWithRoom()).catch(async (error: unknown) => {
          // Once another disk has lost its part, the snapshot is incomplete and must stay marked.
          if (!force && parts !== -1 && disk.then === disks[0] && leftSnapshotIntact(error))
            await updateGuestConfigFile(services, vmid, task.user, (now) =>
              withSection(now, name, { snapstate: undefined }),
            );
          if (!force) throw error;
          task.warn(
            msg`[snapshot.kept] failed to remove the snapshot of '${disk.then.volid}': ${textOf(error)}`,
          );
        });
        await updateGuestConfigFile(services, vmid, task.user, (now) =>
          withoutParts(driver, vmid, now, name, [disk.then.key]),
        );
      }
    });
    const { vmstate } = sectionOf(file, name);
    if (vmstate !== undefined && isOwnPart(vmstate) && (await removeGuestVolume(services, vmstate, task))) {
      task.log(msg`[snapshot.memoryRemoved] removed the memory state '${vmstate}'`);
    }
    await updateGuestConfigFile(services, vmid, task.user, (now) =>
      withoutConfigLock(withoutSnapshot(now, name)),
    );
    task.keep();
    await measureSnapshotData(services, vmid);
  });
}

/** Repeats a merge that the storage has refused beforehand, if the trash can free the space that it needs. */
async function retryWithRoom(
  { storage }: GuestServices,
  volid: string,
  merge: () => Promise<void>,
): Promise<void> {
  for (;;) {
    try {
      return await merge();
    } catch (error) {
      const bytes = error instanceof RyokanError ? error.context.neededBytes : undefined;
      if (bytes === undefined || !(await storage.makeRoom(parseVolumeId(volid).storage, Number(bytes))))
        throw error;
    }
  }
}

/** Returns true if the storage refused a removal before it wrote to the snapshot. */
const leftSnapshotIntact = (error: unknown): boolean =>
  error instanceof RyokanError && error.context.snapshotState === 'intact';

/**
 * Undo step for an interrupted snapshot removal. `parts` is the number of volumes that the snapshot had. If
 * all of them still exist and are unchanged, the snapshot is kept. If none exist, it is removed. Otherwise it
 * stays marked as `delete`. Always unlocks the guest. Idempotent.
 */
export async function recoverSnapshotRemoval(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  {
    name,
    parts,
    isReserved,
  }: { readonly name: string; readonly parts: number; readonly isReserved?: boolean },
): Promise<void> {
  await guestLock(services, driver.type, vmid, {}, async () => {
    const { file } = readGuest(services.store, driver.type, services.settings.node, vmid);
    if (file.properties.lock !== (isReserved ? undefined : 'snapshot-delete')) return;
    if (isReserved && file.snapshots[name]?.snapstate !== 'delete') return;
    await driver.snapshots.withDisks(services, vmid, undefined, async ({ settleRemoval }) => {
      for (const disk of attachedVolumesIn(file.properties, driver.config)) await settleRemoval(disk, name);
    });
    const gone = await removedParts(services, driver, sectionOf(file, name), name);
    const mayBeChanged = await hasVolumeChain(services, snapshotDisks(driver, sectionOf(file, name)));
    await updateGuestConfigFile(services, vmid, 'undo', (now) => {
      const rest = withoutParts(driver, vmid, now, name, gone);
      const left = countSnapshotVolumes(driver, rest, name);
      if (left === parts && !mayBeChanged)
        return withoutConfigLock(withSection(rest, name, { snapstate: undefined }));
      return withoutConfigLock(left === 0 ? withoutSnapshot(rest, name) : rest);
    });
  });
}

/**
 * Returns whether any disk keeps its snapshots as a volume chain. A removal merges newer data into such a
 * snapshot, so after an interruption it may hold a mix of two states.
 */
async function hasVolumeChain(services: GuestServices, disks: readonly GuestDisk[]): Promise<boolean> {
  for (const { volid } of disks) if ((await driverOf(services, volid)).driver.layers) return true;
  return false;
}

/** Returns the number of volumes in a snapshot, including the memory state. */
function countSnapshotVolumes(driver: GuestDriver, file: GuestConfigFile, name: string): number {
  const section = sectionOf(file, name);
  return snapshotDisks(driver, section).length + (section.vmstate === undefined ? 0 : 1);
}

/**
 * Returns the keys of a snapshot section (disk keys and `vmstate`) whose data no longer exists on the
 * storage.
 */
async function removedParts(
  services: GuestServices,
  driver: GuestDriver,
  section: ConfigProperties,
  name: string,
): Promise<string[]> {
  const gone: string[] = [];
  for (const { key, volid } of snapshotDisks(driver, section)) {
    if (!(await hasSnapshot(services, volid, name))) gone.push(key);
  }
  if (section.vmstate !== undefined && !(await volumeExists(services, section.vmstate))) gone.push('vmstate');
  return gone;
}

/** Removes the given keys from a snapshot section. The guest keeps the volumes of the removed disks. */
function withoutParts(
  driver: GuestDriver,
  vmid: number,
  file: GuestConfigFile,
  name: string,
  keys: readonly string[],
): GuestConfigFile {
  const section = sectionOf(file, name);
  const disks = snapshotDisks(driver, section).filter(({ key }) => keys.includes(key));
  const without = Object.fromEntries(keys.map((key) => [key, undefined]));
  return keepUnreferencedAsUnused(driver, vmid, disks, withSection(file, name, without));
}

/**
 * Pairs each disk of a snapshot with its current config key, which is how a running guest identifies the
 * disk. Since the snapshot was taken, the disk may have been attached under another key or detached.
 */
function currentKeys(
  driver: GuestDriver,
  file: GuestConfigFile,
  disks: readonly GuestDisk[],
): { then: GuestDisk; now: GuestDisk }[] {
  const present = attachedVolumesIn(file.properties, driver.config);
  return disks.map((then) => {
    const now = present.find((disk) => disk.volid === then.volid);
    return { then, now: now ?? { key: 'unused', volid: then.volid } };
  });
}
