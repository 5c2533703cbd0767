/**
 * Parses and formats a single drive value, which either refers to an existing volume or requests a new one.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import { formatPropertyString, readPropertyString } from '@ryokan/api/schema/property-string.ts';
import { qemuVolumeKeys } from '@ryokan/api/schema/qemu-config.ts';
import type { ImportableFormat } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { VolumeFormat } from '../../storage/core/driver.ts';
import { fieldsOf } from './config.ts';

/** The volume-related fields of a drive's property string. Other options are passed through unchanged. */
export interface DriveValue {
  readonly file: string;
  readonly media?: 'cdrom' | 'disk';
  readonly format?: string;
  readonly size?: string;
  readonly 'import-from'?: string;
  readonly 'import-format'?: ImportableFormat;
  readonly [option: string]: unknown;
}

export function parseDrive(key: string, text: string): DriveValue {
  const drive = readDrive(key, text);
  if (!drive)
    throw new RyokanError('parameter', msg`[qemu.notDisk] '${key}: ${text}' is not a disk`, {
      context: { key },
    });
  return drive;
}

/**
 * Leniently parses a drive value that may have been edited by hand. If its options are invalid, returns just
 * the volume so that the VM can still be updated and destroyed. Returns undefined if the value contains no
 * volume.
 */
export function salvageDrive(key: string, text: string): DriveValue | undefined {
  const drive = readDrive(key, text);
  if (drive) return drive;
  const parts = text.split(',');
  const file = parts.map((part) => /^(?:(?:file|volume)=)?([^=]+)$/.exec(part)?.[1]).find(Boolean);
  const kept = [file, ...parts.filter((part) => part === 'media=cdrom')];
  return file === undefined ? undefined : readDrive(key, kept.join(','));
}

function readDrive(key: string, text: string): DriveValue | undefined {
  const fields = fieldsOf(key);
  return fields && (readPropertyString(fields, text).value as unknown as DriveValue | undefined);
}

export function formatDrive(key: string, drive: DriveValue): string {
  const fields = fieldsOf(key);
  if (!fields) throw new Error(`${key} is not a property string`);
  return formatPropertyString(fields, drive as never);
}

export const isCdrom = (drive: DriveValue): boolean => drive.media === 'cdrom';

/**
 * Returns true for a cloud-init drive, such as `local:100/vm-100-cloudinit.qcow2`, or `local:cloudinit` for a
 * new one.
 */
export const isCloudInit = (drive: DriveValue): boolean =>
  /[:/](?:vm-\d+-)?cloudinit(?:\.(?:raw|qcow2|vmdk))?$/.test(drive.file);

/** Parses a request for a new volume, such as `local:32`, into the storage and the size in GiB. */
export function newVolumeRequest(drive: DriveValue): { storage: string; gib: number } | undefined {
  const match = /^([a-zA-Z][a-zA-Z0-9\-_.]*[a-zA-Z0-9]):(\d+(?:\.\d+)?)$/.exec(drive.file);
  return match ? { storage: match[1] as string, gib: Number(match[2]) } : undefined;
}

/** Returns true if the drive refers to a storage volume, as opposed to `none`, `cdrom` or a host path. */
export function refersToVolume(drive: DriveValue): boolean {
  return drive.file.includes(':') && !drive.file.startsWith('/');
}

/** Volume formats that a VM can use. */
export const vmFormats: readonly VolumeFormat[] = ['raw', 'qcow2', 'vmdk', 'luks'];

/** Device paths that udev and multipath derive from a worldwide unique ID, which cannot name another disk. */
const uniqueDiskPath =
  /^\/dev\/(?:disk\/by-id\/(?:wwn-|scsi-[23]|nvme-(?:eui|uuid)\.|dm-uuid-(?:part\d+-)?mpath-)|mapper\/3[0-9a-f]{16})/;

/** A host device or file is `local` if its path may name different data on another node. */
export function hostDiskKind(key: string, text: string): 'local' | 'shared' | undefined {
  const drive = qemuVolumeKeys.some((other) => other === key) ? salvageDrive(key, text) : undefined;
  if (!drive?.file.startsWith('/') || isCdrom(drive)) return undefined;
  return drive.shared === true || uniqueDiskPath.test(drive.file) ? 'shared' : 'local';
}
