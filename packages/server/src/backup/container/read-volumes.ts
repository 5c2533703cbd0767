/** Provides the files of a container in a consistent state while they are archived. */

import { posix } from 'node:path';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { copiedDisks } from '../../guests/core/snapshots/copy-space.ts';
import { loadLocalGuest } from '../../guests/guest.ts';
import { mountOf } from '../../guests/lxc/copy/fill-volume.ts';
import { withPointInTime } from '../../guests/lxc/copy/point-in-time.ts';
import { isRunning } from '../../guests/lxc/lifecycle/process.ts';
import { assertContainerSupportsSnapshots } from '../../guests/lxc/snapshot/operations.ts';
import {
  type ContainerVolume,
  type MountArgsProvider,
  mountVolumes,
  unmountAll,
} from '../../guests/lxc/volumes/task-mount.ts';
import type { VolumeOwner } from '../../guests/lxc/volumes/volumes.ts';
import { nestedSubvolumeWithFiles } from '../../storage/tools/btrfs.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { nameToLatin1 } from '../../util/file-name.ts';
import type { ArchiveContainerOptions, TreeSteps } from './archive-options.ts';
import { volumesToBackUp } from './backed-up-volumes.ts';
import { rulesFor } from './excludes.ts';
import { CopyFilter } from './suspend/copy-filter.ts';
import { readSuspended } from './suspend/read-suspended.ts';

/** Name of the temporary volume snapshots that the backup reads from. */
const snapshotName = 'vzdump';

/** Provides a consistent state of the volumes, using a snapshot, a copy or a suspended container. */
export async function readVolumes(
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
      await steps.archive(root);
    } finally {
      await unmountAll(services.paths, vmid);
    }
  };
  if (!isRunning(services.paths, vmid)) return read();
  const { hooks } = options;
  if (options.mode === 'snapshot' && (await canSnapshot(services, properties, options, task))) {
    const disks = included.map(({ key, value }) => ({ key, volid: value.volume }));
    await hooks?.beforePause();
    return withPointInTime(services, vmid, snapshotName, disks, task, async (snapshot) => {
      await hooks?.afterResume();
      await read(async ({ value }, target) => {
        const { format } = await services.storage.info(value.volume);
        const { source } = await services.storage.imageSource(value.volume, snapshot);
        return [...(await mountOf(format, String(source.filename), 'frozen')), target];
      });
    });
  }
  await readSuspended(owner, included, options, task, steps);
}

/**
 * Returns false and logs the reason if the volumes cannot be snapshotted. The backup then falls back to
 * `suspend` mode, as in Proxmox VE.
 */
export async function canSnapshot(
  services: GuestServices,
  properties: ConfigProperties,
  options: Pick<ArchiveContainerOptions, 'exclude' | 'asTree' | 'omitted'>,
  task: Pick<TaskContext, 'log'>,
): Promise<boolean> {
  const filter = new CopyFilter(rulesFor(options));
  try {
    for (const { key, value } of volumesToBackUp(properties, options.omitted).included) {
      await assertContainerSupportsSnapshots(services, { [key]: properties[key] ?? '' });
      // A copy of the image includes excluded, unchanged and deleted files, which `suspend` mode does not copy.
      const [copied] = await copiedDisks(services, [{ key, volid: value.volume }]);
      if (copied && !copied.usesReflinks)
        throw new RyokanError(
          'unsupported',
          msg`[backup.snapshotIsCopy] a snapshot of '${key}' would be a copy of the whole volume`,
        );
      if ((await services.storage.info(value.volume)).format !== 'subvol') continue;
      const isExcluded = (path: string) =>
        filter.omits(nameToLatin1(posix.join('/', value.mp ?? '', path).slice(1)), true);
      const nested = await nestedSubvolumeWithFiles(await services.storage.path(value.volume), isExcluded);
      if (nested === undefined) continue;
      throw new RyokanError(
        'unsupported',
        msg`[backup.nestedSubvolume] a snapshot would not include the files of the btrfs subvolume '${nested}'`,
      );
    }
    return true;
  } catch (error) {
    task.log(msg`[backup.modeFailure] mode failure - ${textOf(error)}`);
    task.log(msg`[backup.triesSuspend] trying 'suspend' mode instead`);
    return false;
  }
}
