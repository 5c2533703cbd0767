/** Lists the volumes that the deletion rule has kept, and gives them back to a guest at the user's request. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { isShared } from '../storage/core/config/storage-config.ts';
import type { Volume } from '../storage/core/manager.ts';
import { assertNoDiskUser } from '../storage/deletion/disk-activity.ts';
import { createOrphanFilter, type OrphanServices } from '../storage/deletion/orphans.ts';
import {
  hasSetAsideName,
  type SetAsideRecord,
  SetAsideRecords,
} from '../storage/deletion/set-aside-records.ts';
import { indexVolumeUsers } from '../storage/deletion/volume-users.ts';
import type { TaskContext } from '../tasks/task.ts';
import { TimeSlices } from '../util/time-slices.ts';
import { addUnused } from './core/copy/volume-switch.ts';
import { guestLock } from './core/guest-lock.ts';
import type { GuestServices } from './core/guest-services.ts';
import { assertGuestUnlocked, readGuest, updateGuestConfigFile } from './core/guest-store.ts';
import { findReference } from './core/undo-volume.ts';
import { guestDriver } from './drivers.ts';

export type KeptVolume = Volume & { readonly setAside: SetAsideRecord };

export const listAllDisks = (services: Pick<GuestServices, 'storage'>, storage: string): Promise<Volume[]> =>
  services.storage.list(storage, { content: 'images', withContainers: true, withTrash: true });

/** Returns the set-aside volumes and the orphans of a storage. `listed` is a result of `listAllDisks`. */
export async function listKeptVolumes(
  services: GuestServices & OrphanServices,
  storage: string,
  listed?: readonly Volume[],
): Promise<KeptVolume[]> {
  const volumes = listed ?? (await listAllDisks(services, storage));
  if (volumes.length === 0) return [];
  const slices = new TimeSlices();
  const reason = msg`[storage.orphanReason] no guest uses it here; it may belong to another host, or be left from an interrupted task or a lost configuration`;
  // One index for all volumes, because a full trash has hundreds.
  const usersOf = indexVolumeUsers(services, storage);
  const isOrphan = createOrphanFilter(services, storage, usersOf);
  const shared = isShared(services.storage.config(storage));
  const isUsed = (volid: string) => usersOf(volid).some(({ isSameVolume }) => shared || isSameVolume);
  const kept = await slices.map(volumes, (volume): KeptVolume[] => {
    const { setAside } = volume;
    if (setAside) return isUsed(volume.volid) ? [] : [{ ...volume, setAside }];
    return isOrphan(volume) ? [{ ...volume, setAside: { reason } }] : [];
  });
  return kept.flat();
}

const isInUse = (services: GuestServices, volid: string): boolean =>
  findReference(
    services,
    volid,
    isShared(services.storage.config(parseVolumeId(volid).storage)),
    undefined,
  ) !== undefined;

const notKept = (volid: string): RyokanError =>
  new RyokanError(
    'state',
    msg`[storage.notSetAside] volume '${volid}' is not set aside. A guest or a running task may be using it`,
  );

/** Throws unless the volume is kept and fits the guest. */
export async function assertRecoverable(
  services: GuestServices & OrphanServices,
  volid: string,
  vmid: number,
): Promise<void> {
  const { storage } = parseVolumeId(volid);
  const { volid: fullId } = await services.storage.info(volid);
  const volume = (await listKeptVolumes(services, storage)).find((kept) => kept.volid === fullId);
  if (!volume) throw notKept(volid);
  const driver = guestDriver(services, vmid);
  services.storage.assertContentAllowed(storage, driver.volumes.content);
  const fits = driver.type === 'lxc' ? ['raw', 'subvol'].includes(volume.format) : volume.format !== 'subvol';
  if (!fits || (volume.setAside.guest?.type ?? driver.type) !== driver.type)
    throw new RyokanError(
      'parameter',
      msg`[storage.recoverOtherType] volume '${volid}' belongs to another type of guest than ${driver.label} ${vmid}. Choose another guest`,
    );
}

/** Adds the volume to a local guest as an unused disk. If this is interrupted, the volume is listed as an orphan. */
export function recoverVolume(
  services: GuestServices,
  volid: string,
  vmid: number,
  task: TaskContext,
): Promise<void> {
  const { store, settings, storage } = services;
  const driver = guestDriver(services, vmid);
  return guestLock(services, driver.type, vmid, task, async () => {
    const { file } = readGuest(store, driver.type, settings.node, vmid);
    assertGuestUnlocked(file.properties, driver.type);
    if (isInUse(services, volid)) throw notKept(volid);
    // Fail before the rename if the config has no room for another unused disk.
    addUnused(driver.config, file, volid);
    await assertNoDiskUser(storage, volid);
    const volume = await storage.info(volid);
    const keepsName = volume.vmid === vmid && !hasSetAsideName(volume.name);
    const recovered = keepsName ? volume.volid : await storage.rename(volid, vmid, { withSnapshots: true });
    await updateGuestConfigFile(services, vmid, task.user, (now) => addUnused(driver.config, now, recovered));
    await new SetAsideRecords(store, settings.node, storage.config(parseVolumeId(volid).storage)).drop(
      volume.name,
    );
    task.log(msg`[storage.recovered] added '${recovered}' to ${driver.label} ${vmid} as an unused disk`);
  });
}
