/** Creates the volumes and the config of a container from its backup, using the code that unpacks templates. */

import { posix } from 'node:path';
import { textOf } from '@ryokan/api/errors.ts';
import { lxcMountKeys, lxcNetFields, lxcNetKeys } from '@ryokan/api/schema/lxc-config.ts';
import { formatPropertyString } from '@ryokan/api/schema/property-string.ts';
import { isArchived } from '@ryokan/api/schema/traits/lookup.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import {
  type ConfigProperties,
  newConfigFile,
  salvageConfigFile,
} from '../../guests/core/config/config-file.ts';
import { parseSize } from '../../guests/core/config/disk-size.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { approveScript, scriptDigest } from '../../guests/core/hookscript.ts';
import { withoutUid } from '../../guests/core/identity.ts';
import { loadLocalGuest } from '../../guests/guest.ts';
import { resetIdentity } from '../../guests/lxc/copy/clone.ts';
import { lxcDriver } from '../../guests/lxc/driver.ts';
import { idRanges } from '../../guests/lxc/ids.ts';
import { provisionContainer } from '../../guests/lxc/lifecycle/create.ts';
import { completeNetDevice, parseNetDevice } from '../../guests/lxc/net-device.ts';
import { containerVolumes } from '../../guests/lxc/volumes/task-mount.ts';
import {
  formatVolume,
  parseVolume,
  salvageVolume,
  volumeKind,
} from '../../guests/lxc/volumes/volume-value.ts';
import { containerFormat } from '../../guests/lxc/volumes/volumes.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { volumesIn } from '../core/replaced-volumes.ts';
import { noConfig } from '../core/source.ts';
import type { BackupRestorer, RestoredGuest, RestoreOptions } from '../core/strategy.ts';
import { assertEndIsIntact } from './archive-members.ts';
import { hiddenVolumes, volumesInBackup } from './backed-up-volumes.ts';
import { isolatedContainerConfig } from './isolated-config.ts';
import { findMounts } from './mount-paths.ts';
import { addedFlagsIn, withBackupFlag, withoutAddedFlagsRecord } from './portable-config.ts';
import { readContainerConfig } from './read-config.ts';
import { pathOf, restoredMounts, retainedMounts } from './replaced-mounts.ts';
import { storedFiles } from './stored-files.ts';
import { verifyRestore } from './verify-restore.ts';

export const containerRestorer: BackupRestorer = {
  async readConfig(source, signal) {
    const text = await readContainerConfig(source, 'pct.conf', signal);
    return text && withoutAddedFlagsRecord(text);
  },
  parseConfig: (text) => salvageConfigFile(text).file.properties,
  disksWithData: (saved) =>
    volumesInBackup(saved).included.map(({ key, value }) => ({ key, volid: value.volume })),
  restoreVolumes,
  retainedVolumes: (present, saved) => retainedMounts(present, saved, {}),
  replacesVolume(key, current, saved) {
    if (key === 'rootfs') return true;
    const [present, backedUp] = [salvageVolume(key, current), salvageVolume(key, saved)];
    return backedUp?.backup === true && present?.backup !== false && present?.mp === backedUp.mp;
  },
};

/** Size in GiB of a volume that had no size limit, on a storage that needs one. */
const defaultSizeGib = 8;

