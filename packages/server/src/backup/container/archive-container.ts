/**
 * Backs up a container as a tar archive that contains the config as `./etc/vzdump/pct.conf`, followed by the
 * container's files.
 */

import { readFile, realpath, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { loadLocalGuest } from '../../guests/guest.ts';
import { requireLxcConfig } from '../../guests/lxc/config.ts';
import { idRanges } from '../../guests/lxc/ids.ts';
import { ContainerTree } from '../../guests/lxc/setup/tree.ts';
import type { ContainerVolume } from '../../guests/lxc/volumes/task-mount.ts';
import type { VolumeOwner } from '../../guests/lxc/volumes/volumes.ts';
import { stagingPath } from '../../storage/sources/uploads/staging.ts';
import { stagedFileUndo } from '../../storage/sources/uploads/undos.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { RateLimit } from '../../util/rate-limit.ts';
import type { ArchiveContainerOptions, ArchiveOutput } from './archive-options.ts';
import { chownToContainerRoot } from './archived-config.ts';
import { hiddenVolumes, hostMountsIn, volumesToBackUp } from './backed-up-volumes.ts';
import { namesFile } from './changes/last-archive.ts';
import { findExcludedVolumes } from './excluded-volumes.ts';
import { readVolumes } from './read-volumes.ts';
import { writeTrees } from './write-tar.ts';

/** Writes the archive. The caller must hold the guest lock. */
export async function archiveContainer(
  services: GuestServices,
  vmid: number,
  output: ArchiveOutput,
  options: ArchiveContainerOptions,
  task: TaskContext,
): Promise<void> {
  const { properties } = loadLocalGuest(services, 'lxc', vmid).config;
  const { included, excluded } = volumesToBackUp(properties, options.omitted);
  if (!included.some(({ key }) => key === 'rootfs')) {
    const problem = msg`[backup.rootNotVolume] CT ${vmid}: the root file system is not backed up, because it is not a storage volume. Back up its files on the node`;
    // An empty backup must not take the place of a complete one in the retention.
    if (included.length === 0) throw new RyokanError('unsupported', problem);
    task.warn(problem);
  }
  for (const { key, value } of included)
    task.log(msg`[backup.mountIncluded] including mount point ${key} ('${value.mp ?? '/'}') in backup`);
  for (const { key, value } of [...excluded, ...hostMountsIn(properties)])
    if (value.backup)
      task.warn(
        msg`[backup.hostMountSkipped] ${key}: '${value.volume}' is a directory or device of the node and is not backed up. Back up its files on the node, and remove backup=1 from the mount point`,
      );
    else task.log(msg`[backup.mountExcluded] excluding mount point ${key} ('${value.mp ?? ''}') from backup`);
  const owner = { services, vmid, ids: idRanges(requireLxcConfig(properties, vmid)) };
  const chosen = stagingPath(services.paths.run);
  task.undo(stagedFileUndo, { path: chosen });
  try {
    await readVolumes(owner, included, options, task, {
      choose: async (root, isSuspended = false) => {
        await reportExcludedVolumes(owner, root, included, options, task);
        if (!options.choose) return;
        await options.choose(root, chosen, isSuspended);
        await chownToContainerRoot(chosen, owner.ids);
      },
      async chosenPaths() {
        if (!options.choose) return undefined;
        const names = (await readFile(join(chosen, namesFile), 'latin1')).split('\0').slice(0, -1);
        return new Set(names.map((name) => name.slice('./'.length)));
      },
      async archive(root) {
        await options.confirmChoice?.();
        await writeTrees(owner, output, options, task, { root, chosen });
      },
      spool: (root, spool, listed) =>
        writeTrees(owner, spool, { ...options, limit: new RateLimit(undefined) }, task, {
          root,
          chosen,
          listed,
        }),
      output,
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
  for (const [key, top] of hiddenVolumes(volumes)) {
    task.warn(
      msg`[backup.volumeHidden] ${key}: this volume is not backed up, because ${top} is mounted at the same path or a parent path and hides its files. Give one of them another path`,
    );
    volumes.delete(key);
    onVolumeExcluded?.(key);
  }
  for (const key of await findExcludedVolumes(vmid, { root, volumes }, exclude, asTree)) {
    task.warn(
      msg`[backup.volumeAllExcluded] ${key}: all files of this volume are excluded from the backup. Check 'exclude-path' and the .pxarexclude files, or set backup=0 on the mount point`,
    );
    onVolumeExcluded?.(key);
  }
}
