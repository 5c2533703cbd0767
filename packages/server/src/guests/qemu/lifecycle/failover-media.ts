/**
 * Lets an HA VM start on a node that lacks its removable media. Nobody is there to eject a disc after a
 * failover, and a forgotten installer must not keep the VM down.
 */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type QemuConfig, qemuDriveKeys } from '@ryokan/api/schema/qemu-config.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { isShared } from '../../../storage/core/config/storage-config.ts';
import type { ChangeContext, GuestServices } from '../../core/guest-services.ts';
import { updateGuestConfigFile } from '../../core/guest-store.ts';
import { createCloudInitDrive } from '../cloud-init/drive.ts';
import { describeHostDrive } from '../command-line/host-drive.ts';
import {
  type DriveValue,
  formatDrive,
  isCdrom,
  isCloudInit,
  parseDrive,
  refersToVolume,
} from '../drive-value.ts';

/**
 * Returns the config to start with. Unavailable discs are ejected only for an HA guest. A missing cloud-init drive is
 * always recreated, because a local one stays behind when a guest is recovered on or cloned to another node.
 */
export async function withAvailableMedia(
  services: GuestServices,
  vmid: number,
  config: QemuConfig,
  context: ChangeContext,
  isHaStart: boolean,
): Promise<QemuConfig> {
  const changes: Record<string, string> = {};
  for (const key of qemuDriveKeys) {
    const text = config[key];
    const drive = text === undefined ? undefined : parseDrive(key, text);
    if (!drive || !isCdrom(drive) || !(isHaStart || isCloudInit(drive))) continue;
    const error = await mediumError(services, drive);
    if (error === undefined) continue;
    const isMissing = error instanceof RyokanError && error.code === 'not-found';
    if (isCloudInit(drive) && !isMissing) continue;
    const replacement = isCloudInit(drive)
      ? await createCloudInitDrive(services, vmid, drive, parseVolumeId(drive.file).storage, context)
      : emptied(drive);
    changes[key] = formatDrive(key, replacement);
    if (!isCloudInit(drive))
      context.warn(
        msg`[qemu.startsWithEmptyDrive] VM ${vmid} starts with an empty drive ${key}, because '${drive.file}' is not available on this node: ${textOf(error)}`,
      );
    // A local disc that stayed in the config would prevent every later migration. A disc that is shared or
    // merely unreadable may be back at the next start.
    if (isCloudInit(drive) || (isMissing && !isOnSharedStorage(services, drive)))
      await updateGuestConfigFile(services, vmid, 'ha', (file) => ({
        ...file,
        properties: { ...file.properties, [key]: formatDrive(key, replacement) },
      }));
  }
  return { ...config, ...changes };
}

/** Returns the error that opening the drive's medium would cause, or undefined if it is available. */
async function mediumError({ storage }: GuestServices, drive: DriveValue): Promise<unknown> {
  try {
    if (!refersToVolume(drive)) return void describeHostDrive(drive);
    // The summary has a time limit. Reading from a storage whose server died with the failed node has none.
    const name = parseVolumeId(drive.file).storage;
    if ((await storage.summary(name)).active) return void (await storage.info(drive.file));
    return new RyokanError('state', msg`[qemu.discStorageInactive] storage '${name}' is not active`);
  } catch (error) {
    return error;
  }
}

const emptied = ({ size: _size, format: _format, ...drive }: DriveValue): DriveValue => ({
  ...drive,
  file: 'none',
});

const isOnSharedStorage = ({ storage }: GuestServices, drive: DriveValue): boolean =>
  refersToVolume(drive) &&
  storage
    .configs()
    .some((config) => config.storage === parseVolumeId(drive.file).storage && isShared(config));