async function restoreVolumes(
  services: GuestServices,
  vmid: number,
  options: RestoreOptions,
  task: TaskContext,
): Promise<RestoredGuest> {
  const { source, storage, changes, limit, ignoresErrors } = options;
  const text = await readContainerConfig(source, 'pct.conf', task.signal);
  if (text === undefined) throw noConfig();
  const { file, problems } = salvageConfigFile(text);
  for (const { line, problem } of problems)
    task.warn(msg`[backup.configLineProblem] configuration in the backup: line ${line}: ${problem}`);
  const properties = options.isolated ? isolatedContainerConfig(file.properties) : file.properties;
  const restored = restoredMounts(properties, changes);
  const current = loadLocalGuest(services, 'lxc', vmid);
  const retained = retainedMounts(current.config.properties, properties, changes);
  await reportRetainedMounts(services, retained, task);
  // Retained volumes are not mounted while the archive is unpacked, so the restore cannot write to them.
  const toCreate = Object.fromEntries(
    Object.entries(properties).filter(([key]) => !(key in retained || key in changes)),
  );
  const wanted = {
    ...(await newValues(services, toCreate, options, task)),
    ...withSavedVolumeOptions(changes, properties),
  };
  warnOfMissingRoot(file.properties.rootfs, wanted.rootfs, task);
  warnOfChangedOwners(retained, current.config.properties, wanted, task);
  await approveRestoredScript(services, toCreate, task);
  const { paths: mountPaths, withoutFiles } = await findMounts(source, wanted, task.signal);
  task.log(
    msg`[backup.devSkipped] files in /dev are not restored, because the container gets a new /dev at every start`,
  );
  const inDev = Object.keys(restored).filter((key) => `${mountPaths[key]}/`.startsWith('/dev/'));
  for (const key of inDev)
    task.warn(
      msg`[backup.mountInDev] ${key}: the new volume is empty, because it is mounted in /dev. Use file restore to get its files`,
    );
  // The files at a path that several volumes shared are those of the topmost volume alone.
  const savedPaths = volumesInBackup(properties).included.map(
    ({ key, value: { mp = '' } }) =>
      [key, posix.resolve('/', (key in restored && mountPaths[key]) || mp)] as const,
  );
  const missing = [...withoutFiles, ...inDev, ...hiddenVolumes(new Map(savedPaths)).keys()];
  const backedUp = Object.fromEntries(Object.entries(restored).filter(([key]) => !missing.includes(key)));
  await options.beforeAllocate?.({
    backedUp,
    verify: () => verifyRestore(services, vmid, { source, values: wanted, mountPaths }, task),
  });
  let isComplete = true;
  const onIgnoredError = (line: AnyText) => {
    isComplete = false;
    task.warn(line);
  };
  if (typeof source === 'string')
    await assertEndIsIntact(source, task.signal).catch((error: unknown) => {
      if (!ignoresErrors || task.signal.aborted) throw error;
      onIgnoredError(msg`[lxc.unpackErrorsIgnored] ignoring an error: ${textOf(error)}`);
    });
  // If errors are ignored, tar may skip a file that would be filled later.
  const deferred = ignoresErrors ? undefined : [];
  const onProgress = (fraction: number) => task.progress(fraction, msg`[lxc.extracting] extracting`);
  const change = { set: wanted, delete: [], revert: [], force: false };
  const values = await provisionContainer(
    services,
    vmid,
    {
      change,
      restores: true,
      mountPaths,
      storage,
      pace: limit.rate === undefined ? undefined : (bytes) => limit.throttle(bytes, task.signal),
      ignoresErrors,
      onIgnoredError,
      ...(typeof source === 'string'
        ? { archive: source }
        : { archive: source.name, content: storedFiles(source, { deferred, onProgress }), deferred }),
    },
    task,
  );
  if (options.unique) await renewIdentity(services, vmid, values, task);
  const isChosen = (key: string) => salvageVolume(key, changes[key] ?? '')?.backup !== undefined;
  const added = addedFlagsIn(text).filter((key) => !isChosen(key));
  return {
    config: newConfigFile({ ...withBackupFlag(values, added, undefined), ...retained }),
    // The present volumes may hold the files or attributes that could not be unpacked, so they are not replaced.
    backedUp: isComplete ? backedUp : {},
    readFirewall: () =>
      readContainerConfig(source, 'pct.fw', task.signal).catch((error: unknown) => {
        if (isComplete || !ignoresErrors || task.signal.aborted) throw error;
        task.warn(msg`[lxc.unpackErrorsIgnored] ignoring an error: ${textOf(error)}`);
        return undefined;
      }),
  };
}

/** Gives a copy its own machine ID and SSH host keys. Its files are worth having even if that fails. */
export async function renewIdentity(
  services: GuestServices,
  vmid: number,
  values: ConfigProperties,
  task: TaskContext,
): Promise<void> {
  // A root file system in a directory of the node belongs to the original.
  if (values.ostype === 'unmanaged' || lxcDriver.config.volumeOf('rootfs', values.rootfs ?? '') === undefined)
    return;
  await resetIdentity(services, vmid, values, task).catch((error: unknown) => {
    task.signal.throwIfAborted();
    task.warn(
      msg`[backup.identityNotRenewed] the container may still have the machine ID and the SSH host keys of its original. Replace them before you start it. The cause: ${textOf(error)}`,
    );
  });
}

export async function approveRestoredScript(
  services: GuestServices,
  { hookscript }: ConfigProperties,
  task: TaskContext,
): Promise<void> {
  if (hookscript !== undefined && task.user === 'root@pam' && (await scriptDigest(services, hookscript)))
    await approveScript(services, hookscript);
}

/**
 * Warns if a root file system that was a directory or device of the node is restored to a volume. If `wanted` is
 * undefined, the container gets a volume of the default size.
 */
function warnOfMissingRoot(saved: string | undefined, wanted: string | undefined, task: TaskContext): void {
  const root = saved === undefined ? undefined : salvageVolume('rootfs', saved);
  if (!root || volumeKind(root) === 'volume') return;
  if (wanted !== undefined && volumeKind(parseVolume('rootfs', wanted)) !== 'volume') return;
  task.warn(
    msg`[backup.rootNotIncluded] rootfs: '${root.volume}' was not a storage volume, and Ryokan does not back up such a root file system. Check the new root volume, and copy the missing files into it`,
  );
}

