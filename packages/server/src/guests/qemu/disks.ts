/**
 * Manages the volumes behind a VM's disks. Allocates new volumes for `storage:size` values and validates
 * existing ones.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import { formatVolumeId, parseVolumeId, tryParseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { skipInDryRun } from '../../config-store/dry-run.ts';
import type { VolumeFormat } from '../../storage/core/driver.ts';
import { assertAttachable, isForeignVolume } from '../../storage/deletion/foreign-volumes.ts';
import { isEncrypted } from '../../storage/images/volume-ids.ts';
import { stagedFileUndo } from '../../storage/sources/uploads/undos.ts';
import type { ConfigProperties } from '../core/config/config-file.ts';
import { formatSize } from '../core/config/disk-size.ts';
import type { ChangeContext, GuestServices } from '../core/guest-services.ts';
import { allocateWithinQuota, recordVolumeSize } from '../core/quota/reserve.ts';
import { assertSingleCloudInitDrive, createCloudInitDrive, newCloudInitStorage } from './cloud-init/drive.ts';
import { isVolumeKey } from './config-change.ts';
import {
  type DriveValue,
  formatDrive,
  isCdrom,
  isCloudInit,
  newVolumeRequest,
  parseDrive,
  refersToVolume,
  salvageDrive,
} from './drive-value.ts';
import { updateCertificates } from './firmware/certificate-update.ts';
import { createEfiDisk, withSupportedEfiType } from './firmware/efi-disk.ts';
import { importVolume } from './import-disk.ts';
import { defaultTpmFormat, tpmStateBytes } from './tpm-volume.ts';

/**
 * Converts a drive value from a request into the value to store. Allocates the requested volume and registers
 * an undo step for it, or validates the existing volume that the value refers to.
 */
export async function prepareDrive(
  services: GuestServices,
  vmid: number,
  key: string,
  text: string,
  context: ChangeContext,
): Promise<string> {
  const drive = parseDrive(key, text);
  if (drive['import-format'] !== undefined && drive['import-from'] === undefined)
    throw new RyokanError(
      'parameter',
      msg`[qemu.importFormatAlone] ${key}: import-format requires import-from`,
    );
  const cloudInit = newCloudInitStorage(drive);
  if (cloudInit !== undefined) {
    return formatDrive(key, await createCloudInitDrive(services, vmid, drive, cloudInit, context));
  }
  const request = newVolumeRequest(drive);
  if (!request && drive['import-from'] !== undefined) {
    throw new RyokanError(
      'parameter',
      msg`[qemu.importTarget] ${key}: import-from requires a new disk, such as local:0`,
    );
  }
  if (!request && !refersToVolume(drive)) return formatDrive(key, drive);
  const prepared = request
    ? await createVolume(services, vmid, key, drive, request, context)
    : await checkVolume(services, vmid, key, drive);
  // Unused disks cannot have options.
  return formatDrive(key, key.startsWith('unused') ? { file: prepared.file } : prepared);
}

/** Dry-run counterpart of `prepareDrive`. Reports the volumes that would be created. */
export function planVolumes(values: Readonly<Record<string, string>>): void {
  for (const [key, text] of Object.entries(values)) {
    const drive = isVolumeKey(key) ? salvageDrive(key, text) : undefined;
    const cloudInit = drive && newCloudInitStorage(drive);
    const request = drive && newVolumeRequest(drive);
    if (cloudInit !== undefined) skipInDryRun(`makes a cloud-init volume on storage '${cloudInit}' (${key})`);
    else if (request && drive['import-from'] !== undefined)
      skipInDryRun(`imports '${drive['import-from']}' to storage '${request.storage}' (${key})`);
    else if (request)
      skipInDryRun(`makes a volume of ${request.gib} GiB on storage '${request.storage}' (${key})`);
  }
}

async function createVolume(
  services: GuestServices,
  vmid: number,
  key: string,
  drive: DriveValue,
  request: { storage: string; gib: number },
  context: ChangeContext,
): Promise<DriveValue> {
  const { storage } = services;
  if (isCdrom(drive)) {
    throw new RyokanError(
      'parameter',
      msg`[qemu.cdromVolume] ${key}: a CD-ROM drive takes an existing ISO image, not a new volume`,
    );
  }
  storage.assertContentAllowed(request.storage, 'images');
  const { capabilities } = await storage.driver(request.storage);
  const inherited = isEncrypted(drive['import-from'] ?? '') ? 'luks' : undefined;
  const format = (drive.format ??
    inherited ??
    (key === 'tpmstate0' ? defaultTpmFormat(capabilities) : capabilities.imageFormats[0])) as VolumeFormat;
  const onPlaced = (volid: string) => {
    context.undo('volume.remove', { volid });
    context.log(msg`[storage.volumeCreated] created volume '${volid}'`);
  };
  const onStaged = (path: string) => context.undo(stagedFileUndo, { path });
  const { 'import-from': source, 'import-format': sourceFormat, ...rest } = drive;
  if (source !== undefined) {
    if (request.gib !== 0) {
      throw new RyokanError(
        'parameter',
        msg`[qemu.importSize] ${key}: with import-from, the size comes from the image; specify ${request.storage}:0`,
      );
    }
    const importRequest = { key, source, sourceFormat, storage: request.storage, format, onStaged, onPlaced };
    const created = await importVolume(services, vmid, importRequest, context);
    return { ...withoutFormat(rest), file: created.volid, size: formatSize(created.size) };
  }
  if (key === 'efidisk0') {
    const fitting = withSupportedEfiType(drive);
    if (fitting !== drive)
      context.log(
        msg`[qemu.efiTypeForced] efidisk0: using efitype=4m, the only firmware available for this machine type`,
      );
    const created = await createEfiDisk(services, vmid, fitting, request.storage, format, onStaged, onPlaced);
    const disk: DriveValue = {
      ...withoutFormat(fitting),
      file: created.volid,
      size: formatSize(created.size),
    };
    const getsCertificates = disk['pre-enrolled-keys'] && disk['ms-cert'] !== '2011';
    return getsCertificates ? (await updateCertificates(services, disk, context)).drive : disk;
  }
  const size = key === 'tpmstate0' ? tpmStateBytes : Math.round(request.gib * 1024 ** 3);
  if (size <= 0)
    throw new RyokanError(
      'parameter',
      msg`[qemu.emptyDisk] ${key}: a disk of 0 GiB cannot be created; specify its size in GiB, such as ${request.storage}:32`,
    );
  const volid = await allocateWithinQuota(services, request.storage, {
    vmid,
    format,
    size,
    onStaged,
    onPlaced,
  });
  return { ...withoutFormat(rest), file: volid, size: formatSize(size) };
}

