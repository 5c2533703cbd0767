/**
 * Parses and merges VM config changes. Determines which keys a request sets, deletes or reverts, and which
 * changes stay pending until the next start.
 */

import { qemuConfigFields, qemuUnusedKeys, qemuVolumeKeys } from '@ryokan/api/schema/qemu-config.ts';
import { normalizeSshKeysOption } from '@ryokan/api/schema/ssh-keys.ts';
import { keysWhere } from '@ryokan/api/schema/traits/lookup.ts';
import { configChanges, readChange, withPending } from '../core/config/config-change.ts';
import type { ConfigChange, GuestConfigFile } from '../core/config/config-file.ts';
import { listedBootDevices, withoutBootDevice } from './command-line/boot-order.ts';
import { isCdrom, isCloudInit, refersToVolume, salvageDrive } from './drive-value.ts';

const immediate: ReadonlySet<string> = new Set(keysWhere('qemu', (traits) => traits.immediate));

/** Builds the config change from API parameters. */
export function parseVmConfigChange(params: Readonly<Record<string, unknown>>): ConfigChange {
  const { cdrom, ...rest }: Record<string, unknown> = params;
  // `cdrom` is the legacy shorthand for a CD-ROM drive on ide2.
  if (typeof cdrom === 'string') rest.ide2 = /(^|,)media=/.test(cdrom) ? cdrom : `${cdrom},media=cdrom`;
  for (const [key, text] of Object.entries(rest)) {
    if (typeof text !== 'string' || !/^(?:ide|sata|scsi)\d+$/.test(key)) continue;
    // An empty drive and the node's drive can only be CD-ROM drives.
    const drive = salvageDrive(key, text);
    if (drive?.media === undefined && (drive?.file === 'none' || drive?.file === 'cdrom'))
      rest[key] = `${text},media=cdrom`;
  }
  const change = readChange({ fields: qemuConfigFields }, rest);
  const { sshkeys } = change.set;
  return sshkeys === undefined
    ? change
    : { ...change, set: { ...change.set, sshkeys: normalizeSshKeysOption(sshkeys) } };
}

const volumeKeys: ReadonlySet<string> = new Set([...qemuVolumeKeys, ...qemuUnusedKeys]);

export const isVolumeKey = (key: string): boolean => volumeKeys.has(key);

/** Returns the volume ID of a disk, or undefined for CD-ROM drives, empty drives and host paths. */
export function volumeOf(key: string, text: string): string | undefined {
  const drive = salvageDrive(key, text);
  return drive && refersToVolume(drive) && !isCdrom(drive) ? drive.file : undefined;
}

/**
 * Like `volumeOf`, but also returns the volume of a cloud-init drive. The VM owns that volume, but it is
 * never kept as an unused disk.
 */
function ownVolumeOf(key: string, text: string): string | undefined {
  const drive = salvageDrive(key, text);
  return drive && isCloudInit(drive) && refersToVolume(drive) ? drive.file : volumeOf(key, text);
}

const changes = configChanges({
  fields: qemuConfigFields,
  immediate,
  unusedKeys: qemuUnusedKeys,
  isVolumeKey,
  volumeOf,
  ownVolumeOf,
});

export const { referencesVolume, inSnapshot, droppedVolumes } = changes;

/** See `configChanges`. Unless the change sets `boot`, a removed device leaves the boot order and a new CD-ROM drive joins it. */
export const mergeChange: typeof changes.mergeChange = (file, change, running, vmid) => {
  const merged = changes.mergeChange(file, change, running, vmid);
  if (change.set.boot !== undefined) return merged;
  const added = Object.keys(change.set).filter((key) => !(key in file.properties));
  return appendCdromsToBootOrder(
    pruneBootOrder(merged, [...change.delete, ...change.revert], running),
    added,
    running,
  );
};

/** The firmware tries only the listed devices. Without a list, it already tries all CD-ROM drives. */
function appendCdromsToBootOrder(
  file: GuestConfigFile,
  keys: readonly string[],
  running: boolean,
): GuestConfigFile {
  const next = withPending(file.properties, file.pending);
  const listed = listedBootDevices(next.boot);
  const cdroms = keys.filter(isVolumeKey).filter((key) => {
    const drive = salvageDrive(key, next[key] ?? '');
    return drive && isCdrom(drive) && !isCloudInit(drive) && !listed.includes(key);
  });
  if (listed.length === 0 || cdroms.length === 0) return file;
  const boot = `order=${[...listed, ...cdroms].join(';')}`;
  return changes.mergeChange(file, { set: { boot }, delete: [], revert: [], force: false }, running);
}

/** See `configChanges`. A removed device also leaves the boot order. */
export const applyPending: typeof changes.applyPending = (file, only, vmid) =>
  pruneBootOrder(
    changes.applyPending(file, only, vmid),
    Object.keys(file.pending.delete),
    only !== undefined,
  );

/**
 * Removes those of `keys` that the config no longer has from the boot order. For a running VM the new order is pending,
 * because QEMU still uses the boot indexes of the old one.
 */
function pruneBootOrder(file: GuestConfigFile, keys: readonly string[], running: boolean): GuestConfigFile {
  const next = withPending(file.properties, file.pending);
  const { boot } = keys.filter((key) => !(key in file.properties)).reduce(withoutBootDevice, next);
  if (boot === next.boot) return file;
  const change: Pick<ConfigChange, 'set' | 'delete'> =
    boot === undefined ? { set: {}, delete: ['boot'] } : { set: { boot }, delete: [] };
  return changes.mergeChange(file, { ...change, revert: [], force: false }, running);
}
