/**
 * Lets a VM with an EFI disk for the 2 MB firmware boot on a node that has only the 4 MB firmware. The
 * variables, such as boot entries and Secure Boot keys, are copied to a new volume. The old volume is never
 * written to, so snapshots can still use it.
 */

import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { VolumeFormat } from '../../../storage/core/driver.ts';
import { isForeignVolume } from '../../../storage/deletion/foreign-volumes.ts';
import { withImage } from '../../../storage/images/image-server.ts';
import { stagedFileUndo } from '../../../storage/sources/uploads/undos.ts';
import type { ConfigProperties, GuestConfigFile } from '../../core/config/config-file.ts';
import { formatSize } from '../../core/config/disk-size.ts';
import { addUnused } from '../../core/copy/volume-switch.ts';
import type { ChangeContext, GuestServices } from '../../core/guest-services.ts';
import { type StoredGuest, writeGuest } from '../../core/guest-store.ts';
import { referencesVolume } from '../config-change.ts';
import { vmConfigRules } from '../config-rules.ts';
import { type DriveValue, formatDrive, refersToVolume, salvageDrive } from '../drive-value.ts';
import { createEfiDisk, hasLegacyFirmware } from './efi-disk.ts';
import { storeEnd, storeOffset, storeSizeOffset, variablesOffset } from './variable-store.ts';

/**
 * Returns the variable store `target` with the variables of `source` in place of its own. Returns undefined
 * if `source` is not a complete variable store. It may have either size, because a 4 MB volume can be attached
 * without `efitype`.
 */
export function withVariablesOf(source: Buffer, target: Buffer): Buffer | undefined {
  const guid = (image: Buffer) => image.subarray(storeOffset, storeSizeOffset);
  if (!guid(source).equals(guid(target))) return undefined;
  const end = storeOffset + source.readUInt32LE(storeSizeOffset);
  if ((end !== storeEnd['2m'] && end !== storeEnd['4m']) || end > source.length) return undefined;
  const merged = Buffer.from(target).fill(0xff, variablesOffset, storeEnd['4m']);
  source.copy(merged, variablesOffset, variablesOffset, end);
  return merged;
}

/** Returns the EFI disk if a start on this node would replace it. */
export function outdatedEfiDisk({ bios, efidisk0 }: ConfigProperties): DriveValue | undefined {
  const drive = bios === 'ovmf' && efidisk0 !== undefined ? salvageDrive('efidisk0', efidisk0) : undefined;
  return drive && refersToVolume(drive) && drive.efitype !== '4m' && !hasLegacyFirmware() ? drive : undefined;
}

/** Replaces the EFI disk if necessary, and returns the resulting config. The VM must be stopped and locked. */
export async function upgradeEfiDisk(
  services: GuestServices,
  vmid: number,
  guest: StoredGuest,
  context: ChangeContext,
): Promise<GuestConfigFile> {
  const old = outdatedEfiDisk(guest.file.properties);
  if (!old) return guest.file;
  const drive = { ...old, efitype: '4m' };
  const { volid, size } = await createEfiDisk(
    services,
    vmid,
    drive,
    parseVolumeId(old.file).storage,
    (await services.storage.imageSource(old.file)).format as VolumeFormat,
    (path) => context.undo(stagedFileUndo, { path }),
    (placed) => context.undo('volume.remove', { volid: placed }),
  );
  if (!(await copyVariables(services, old.file, volid, context)))
    context.warn(
      msg`[qemu.efiVariablesUnreadable] efidisk0: '${old.file}' contains no valid UEFI variables, so the guest starts with the default ones`,
    );
  const value = formatDrive('efidisk0', { ...drive, file: volid, size: formatSize(size) });
  const changed = { ...guest.file, properties: { ...guest.file.properties, efidisk0: value } };
  const file =
    isForeignVolume(old.file, vmid) || referencesVolume(changed, old.file)
      ? changed
      : addUnused(vmConfigRules, changed, old.file);
  await writeGuest(services.store, guest, file, 'start');
  context.log(
    msg`[qemu.efiDiskUpgraded] efidisk0: this node has no 2 MB firmware, so the guest now uses '${volid}' with efitype=4m. The volume '${old.file}' was kept`,
  );
  return file;
}

/** Returns false if the source has no valid variable store. */
async function copyVariables(
  { storage, paths }: GuestServices,
  from: string,
  to: string,
  context: ChangeContext,
): Promise<boolean> {
  const options = { run: paths.run, signal: context.signal, undo: context.undo.bind(context) };
  const source = await withImage(
    await storage.imageSource(from),
    { ...options, name: from },
    async (disk) => {
      const bytes = Buffer.alloc(Math.min(disk.size, storeEnd['4m']));
      await disk.read(0, bytes);
      return bytes;
    },
  );
  const target = Buffer.alloc(storeEnd['4m']);
  return withImage(await storage.imageSource(to), { ...options, name: to, writable: true }, async (disk) => {
    await disk.read(0, target);
    const merged = withVariablesOf(source, target);
    if (merged) await disk.write(0, merged);
    return merged !== undefined;
  });
}
