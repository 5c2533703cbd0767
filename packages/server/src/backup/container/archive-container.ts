/**
 * Backs up a container as a tar archive that contains the config as `./etc/vzdump/pct.conf`, followed by the
 * container's files.
 */

import { chown, mkdir, readdir, realpath, rm, statfs, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { lxcMountKeys } from '@ryokan/api/schema/lxc-config.ts';
import { msg } from '@ryokan/api/text.ts';
import {
  type ConfigProperties,
  newConfigFile,
  serializeConfigFile,
} from '../../guests/core/config/config-file.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { loadLocalGuest } from '../../guests/guest.ts';
import { containerCgroup } from '../../guests/lxc/cgroup.ts';
import { requireLxcConfig } from '../../guests/lxc/config.ts';
import { mountOf } from '../../guests/lxc/copy/fill-volume.ts';
import { withPointInTime } from '../../guests/lxc/copy/point-in-time.ts';
import { stagePath } from '../../guests/lxc/host-input.ts';
import { idRanges } from '../../guests/lxc/ids.ts';
import { thawContainerUndo } from '../../guests/lxc/lifecycle/freeze.ts';
import { isRunning, monitorProcess } from '../../guests/lxc/lifecycle/process.ts';
import { ContainerTree } from '../../guests/lxc/setup/tree.ts';
import { assertContainerSupportsSnapshots } from '../../guests/lxc/snapshot/operations.ts';
import { runInRoot } from '../../guests/lxc/template/root-sandbox.ts';
import {
  type ContainerVolume,
  containerVolumes,
  type MountArgsProvider,
  mountVolumes,
  unmountAll,
} from '../../guests/lxc/volumes/task-mount.ts';
import { parseVolume, volumeKind } from '../../guests/lxc/volumes/volume-value.ts';
import type { VolumeOwner } from '../../guests/lxc/volumes/volumes.ts';
import { readMounts } from '../../host/mount-table.ts';
import { ExecError } from '../../host/process/exec.ts';
import { rootOwner } from '../../host/process/user-namespace.ts';
import { allAttributeOptions, isUnreadAttribute } from '../../host/tar-attributes.ts';
import { guestFirewall } from '../../network/firewall/documents.ts';
import { nestedSubvolumeWithFiles } from '../../storage/tools/btrfs.ts';
import { stagingPath } from '../../storage/uploads/staging.ts';
import { stagedFileUndo } from '../../storage/uploads/undos.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { RateLimit } from '../../util/rate-limit.ts';
import type { PauseHooks } from '../hook.ts';
import type { BackupMode } from '../options.ts';
import { namesFile } from './changes/last-archive.ts';
import { type CopiedTree, withCopiedTree } from './copied-tree.ts';
import { findExcludedVolumes } from './excluded-volumes.ts';
import { excludeOptions, lostAndFoundPatterns } from './excludes.ts';

/** Name of the temporary volume snapshots that the backup reads from. */
const snapshotName = 'vzdump';

/** Directory inside the archive that contains the config. */
export const configFolder = 'etc/vzdump';

/** Destination of the archive: a file or a datastore. */
export interface ArchiveOutput {
  /** Number of bytes written so far. */
  readonly taken: number;
  write(bytes: Buffer): Promise<void>;
}

export interface ArchiveContainerOptions {
  readonly mode: BackupMode;
  readonly limit: RateLimit;
  /** Patterns of files to exclude from the backup. */
  readonly exclude: readonly string[];
  /** Called with the config key of each volume whose files are all excluded. */
  readonly onVolumeExcluded?: ((key: string) => void) | undefined;
  /** Directory for the temporary copy of a running container. Defaults to the node's data directory. */
  readonly scratch?: string | undefined;
  readonly hooks?: PauseHooks;
  /** Archives only the files, without the config. */
  readonly asTree?: boolean;
  /**
   * Selects the files to archive. The callback scans `root`, creates `folder` and writes the file `names`
   * into it: a list of NUL-terminated paths for tar, with each directory listed before its contents. `root`
   * holds the container's original files, in the state that is archived, even if tar then reads a copy. The
   * callback must apply `exclude` itself.
   */
  readonly choose?: (root: string, folder: string) => Promise<void>;
  /**
   * True if `choose` skips files that are unchanged since the last backup, so that reading is expected to be
   * quick.
   */
  readonly isShort?: boolean;
}

/**
 * Splits the volumes into included and excluded ones. A backup includes the root file system and mount points
 * with `backup=1`.
 */
export function volumesInBackup(properties: ConfigProperties): {
  readonly included: readonly ContainerVolume[];
  readonly excluded: readonly ContainerVolume[];
} {
  const volumes = containerVolumes(properties);
  const isIncluded = ({ key, value }: ContainerVolume) => key === 'rootfs' || value.backup === true;
  return { included: volumes.filter(isIncluded), excluded: volumes.filter((volume) => !isIncluded(volume)) };
}

/** Returns the mount points that are directories or devices of the node. They are never backed up. */
export const hostMountsIn = (properties: ConfigProperties): ContainerVolume[] =>
  lxcMountKeys
    .flatMap((key) =>
      properties[key] === undefined ? [] : [{ key, value: parseVolume(key, properties[key]) }],
    )
    .filter(({ value }) => volumeKind(value) !== 'volume');

/** Writes the archive. The caller must hold the guest lock. */
export async function archiveContainer(
  services: GuestServices,
  vmid: number,
  output: ArchiveOutput,
  options: ArchiveContainerOptions,
  task: TaskContext,
): Promise<void> {
  const { properties } = loadLocalGuest(services, 'lxc', vmid).config;
  const { included, excluded } = volumesInBackup(properties);
  if (!included.some(({ key }) => key === 'rootfs')) {
    const problem = msg(
      'backup.rootNotVolume',
    )`CT ${vmid}: the root file system is not backed up, because it is not a storage volume. Back up its files on the node`;
    // An empty backup must not take the place of a complete one in the retention.
    if (included.length === 0) throw new RyokanError('unsupported', problem);
    task.warn(problem);
  }
  for (const { key, value } of included)
    task.log(msg('backup.mountIncluded')`including mount point ${key} ('${value.mp ?? '/'}') in backup`);
  for (const { key, value } of [...excluded, ...hostMountsIn(properties)])
    if (value.backup)
      task.warn(
        msg(
          'backup.hostMountSkipped',
        )`${key}: '${value.volume}' is a directory or device of the node and is not backed up. Back up its files on the node, and remove backup=1 from the mount point`,
      );
    else
      task.log(msg('backup.mountExcluded')`excluding mount point ${key} ('${value.mp ?? ''}') from backup`);
  const owner = { services, vmid, ids: idRanges(requireLxcConfig(properties, vmid)) };
  const chosen = stagingPath(services.paths.run);
  task.undo(stagedFileUndo, { path: chosen });
  try {
    await readVolumes(owner, included, options, task, {
      choose: async (root) => {
        await reportExcludedVolumes(owner, root, included, options, task);
        if (!options.choose) return;
        await options.choose(root, chosen);
        await chownToContainerRoot(chosen, owner.ids);
      },
      archive: (tree) => writeTrees(owner, output, options, task, { ...tree, chosen }),
    });
  } finally {
    await rm(chosen, { recursive: true, force: true });
  }
}

async function reportExcludedVolumes(
  { vmid, ids }: VolumeOwner,
  mountPoint: string,
  included: readonly ContainerVolume[],
  { exclude, asTree = false, onVolumeExcluded }: ArchiveContainerOptions,
  task: TaskContext,
): Promise<void> {
  const root = await realpath(mountPoint);
  const tree = new ContainerTree(root, ids);
  const volumes = new Map(included.map(({ key, value: { mp } }) => [key, mp ? tree.folderOnNode(mp) : root]));
  for (const key of await findExcludedVolumes(vmid, { root, volumes }, exclude, asTree)) {
    task.warn(
      msg(
        'backup.volumeAllExcluded',
      )`${key}: all files of this volume are excluded from the backup. Check 'exclude-path' and the .pxarexclude files, or remove backup=1 from the mount point`,
    );
    onVolumeExcluded?.(key);
  }
}

interface TreeSteps {
  /** Runs on the original files while they cannot change. */
  choose(root: string): Promise<void>;
  archive(tree: ReadableTree): Promise<void>;
}

/** The mounted volumes or a temporary copy of their files. */
interface ReadableTree {
  readonly root: string;
  readonly copy?: CopiedTree;
}

/** Provides a consistent state of the volumes, using a snapshot, a copy or a suspended container. */
async function readVolumes(
  owner: VolumeOwner,
  included: readonly ContainerVolume[],
  options: ArchiveContainerOptions,
  task: TaskContext,
  steps: TreeSteps,
): Promise<void> {
  const { services, vmid } = owner;
  const { properties } = loadLocalGuest(services, 'lxc', vmid).config;
  const read = async (how?: MountArgsProvider) => {
    try {
      const root = await mountVolumes(owner, included, task, how);
      await steps.choose(root);
      await steps.archive({ root });
    } finally {
      await unmountAll(services.paths, vmid);
    }
  };
  if (!isRunning(services.paths, vmid)) return read();
  const { hooks } = options;
  if (options.mode === 'snapshot' && (await canSnapshot(services, properties, task))) {
    const disks = included.map(({ key, value }) => ({ key, volid: value.volume }));
    await hooks?.beforePause();
    return withPointInTime(services, vmid, snapshotName, disks, task, async (snapshot) => {
      await hooks?.afterResume();
      await read(async ({ value }, target) => {
        const { format } = await services.storage.info(value.volume);
        const { source } = await services.storage.imageSource(value.volume, snapshot);
        return [...(await mountOf(format, String(source.filename), 'ro')), target];
      });
    });
  }
  const suspended = async (work: () => Promise<void>) => {
    await hooks?.beforePause();
    const workAndAnnounce = () => work().then(() => hooks?.beforeResume());
    try {
      // The container may shut down during the first copy pass.
      await (isRunning(services.paths, vmid) ? whileFrozen(services, vmid, task, workAndAnnounce) : work());
    } finally {
      await hooks?.afterResume();
    }
  };
  if (!options.isShort && (await archiveFromCopy(owner, included, options, task, suspended, steps))) return;
  await suspended(() => read(mountLiveFileSystems(services, vmid)));
}

async function archiveFromCopy(
  owner: VolumeOwner,
  volumes: readonly ContainerVolume[],
  { scratch, limit }: ArchiveContainerOptions,
  task: TaskContext,
  suspended: (work: () => Promise<void>) => Promise<void>,
  steps: TreeSteps,
): Promise<boolean> {
  const { services, vmid } = owner;
  try {
    const root = await mountVolumes(owner, volumes, task, mountLiveFileSystems(services, vmid));
    const copyRequest = { root, place: scratch ?? services.paths.root, rate: limit.rate };
    const copyAndChoose = (lastPass: () => Promise<void>) =>
      suspended(async () => {
        await lastPass();
        await steps.choose(root);
      });
    return await withCopiedTree(owner, copyRequest, task, copyAndChoose, async (copy) => {
      await unmountAll(services.paths, vmid);
      await steps.archive({ root: copy.path, copy });
    });
  } finally {
    await unmountAll(services.paths, vmid);
  }
}

/**
 * Returns false and logs the reason if the volumes cannot be snapshotted. The backup then falls back to
 * `suspend` mode, as in Proxmox VE.
 */
export async function canSnapshot(
  services: GuestServices,
  properties: ConfigProperties,
  task: Pick<TaskContext, 'log'>,
): Promise<boolean> {
  try {
    await assertContainerSupportsSnapshots(services, properties);
    for (const { value } of volumesInBackup(properties).included) {
      if ((await services.storage.info(value.volume)).format !== 'subvol') continue;
      const nested = await nestedSubvolumeWithFiles(await services.storage.path(value.volume));
      if (nested === undefined) continue;
      throw new RyokanError(
        'unsupported',
        msg(
          'backup.nestedSubvolume',
        )`a snapshot would not include the files of the btrfs subvolume '${nested}'`,
      );
    }
    return true;
  } catch (error) {
    task.log(msg('backup.modeFailure')`mode failure - ${textOf(error)}`);
    task.log(msg('backup.triesSuspend')`trying 'suspend' mode instead`);
    return false;
  }
}

async function whileFrozen(
  services: GuestServices,
  vmid: number,
  task: TaskContext,
  work: () => Promise<void>,
): Promise<void> {
  const cgroup = containerCgroup(vmid, services.settings.controlGroup);
  // The container is already suspended, so do not thaw it afterward.
  if (cgroup.frozen()) return work();
  task.undo(thawContainerUndo, { vmid });
  const begin = performance.now();
  try {
    await cgroup.freeze(task.signal);
    await work();
  } finally {
    cgroup.thaw();
  }
  task.log(
    msg(
      'backup.suspendedFor',
    )`the container was suspended for ${Math.round((performance.now() - begin) / 1000)} seconds`,
  );
}

/**
 * Mounts the same file system instances that the running container uses, so that the backup includes data
 * that has not been flushed to disk.
 */
function mountLiveFileSystems(services: GuestServices, vmid: number): MountArgsProvider {
  return async ({ key, value }, target) => {
    const monitor = monitorProcess(services.paths, vmid)?.pid;
    const mounts = monitor === undefined ? [] : await readMounts(monitor);
    const { format } = await services.storage.info(value.volume);
    if (format === 'subvol')
      return [...(await mountOf(format, await services.storage.path(value.volume), 'ro')), target];
    const device = mounts.find(({ point }) => point === stagePath(key))?.source;
    if (device === undefined)
      throw new RyokanError(
        'state',
        msg('backup.notMounted')`'${key}' of the running container is not mounted.`,
      );
    // Mount read-write, as the container does, because the kernel shares this state among all mounts of a
    // file system.
    return ['-o', 'nodev,nosuid,noatime', device, target];
  };
}

async function writeTrees(
  owner: VolumeOwner,
  output: ArchiveOutput,
  { limit, exclude, asTree = false, choose }: ArchiveContainerOptions,
  task: TaskContext,
  { root, copy, chosen }: ReadableTree & { readonly chosen: string },
): Promise<void> {
  const { vmid, ids } = owner;
  const config = await writeConfig(owner, task);
  try {
    const { blocks, bfree, bsize } = await statfs(root);
    const total = copy?.size ?? (blocks - bfree) * bsize;
    const onData = async (bytes: Buffer) => {
      await limit.throttle(bytes.length, task.signal);
      await output.write(bytes);
      task.progress(Math.min(0.99, output.taken / (total || 1)), `CT ${vmid}`);
    };
    const members = await memberOptions(root, { exclude, asTree, isChosen: choose !== undefined });
    const stderrLines: string[] = [];
    const onLine = (line: string) => void (stderrLines.length < 20 && stderrLines.push(line));
    const read = { '/config': config, ...(choose ? { '/chosen': chosen } : {}) };
    const sandbox = { root, ids, folder: '/', read, allAttributes: true };
    await runInRoot(sandbox, '/usr/bin/tar', [...tarOptions, ...members], {
      onData,
      onLine,
      signal: task.signal,
    }).catch((error: unknown) => {
      if (!(error instanceof ExecError) || task.signal.aborted) throw error;
      const reason = stderrLines.find((line) => line.trim() !== '') ?? error.message;
      throw new RyokanError(
        'failed',
        msg('backup.filesUnreadable')`The files of CT ${vmid} could not be read: ${reason.slice(0, 300)}`,
        { cause: error },
      );
    });
    const unread = stderrLines.find(isUnreadAttribute)?.slice(0, 300);
    if (unread)
      task.warn(msg('backup.attributeUnread')`The backup of CT ${vmid} lacks an attribute or ACL: ${unread}`);
  } finally {
    await rm(config, { recursive: true, force: true });
  }
}

/**
 * Returns the tar arguments that select what is archived. tar crosses file system boundaries, because only volumes
 * that belong in the backup are mounted below `root`, and a subvolume of btrfs also counts as a file system.
 */
export async function memberOptions(
  root: string,
  { exclude, asTree, isChosen }: { exclude: readonly string[]; asTree: boolean; isChosen: boolean },
): Promise<string[]> {
  // A pct.fw among the container's own files would be restored as its firewall rules.
  const patterns = [...exclude, ...(await lostAndFoundPatterns(root)), `/${configFolder}/pct.fw`];
  return [
    // The config comes before the patterns, so that `*.conf` or `/etc` does not exclude it.
    ...(asTree ? [] : ['--directory=/config', `./${configFolder}`]),
    '--directory=/rootfs',
    ...(isChosen
      ? ['--no-recursion', '--null', `--files-from=/chosen/${namesFile}`]
      : [...excludeOptions(patterns), '.']),
  ];
}

/**
 * Options for tar. atime and ctime are omitted because a restore cannot set them, and because a deduplicated
 * backup would otherwise store a file again after it had merely been read.
 */
export const tarOptions = [
  ...['--create', '--file=-', '--format=posix', '--sparse', '--numeric-owner', '--sort=name'],
  ...allAttributeOptions,
  '--pax-option=delete=atime,delete=ctime',
  ...['--warning=no-file-ignored', '--warning=no-xattr-write'],
];

const omittedConfigKeys: ReadonlySet<string> = new Set(['lock', 'parent', 'snaptime', 'snapstate']);

/** Returns the config as it is stored in a backup, plus the firewall rules if there are any. */
export function containerDocuments(
  services: GuestServices,
  vmid: number,
): { readonly name: 'pct.conf' | 'pct.fw'; readonly text: string }[] {
  const { properties } = loadLocalGuest(services, 'lxc', vmid).config;
  const kept = Object.entries(properties).filter(
    ([key]) => !omittedConfigKeys.has(key) && !key.startsWith('unused'),
  );
  const text = serializeConfigFile(newConfigFile(Object.fromEntries(kept)), 'lxc');
  const firewall = services.store.get(guestFirewall(vmid))?.text;
  return [
    { name: 'pct.conf', text },
    ...(firewall === undefined ? [] : [{ name: 'pct.fw' as const, text: firewall }]),
  ];
}

/** Writes the config files to a staging directory in the layout of the archive and returns its path. */
async function writeConfig({ services, vmid, ids }: VolumeOwner, task: TaskContext): Promise<string> {
  const folder = stagingPath(services.paths.run);
  task.undo(stagedFileUndo, { path: folder });
  await mkdir(join(folder, configFolder), { recursive: true, mode: 0o755 });
  for (const { name, text } of containerDocuments(services, vmid))
    await writeFile(join(folder, configFolder, name), text, { mode: 0o644 });
  await chownToContainerRoot(folder, ids);
  return folder;
}

/**
 * Makes the container's root user the owner of the directory, so that the user can read it in the sandbox.
 */
async function chownToContainerRoot(folder: string, ids: VolumeOwner['ids']): Promise<void> {
  const { uid, gid } = rootOwner(ids) ?? { uid: 0, gid: 0 };
  const entries = ['', ...(await readdir(folder, { recursive: true }))];
  for (const name of entries.reverse()) {
    await chown(join(folder, name), uid, gid);
    // Fixed timestamps keep these bytes identical across backups, so they are deduplicated.
    await utimes(join(folder, name), 0, 0);
  }
}
