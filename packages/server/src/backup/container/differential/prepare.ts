/** The differential restore of a container: chooses its volumes, and mounts them as they were during the backup. */
import { rm } from 'node:fs/promises';
import { posix } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { lxcMountKeys } from '@ryokan/api/schema/lxc-config.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { type ConfigProperties, salvageConfigFile } from '../../../guests/core/config/config-file.ts';
import { parseSize } from '../../../guests/core/config/disk-size.ts';
import type { GuestServices } from '../../../guests/core/guest-services.ts';
import type { LockedGuest } from '../../../guests/guest.ts';
import { requireLxcConfig } from '../../../guests/lxc/config.ts';
import { idRanges } from '../../../guests/lxc/ids.ts';
import { containerVolumes, mountedVolumes, withVolumes } from '../../../guests/lxc/volumes/task-mount.ts';
import { formatVolume, parseVolume } from '../../../guests/lxc/volumes/volume-value.ts';
import { prepareVolume } from '../../../guests/lxc/volumes/volumes.ts';
import { mustWaitFor } from '../../../storage/copy/waiting-for-space.ts';
import { stagingPath } from '../../../storage/sources/uploads/staging.ts';
import { stagedFileUndo } from '../../../storage/sources/uploads/undos.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { noConfig } from '../../core/source.ts';
import type { DifferentialOptions, PreparedRestore } from '../../core/strategy.ts';
import { configFolder } from '../archived-config.ts';
import { hostMountsIn, volumesInBackup } from '../backed-up-volumes.ts';
import { findMounts } from '../mount-paths.ts';
import { addedFlagsIn, withBackupFlag } from '../portable-config.ts';
import { readContainerConfig } from '../read-config.ts';
import { retainedMounts } from '../replaced-mounts.ts';
import { approveRestoredScript, newValues } from '../restore-container.ts';
import type { UntouchedPaths } from './exclusions.ts';
import { FileTree } from './file-tree.ts';
import { FileRestore } from './restore-files.ts';

const pick = (properties: ConfigProperties, test: (key: string) => boolean): ConfigProperties =>
  Object.fromEntries(Object.entries(properties).filter(([key]) => test(key)));