/** Drops the `format` option, because the format of a newly created volume is implied by its name. */
function withoutFormat(drive: DriveValue): DriveValue {
  const { format: _format, ...rest } = drive;
  return rest as DriveValue;
}

/**
 * Adds the VM's volumes to the error for a missing one. Guides assume a name, but the name of an imported disk depends
 * on the storage, the format and the VM's other disks.
 */
async function withExistingVolumes(
  services: GuestServices,
  vmid: number,
  volid: string,
  cause: unknown,
): Promise<unknown> {
  const stemOf = (id: string) => new RegExp(`[:/](?:vm|base)-(${vmid}-[^/.]+)[^/]*$`).exec(id)?.[1];
  if (!(cause instanceof RyokanError) || !['not-found', 'parameter'].includes(cause.code) || !stemOf(volid))
    return cause;
  const volumes = await services.storage
    .list(parseVolumeId(volid).storage, { content: 'images', vmid })
    .catch(() => []);
  const all = volumes.map((volume) => volume.volid);
  const similar = all.filter((other) => stemOf(other) === stemOf(volid));
  if (all.length === 0 || all.includes(volid)) return cause;
  const names = (similar.length > 0 ? similar : all).map((other) => `'${other}'`).join(', ');
  return new RyokanError(
    cause.code,
    msg`[qemu.volumeNamedDifferently] volume '${volid}' does not exist. On this storage, VM ${vmid} has ${names}`,
    { cause },
  );
}

async function checkVolume(
  services: GuestServices,
  vmid: number,
  key: string,
  drive: DriveValue,
): Promise<DriveValue> {
  const volume = await services.storage.info(drive.file).catch(async (error: unknown) => {
    throw await withExistingVolumes(services, vmid, drive.file, error);
  });
  if (volume.content === 'import') {
    throw new RyokanError(
      'parameter',
      msg`[qemu.importImageAsDisk] ${key}: '${drive.file}' is an import image, which must not be modified. Create a new disk with import-from=${drive.file}`,
    );
  }
  if (volume.content !== 'images' && volume.content !== 'iso') {
    throw new RyokanError(
      'parameter',
      msg`[qemu.contentNotDisk] ${key}: '${drive.file}' has the content type '${volume.content}' and cannot be used as a disk`,
    );
  }
  if (volume.content === 'iso' && !isCdrom(drive)) {
    throw new RyokanError(
      'parameter',
      msg`[qemu.isoAsDisk] ${key}: '${drive.file}' is an ISO image; add media=cdrom`,
    );
  }
  if (volume.content !== 'iso') assertAttachable(services, key, volume, vmid);
  if (key.startsWith('unused')) await recordVolumeSize(services, vmid, drive.file);
  return { ...drive, size: formatSize(volume.size) };
}

/**
 * Throws if two drives refer to the same volume, which would corrupt it, or if there are two cloud-init
 * drives.
 */
export function assertDistinctVolumes(properties: ConfigProperties): void {
  assertSingleCloudInitDrive(properties);
  const seen = new Map<string, string>();
  for (const [key, text] of Object.entries(properties)) {
    if (!isVolumeKey(key) || key.startsWith('unused')) continue;
    const drive = salvageDrive(key, text);
    if (!drive || newVolumeRequest(drive) || !refersToVolume(drive)) continue;
    const { storage, name } = parseVolumeId(drive.file);
    // The same ISO image may be used in several drives.
    if ((tryParseVolumeName(name)?.kind ?? 'file') === 'file') continue;
    const volid = formatVolumeId(storage, name);
    const other = seen.get(volid);
    if (other)
      throw new RyokanError(
        'parameter',
        msg`[qemu.sameVolume] ${key} and ${other} refer to the same volume '${volid}'`,
      );
    seen.set(volid, key);
  }
}

/** Returns the drives' volumes that the VM owns. ISO images are excluded. */
export function ownVolumes(
  vmid: number,
  drives: Iterable<readonly [string, string]>,
): { key: string; volid: string }[] {
  const found: { key: string; volid: string }[] = [];
  for (const [key, text] of drives) {
    const drive = salvageDrive(key, text);
    if (!drive || !refersToVolume(drive) || (isCdrom(drive) && !isCloudInit(drive))) continue;
    const { name } = parseVolumeId(drive.file);
    if (new RegExp(`(^|/)(vm|base)-${vmid}-`).test(name) && !isForeignVolume(drive.file, vmid))
      found.push({ key, volid: drive.file });
  }
  return found;
}
