/** Undo handlers that clean up after a disk copy task fails or is killed. See tasks/undo.ts. */

import { textArg, type UndoArgs, type UndoContext } from '../../../tasks/undo.ts';
import type { GuestDriver } from '../driver.ts';
import type { GuestServices } from '../guest-services.ts';
import { tryReadGuest, writeGuest } from '../guest-store.ts';
import { volumeExists } from '../owned-volumes.ts';
import { removeUnusedVolume } from '../undo-volume.ts';
import { baseVolumeOf } from './base-volume.ts';
import { dropVolume, replaceVolume } from './volume-switch.ts';

export async function settleBase(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  volid: string,
): Promise<void> {
  const guest = tryReadGuest(services, driver.type, vmid);
  const base = baseVolumeOf(volid);
  if (!guest || !(await volumeExists(services, base))) return;
  // During conversion, the image briefly exists under both its old name and its base name. If the old name
  // still exists, finish the conversion.
  if (await volumeExists(services, volid)) await services.storage.makeBase(volid);
  await writeGuest(services.store, guest, replaceVolume(driver.config, guest.file, volid, base), 'undo');
}

export async function dropMissingVolume(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  volid: string,
): Promise<void> {
  const guest = tryReadGuest(services, driver.type, vmid);
  if (!guest || (await volumeExists(services, volid))) return;
  await writeGuest(services.store, guest, dropVolume(driver.config, guest.file, volid), 'undo');
}

/** Reverts a volume rename if the original owner's config still references the old name. */
export async function settleRename(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  args: UndoArgs,
  context: UndoContext,
): Promise<void> {
  const [from, to] = [textArg(args, 'from'), textArg(args, 'to')];
  const owner = tryReadGuest(services, driver.type, vmid);
  if (!owner || !driver.config.referencesVolume(owner.file, from) || !(await volumeExists(services, to)))
    return;
  if (await volumeExists(services, from)) {
    // The rename was interrupted while the image existed under both the old and the new name. Remove the new
    // name.
    await removeUnusedVolume(services, to, context);
    return;
  }
  const name = from.slice(from.lastIndexOf('/') + 1).replace(/^.*:/, '');
  // The old volume name may contain a different VMID if the guest was renumbered when its node joined a
  // cluster.
  await services.storage.rename(to, Number(args.formerly ?? vmid), { name });
}