export async function prepareContainerDifferential(
  services: GuestServices,
  guest: LockedGuest,
  options: DifferentialOptions,
  task: TaskContext,
): Promise<PreparedRestore> {
  const { vmid } = guest;
  const { source, limit } = options;
  const present = guest.config.properties;
  const text = await readContainerConfig(source, 'pct.conf');
  if (text === undefined) throw noConfig();
  const { file, problems } = salvageConfigFile(text);
  for (const { line, problem } of problems)
    task.warn(msg`[backup.configLineProblem] configuration in the backup: line ${line}: ${problem}`);
  const saved = file.properties;
  const firewall = await readContainerConfig(source, 'pct.fw');
  const ids = idRanges(requireLxcConfig(saved, vmid));
  const { paths } = await findMounts(source, saved, task.signal);
  const included = volumesInBackup(saved).included.map(({ key }) => key);
  const mountPaths = included.map((key) => posix.relative('/', paths[key] ?? '/'));
  const hasSameIds = JSON.stringify(ids) === JSON.stringify(idRanges(requireLxcConfig(present, vmid)));
  const isInDev = (path: string) => `${path}/`.startsWith('dev/');
  if (!hasSameIds || !included.includes('rootfs') || mountPaths.some(isInDev)) throw layoutError(vmid);
  const listPath = stagingPath(services.paths.run);
  const files = await FileRestore.open(source, untouchedPaths(saved, paths, mountPaths), listPath, task);

  const reused = reusedVolumes(present, saved, options);
  const retained = retainedMounts(present, saved, {});
  const others = pick(saved, (key) => !(key in reused || key in retained));
  const values = await newValues(services, others, { storage: options.storage, unique: false }, task);
  const overwritten = Object.keys(reused);
  const allocated = pick(
    others,
    (key) => key === 'rootfs' || (lxcMountKeys as readonly string[]).includes(key),
  );
  const { needsVerification } = await options.beforeChange({ overwritten, allocated });
  const owner = { services, vmid, ids };
  for (const key of Object.keys(allocated))
    if (values[key] !== undefined) values[key] = await prepareVolume(owner, key, values[key], task);
  await approveRestoredScript(services, saved, task);
  const properties = {
    ...withBackupFlag({ ...values, ...reused }, addedFlagsIn(text), undefined),
    ...retained,
  };

  // The other volumes and the directories of the node are not mounted, so nothing can change them.
  const volumes = containerVolumes(properties, paths).filter(({ key }) => included.includes(key));
  const withTree = <T>(work: (tree: FileTree) => Promise<T>) =>
    withVolumes(owner, volumes, task, async (root) => {
      // A link that has replaced a directory since the backup would lead a mount elsewhere.
      const mounted = (await mountedVolumes(root)).map((point) => posix.relative(root, point));
      if (!mounted.every((path) => mountPaths.includes(path))) throw layoutError(vmid);
      return work(new FileTree(root, ids));
    });
  task.undo(stagedFileUndo, { path: listPath });
  const volumePaths = volumes.map(({ key }) => mountPaths[included.indexOf(key)] ?? '');
  const sizes = await withTree((tree) => files.compare(tree, volumePaths));
  const changes = volumes.map(({ value }, index) => {
    const { savedBytes = 0, changedBytes = 0 } = sizes[index] ?? {};
    return {
      volid: value.volume,
      writtenBytes: changedBytes,
      addedBytes: changedBytes,
      finalBytes: savedBytes,
    };
  });
  if (needsVerification) await files.verify();
  const storages = volumes.map(({ value }) => parseVolumeId(value.volume).storage);
  const unpacking = {
    pace: (bytes: number) => limit.throttle(bytes, task.signal),
    mustWait: mustWaitFor(services.storage, storages),
    scratch: services.paths.run,
  };
  const write = async () => {
    await withTree((tree) => files.write(tree, unpacking));
    await rm(listPath, { force: true });
  };
  return { properties, firewall, overwritten, changes, write };
}

/** Returns the config values of the volumes that are overwritten. They keep their size and get the backup's options. */
function reusedVolumes(
  present: ConfigProperties,
  saved: ConfigProperties,
  { replaceable }: DifferentialOptions,
): ConfigProperties {
  const bytesOf = (size = '0') => parseSize(size) || Number.POSITIVE_INFINITY;
  const reused = volumesInBackup(saved).included.flatMap(({ key, value }) => {
    if (!replaceable.has(key)) return [];
    const { volume, size, idmap } = parseVolume(key, present[key] ?? '');
    const fits = bytesOf(size) >= bytesOf(value.size) && idmap === value.idmap;
    return fits ? [[key, formatVolume(key, { ...value, volume, size })]] : [];
  });
  return Object.fromEntries(reused);
}

/** Returns the paths whose absence from the backup says nothing about the files there. */
function untouchedPaths(
  saved: ConfigProperties,
  linkFreePaths: Readonly<Record<string, string>>,
  included: readonly string[],
): UntouchedPaths {
  const mounts = [...containerVolumes(saved, linkFreePaths), ...hostMountsIn(saved)];
  const subtrees = [
    ...mounts.map(({ value }) => posix.relative('/', posix.resolve('/', value.mp ?? '/'))),
    ...included.map((path) => posix.join(path, 'lost+found')),
    `${configFolder}/pct.fw`,
  ];
  return new Map([
    ...subtrees.map((path) => [path, 'subtree'] as const),
    ...included.map((path) => [path, 'volume'] as const),
  ]);
}

const layoutError = (vmid: number): RyokanError =>
  new RyokanError(
    'unsupported',
    msg`[backup.differentialLayout] the files of CT ${vmid} cannot be compared with the backup, because its ID mapping or the place of a volume differs. Replace the container with 'pct restore' and --force 1 instead`,
  );
