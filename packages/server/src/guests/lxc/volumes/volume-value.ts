/**
 * Parses and formats `rootfs` and mount point values. A value references a volume, host directory or device,
 * or requests a new volume.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import type { MountPoint } from '@ryokan/api/schema/lxc-config.ts';
import { formatPropertyString, readPropertyString } from '@ryokan/api/schema/property-string.ts';
import { msg } from '@ryokan/api/text.ts';
import type { VolumeFormat } from '../../../storage/core/driver.ts';
import { fieldsOf } from '../config.ts';

/** `mp` is undefined for the root file system and for unused volumes. */
export type VolumeValue = Omit<MountPoint, 'mp'> & { readonly mp?: string };

export function parseVolume(key: string, text: string): VolumeValue {
  const value = readVolume(key, text);
  if (value) return value;
  const fields = fieldsOf(key);
  const errors = fields ? readPropertyString(fields, text).errors : undefined;
  const problem = Object.entries(errors ?? {}).map(([name, error]) => (name ? `${name}: ${error}` : error));
  throw new RyokanError(
    'parameter',
    msg`[lxc.invalidOption] '${key}: ${text}' is invalid: ${problem.join('; ')}`,
    {
      context: { key },
    },
  );
}

/** Parses a value leniently. If a manual edit has made it invalid, returns at least the volume. */
export function salvageVolume(key: string, text: string): VolumeValue | undefined {
  const value = readVolume(key, text);
  if (value) return value;
  const volume = text
    .split(',')
    .map((part) => /^(?:volume=)?([^=]+)$/.exec(part)?.[1])
    .find(Boolean);
  return volume === undefined ? undefined : { volume };
}

export function readVolume(key: string, text: string): VolumeValue | undefined {
  const fields = fieldsOf(key);
  return fields && (readPropertyString(fields, text).value as unknown as VolumeValue | undefined);
}

export function formatVolume(key: string, value: VolumeValue): string {
  const fields = fieldsOf(key);
  if (!fields) throw new Error(`${key} is not a property string`);
  return formatPropertyString(fields, value as never);
}

/** Classifies a value as a storage volume, a host directory (`bind`) or a host block device. */
export function volumeKind({ volume }: Pick<VolumeValue, 'volume'>): 'volume' | 'bind' | 'device' {
  if (!volume.startsWith('/')) return 'volume';
  return volume.startsWith('/dev/') ? 'device' : 'bind';
}

/** Parses a request for a new volume, such as `local:8`, into the storage and the size in GiB. */
export function newVolumeRequest({
  volume,
}: Pick<VolumeValue, 'volume'>): { storage: string; gib: number } | undefined {
  const match = /^([a-zA-Z][a-zA-Z0-9\-_.]*[a-zA-Z0-9]):(\d+(?:\.\d+)?)$/.exec(volume);
  return match ? { storage: match[1] as string, gib: Number(match[2]) } : undefined;
}

/** Volume formats that a container can use. */
export const containerFormats: readonly VolumeFormat[] = ['raw', 'subvol'];
