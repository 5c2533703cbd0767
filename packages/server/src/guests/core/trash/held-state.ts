/** Creates, applies and deletes the internal snapshots in which the trash holds the state of a qcow2 disk. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { withoutBase } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { everyNodeHas } from '../../../cluster/features.ts';
import { readMembers } from '../../../cluster/members-document.ts';
import type { Volume } from '../../../storage/core/manager.ts';
import { isForeignVolume } from '../../../storage/deletion/foreign-volumes.ts';
import { unsharedBytes } from '../../../storage/images/unshared-bytes.ts';
import { ownerOf } from '../../../storage/images/volume-ids.ts';
import { entryWrite, findEntry, type TrashEntry } from '../../../storage/trash/entries.ts';
import { discarded, type HeldDisk, heldSnapshot, updateEntry } from '../../../storage/trash/held.ts';
import { findVolume, type HeldRemoval, storageOf } from '../../../storage/trash/trash.ts';
import type { GuestDriver } from '../driver.ts';
import { guestLock, withGuestLockForUndo } from '../guest-lock.ts';
import type { GuestServices } from '../guest-services.ts';
import { guestOwner, readGuest, updateGuestConfigFile, withoutConfigLock } from '../guest-store.ts';
import { attachedVolumesIn } from '../owned-volumes.ts';
import { driverOf } from '../snapshots/operations.ts';
import { assertNoWriteConflict, imageAccess } from '../snapshots/shared-disks.ts';

/** Undo step for a task that applies the snapshots of an entry. Arguments: `{ vmid, id, lock }`. */
export const revertHeldUndo = 'trash.revert-held';

/** The holder of the guest lock may be waiting for the entry, so the wait is short, also behind a reservation. */
const lockTimeoutMs = 2000;

export async function canHold(services: GuestServices, vmid: number, volume: Volume): Promise<boolean> {
  const members = readMembers(services.store);
  // A node without the trash could get the guest, and would never delete the snapshot.
  if (members && !everyNodeHas(members, 'trash')) return false;
  if (volume.format !== 'qcow2' || isForeignVolume(volume.volid, vmid)) return false;
  const { capabilities, layers } = await services.storage.driver(storageOf(volume));
  return capabilities.liveSnapshot === 'qemu' && !layers;
}

/** The guest must be stopped. */
export async function describeHeld(services: GuestServices, volid: string): Promise<HeldDisk> {
  const { driver, name } = await driverOf(services, volid);
  const bytes = driver.capabilities.localPath ? await unsharedBytes(driver.path(name)) : 0;
  return { from: withoutBase(volid), volid: withoutBase(volid), bytes };
}

/** The guest must be stopped and locked. */
export async function onHeldDisks(
  services: GuestServices,
  entry: TrashEntry,
  action: 'snapshotCreate' | 'snapshotRollback',
): Promise<void> {
  for (const { volid } of entry.held ?? []) {
    const { driver, name } = await driverOf(services, volid);
    await driver[action](name, heldSnapshot(entry));
  }
}

/** See `StorageManager.removeHeldSnapshot`. A running VM deletes the snapshot itself. */
export function removeHeldSnapshot(
  services: GuestServices,
  driver: GuestDriver,
  { volid, snapshot, onLocked }: HeldRemoval,
): Promise<void> {
  const { store, settings } = services;
  const vmid = ownerOf(volid);
  const before = guestOwner(store, vmid);
  const options = { lockTimeoutMs, signal: AbortSignal.timeout(2 * lockTimeoutMs) };
  return guestLock(services, driver.type, vmid, options, async () => {
    const owner = guestOwner(store, vmid);
    const isHere = owner?.node === settings.node && owner.type === driver.type;
    const properties = isHere ? readGuest(store, driver.type, settings.node, vmid).file.properties : {};
    // An interrupted rollback may need the snapshot, and two QEMU processes have the image open during a migration.
    if (owner?.node !== before?.node || properties.lock === 'rollback' || properties.lock === 'migrate')
      throw new RyokanError(
        'locked',
        msg`[trash.heldBusy] '${volid}' is being migrated or rolled back. Try again later`,
      );
    if (!(await findVolume(services.storage, volid))) return;
    await assertNoWriteConflict(services, volid, imageAccess(driver, vmid));
    const attached = attachedVolumesIn(properties, driver.config);
    const disk = attached.find((other) => withoutBase(other.volid) === volid) ?? { key: 'unused', volid };
    await onLocked();
    await driver.snapshots.withDisks(services, vmid, undefined, ({ remove }) => remove(disk, snapshot));
  });
}

/**
 * Returns the disks of a guest to the state in entry `id`, after a task has been interrupted while it replaced that
 * state. `lock` is the config lock from before the task. Idempotent.
 */
export function revertHeld(
  services: GuestServices,
  driver: GuestDriver,
  { vmid, id, lock }: { readonly vmid: number; readonly id: string; readonly lock: string },
): Promise<void> {
  const { store, settings } = services;
  return withGuestLockForUndo(services, driver.type, vmid, async () => {
    const entry = findEntry(store, settings.node, id);
    if (!entry || guestOwner(store, vmid)?.node !== settings.node) return;
    if (readGuest(store, driver.type, settings.node, vmid).file.properties.lock !== 'rollback') return;
    if (driver.lifecycle.isRunning(services.paths, vmid))
      throw new RyokanError(
        'state',
        msg`[trash.startedDuringRestore] ${driver.label} ${vmid} was started before its restore from the trash was complete. Unlock it and restore it again`,
      );
    await onHeldDisks(services, entry, 'snapshotRollback');
    await updateGuestConfigFile(services, vmid, 'undo', (file) =>
      lock ? { ...file, properties: { ...file.properties, lock } } : withoutConfigLock(file),
    );
    await updateEntry(services, id, (now) => entryWrite(discarded(now)), 'undo');
  });
}