/** A retained volume may have been lost together with the volumes that are being restored. */
async function reportRetainedMounts(
  { storage }: GuestServices,
  retained: ConfigProperties,
  task: TaskContext,
): Promise<void> {
  for (const { key, volid } of volumesIn(lxcDriver, retained)) {
    task.log(
      msg`[backup.mountRetained] ${key}: the backup does not include this volume; the current one stays attached`,
    );
    await storage
      .info(volid)
      .catch((error: unknown) =>
        task.warn(
          msg`[backup.retainedUnavailable] ${key}: the container cannot start without this volume. If it is lost, give the mount point a new one. Cause: ${textOf(error)}`,
        ),
      );
  }
}

/** The files on a retained volume keep their owners on the node, whatever ID mapping the restored container has. */
function warnOfChangedOwners(
  retained: ConfigProperties,
  current: ConfigProperties,
  restored: ConfigProperties,
  task: TaskContext,
): void {
  const mappingOf = ({ lxc = '', unprivileged }: ConfigProperties) =>
    JSON.stringify(idRanges({ lxc, unprivileged: unprivileged === '1' }));
  if (mappingOf(current) === mappingOf(restored)) return;
  for (const { key, value } of containerVolumes(retained))
    if (value.idmap !== 'passthrough')
      task.warn(
        msg`[backup.retainedOwners] ${key}: the restored container has a different ID mapping, so the files on this volume have other owners in it and may be inaccessible. Correct the owners on the node with 'pct mount'`,
      );
}

/** A volume that is only given another storage or size keeps its other options, above all `backup=1`. */
function withSavedVolumeOptions(changes: ConfigProperties, backup: ConfigProperties): ConfigProperties {
  const merged = containerVolumes(changes).flatMap(({ key, value }) => {
    const { size: _size, ...saved } = salvageVolume(key, backup[key] ?? '') ?? value;
    const isSameMount = pathOf(saved) === pathOf(value) && volumeKind(saved) === 'volume';
    return isSameMount ? [[key, formatVolume(key, { ...saved, ...value })]] : [];
  });
  return { ...changes, ...Object.fromEntries(merged) };
}

/**
 * Converts the backed-up config to the options for a new container. Each volume becomes a request to allocate
 * a volume of the same size.
 */
export async function newValues(
  services: GuestServices,
  properties: ConfigProperties,
  { storage, unique }: Pick<RestoreOptions, 'storage' | 'unique'>,
  task: TaskContext,
): Promise<Record<string, string>> {
  const values: Record<string, string> = {};
  for (const [key, text] of Object.entries(unique ? withoutUid(properties) : properties)) {
    if (!isArchived('lxc', key)) continue;
    if (key === 'rootfs' || (lxcMountKeys as readonly string[]).includes(key)) {
      const value = parseVolume(key, text);
      if (volumeKind(value) === 'volume') {
        const { size, ...rest } = value;
        const bytes = size === undefined ? undefined : parseSize(size);
        const targetStorage = storage ?? parseVolumeId(value.volume).storage;
        const gib = bytes ? bytes / 1024 ** 3 : await sizeForUnlimited(services, key, targetStorage, task);
        values[key] = formatVolume(key, { ...rest, volume: `${targetStorage}:${gib}` });
        if (key !== 'rootfs' && value.backup !== true)
          task.warn(
            msg`[backup.volumeNotIncluded] ${key}: the backup does not include this volume; the new one is empty`,
          );
      } else if (task.user === 'root@pam') values[key] = text;
      else
        task.warn(
          msg`[backup.rootMount] ${key}: only root@pam can restore a directory or device of the node; it is left out`,
        );
    } else if (unique && (lxcNetKeys as readonly string[]).includes(key)) {
      const { hwaddr: _hwaddr, ...netDevice } = parseNetDevice(key, text);
      values[key] = completeNetDevice(key, formatPropertyString(lxcNetFields, netDevice), services.store);
    } else values[key] = text;
  }
  return values;
}

/** Returns the size in GiB for a volume that had no size limit. A subvolume gets 0, which keeps it unlimited. */
async function sizeForUnlimited(
  { storage }: GuestServices,
  key: string,
  target: string,
  task: TaskContext,
): Promise<number> {
  if (containerFormat((await storage.driver(target)).capabilities) === 'subvol') return 0;
  task.log(
    msg`[backup.sizeAssumed] ${key}: the volume had no size limit, but storage '${target}' needs one, so it gets ${defaultSizeGib} GiB. Use --${key} to choose another size`,
  );
  return defaultSizeGib;
}
