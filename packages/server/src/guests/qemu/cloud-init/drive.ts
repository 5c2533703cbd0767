/**
 * Finds and creates the drive that holds the cloud-init image. Users request one with a value such as
 * `ide2: local:cloudinit`.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import { qemuDriveKeys } from '@ryokan/api/schema/qemu-config.ts';
import type { ImageFormat } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { StorageDriver } from '../../../storage/core/driver.ts';
import { findVolumeUsers, volumeInUseError } from '../../../storage/deletion/volume-users.ts';
import { preferredFormat } from '../../../storage/images/preferred-format.ts';
import { stagedFileUndo } from '../../../storage/sources/uploads/undos.ts';
import type { ConfigProperties } from '../../core/config/config-file.ts';
import { formatSize } from '../../core/config/disk-size.ts';
import type { ChangeContext, GuestServices } from '../../core/guest-services.ts';
import { type DriveValue, isCloudInit, salvageDrive } from '../drive-value.ts';
import { volumeName } from '../volume-name.ts';

/** Fixed size of a cloud-init image, regardless of its content. */
export const imageBytes = 4 * 1024 * 1024;

/** Returns the config key of the VM's cloud-init drive, ignoring the key `except` if given. */
export function cloudInitKey(properties: ConfigProperties, except?: string): string | undefined {
  return qemuDriveKeys.find((key) => {
    const text = key === except ? undefined : properties[key];
    const drive = text === undefined ? undefined : salvageDrive(key, text);
    return drive !== undefined && isCloudInit(drive);
  });
}

/** Returns the storage ID if the drive requests a new image (`local:cloudinit`), otherwise undefined. */
export function newCloudInitStorage(drive: DriveValue): string | undefined {
  return /^([a-zA-Z][a-zA-Z0-9\-_.]*[a-zA-Z0-9]):cloudinit$/.exec(drive.file)?.[1];
}

/** Throws if the config has more than one cloud-init drive, because the guest would read only one of them. */
export function assertSingleCloudInitDrive(properties: ConfigProperties): void {
  const key = cloudInitKey(properties);
  const other = key === undefined ? undefined : cloudInitKey(properties, key);
  if (other === undefined) return;
  throw new RyokanError(
    'parameter',
    msg`[qemu.secondCloudInit] ${other} - cloud-init drive is already attached at '${key ?? ''}'; a guest can have only one`,
  );
}

/**
 * Allocates the volume for a cloud-init drive, or reuses the VM's existing cloud-init volume. The image is
 * written to the volume when the VM starts.
 */
export async function createCloudInitDrive(
  services: GuestServices,
  vmid: number,
  drive: DriveValue,
  storage: string,
  context: Pick<ChangeContext, 'log' | 'undo'>,
): Promise<DriveValue> {
  services.storage.assertContentAllowed(storage, 'images');
  const driver = await services.storage.driver(storage);
  const format = formatFor(driver, drive);
  const { format: _format, ...rest } = drive;
  const newDrive = { ...rest, media: 'cdrom', size: formatSize(imageBytes) } as const;
  const name = volumeName(driver, vmid, 'cloudinit', format);
  try {
    const file = await services.storage.allocate(storage, {
      vmid,
      format,
      size: imageBytes,
      name,
      onStaged: (path) => context.undo(stagedFileUndo, { path }),
      onPlaced: (volid) => {
        context.undo('volume.remove', { volid });
        context.log(msg`[storage.volumeCreated] created volume '${volid}'`);
      },
    });
    return { ...newDrive, file };
  } catch (error) {
    if (!(error instanceof RyokanError) || error.code !== 'exists') throw error;
    const volumes = await services.storage.list(storage, { content: 'images', vmid });
    const existing = volumes.find((volume) => volume.name.split('/').at(-1) === name);
    if (!existing) throw error;
    assertNotTaken(services, vmid, existing.volid);
    return { ...newDrive, file: existing.volid };
  }
}

/**
 * Throws 'state' if the image is the drive of another VM, whose config was renamed. Each VM would overwrite the
 * settings of the other. A VM that already has the drive keeps it, so that a copy of its config cannot block a failover.
 */
function assertNotTaken(services: GuestServices, vmid: number, volid: string): void {
  const users = findVolumeUsers(services, volid);
  const other = users.find((user) => user.isSameVolume && user.section === undefined);
  if (other && !users.some((user) => user.vmid === vmid)) throw volumeInUseError(volid, other);
}

/** Prefers qcow2 unless the storage snapshots only raw images, so that VM snapshots include the image. */
function formatFor({ capabilities }: StorageDriver, drive: DriveValue): ImageFormat {
  if (drive.format !== undefined) return drive.format as ImageFormat;
  return preferredFormat(capabilities, 'qcow2') as ImageFormat;
}
