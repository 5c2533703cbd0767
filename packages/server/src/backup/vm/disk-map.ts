/**
 * The configuration of a virtual machine in its backup: as it is stored, without what belongs to the node and the moment,
 * and with a comment for each disk that names its device in the archive: `#qmdump#map:scsi0:drive-scsi0:local:qcow2:`.
 */
import { qemuUnusedKeys } from '@ryokan/api/schema/qemu-config.ts';
import {
  type ConfigProperties,
  newConfigFile,
  salvageConfigFile,
  serializeConfigFile,
} from '../../guests/core/config/config-file.ts';

export interface MappedDisk {
  /** `scsi0` */
  readonly key: string;
  /** Name in the archive. */
  readonly device: string;
  /** Empty where the backup does not say. */
  readonly storage: string;
  readonly format: string;
}

const notKept: ReadonlySet<string> = new Set([
  ...['lock', 'parent', 'snaptime', 'snapstate', 'vmstate', 'runningmachine', 'runningcpu'],
  ...qemuUnusedKeys,
]);

/** The name of a disk's device in an archive. */
export const deviceOf = (key: string): string =>
  key === 'tpmstate0' ? 'drive-tpmstate0-backup' : `drive-${key}`;

export function configForBackup(properties: ConfigProperties, disks: readonly MappedDisk[]): string {
  const kept = Object.fromEntries(Object.entries(properties).filter(([key]) => !notKept.has(key)));
  const map = disks.map(
    ({ key, device, storage, format }) => `#qmdump#map:${key}:${device}:${storage}:${format}:\n`,
  );
  return serializeConfigFile(newConfigFile(kept)) + map.join('');
}

/** Reads what configForBackup has written, here or elsewhere. Lines that cannot be read are told. */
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
  const properties = Object.fromEntries(Object.entries(file.properties).filter(([key]) => !notKept.has(key)));
  return { properties, disks, problems: problems.map(({ line, problem }) => `line ${line}: ${problem}`) };
}
