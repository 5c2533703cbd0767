/**
 * Converts a VM config to and from its form in a backup. That form omits node-specific and transient options,
 * and has a comment per disk that names its device in the archive:
 * `#qmdump#map:scsi0:drive-scsi0:local:qcow2:`.
 */
import { isArchived, keysWhere } from '@ryokan/api/schema/traits/lookup.ts';
import {
  type ConfigProperties,
  newConfigFile,
  salvageConfigFile,
  serializeConfigFile,
} from '../../guests/core/config/config-file.ts';

export interface MappedDisk {
  /** Config key, such as `scsi0`. */
  readonly key: string;
  /** Device name in the archive. */
  readonly device: string;
  /** Original storage. Empty if the backup does not specify it. */
  readonly storage: string;
  readonly format: string;
}

/**
 * These options are stored as `#qmdump#KEY: VALUE`. Proxmox VE would warn about them and ignore them, whereas it
 * drops such a comment silently.
 */
const commentKeys = keysWhere('qemu', ({ archive }) => archive === 'comment');
const commentPrefix = (key: string): string => `#qmdump#${key}: `;

/** Proxmox VE 9.2 ignores the whole option if it has another member. See PVE/QemuServer/MetaInfo.pm. */
const portableMeta = (meta: string): string =>
  meta
    .split(',')
    .filter((member) => /^(?:creation-qemu|ctime)=/.test(member))
    .join(',');

/** Returns the device name of a disk in an archive. */
export const deviceOf = (key: string): string =>
  key === 'tpmstate0' ? 'drive-tpmstate0-backup' : `drive-${key}`;

export function configForBackup(properties: ConfigProperties, disks: readonly MappedDisk[]): string {
  const kept = Object.fromEntries(Object.entries(properties).filter(([key]) => isArchived('qemu', key)));
  const comments: string[] = [];
  for (const key of commentKeys) {
    const value = kept[key];
    const visible = key === 'meta' ? portableMeta(value ?? '') : '';
    if (!value || value === visible) continue;
    comments.push(`${commentPrefix(key)}${value}\n`);
    if (visible) kept[key] = visible;
    else delete kept[key];
  }
  const map = disks.map(
    ({ key, device, storage, format }) => `#qmdump#map:${key}:${device}:${storage}:${format}:\n`,
  );
  return serializeConfigFile(newConfigFile(kept)) + comments.join('') + map.join('');
}

/**
 * Parses the output of `configForBackup`, which may come from another system. Invalid lines are reported in
 * `problems`.
 */
export function configFromBackup(text: string): {
  readonly properties: ConfigProperties;
  readonly disks: readonly MappedDisk[];
  readonly problems: readonly string[];
} {
  const lines = text.split('\n');
  const disks = lines.flatMap((line) => {
    const [, key, device, storage = '', format = ''] =
      /^#qmdump#map:([^:]+):([^:]+):([^:]*):([^:]*):$/.exec(line.trim()) ?? [];
    return key && device ? [{ key, device, storage, format }] : [];
  });
  const { file, problems } = salvageConfigFile(
    lines.filter((line) => !line.startsWith('#qmdump#')).join('\n'),
  );
  const properties = Object.fromEntries(
    Object.entries(file.properties).filter(([key]) => isArchived('qemu', key)),
  );
  for (const key of commentKeys) {
    const prefix = commentPrefix(key);
    const value = lines
      .find((line) => line.startsWith(prefix))
      ?.slice(prefix.length)
      .trim();
    if (value) properties[key] = value;
  }
  return { properties, disks, problems: problems.map(({ line, problem }) => `line ${line}: ${problem}`) };
}
