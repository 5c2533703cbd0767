/** Maintenance of a container's file systems: trimming, checking and mounting on the host. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { type MountedSpace, mountedSpace } from '../../host/mounted-space.ts';
import { run } from '../../host/process/exec.ts';
import { linkMountedRoot, unlinkMountedRoot } from '../../host/standard-paths.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { parseSize } from '../core/config/disk-size.ts';
import { guestLock } from '../core/guest-lock.ts';
import type { GuestServices } from '../core/guest-services.ts';
import {
  assertGuestUnlocked,
  readGuest,
  type StoredGuest,
  withoutConfigLock,
  writeGuest,
} from '../core/guest-store.ts';
import { assertNoWriteConflict } from '../core/snapshots/shared-disks.ts';
import { stagePath } from './host-input.ts';
import { isRunning, monitorProcess } from './lifecycle/process.ts';
import { lxcRunPaths } from './run-paths.ts';
import { checkFileSystem } from './volumes/file-system.ts';
import {
  type ContainerVolume,
  containerVolumes,
  mountVolumes,
  unmountAll,
  withVolume,
} from './volumes/task-mount.ts';
import { volumeOwner } from './volumes/volume-owner.ts';

/** Value of the `lock` key while a user has the volumes mounted on the host. */
const mountedLock = 'mounted';

const read = ({ store, settings }: GuestServices, vmid: number): StoredGuest =>
  readGuest(store, 'lxc', settings.node, vmid);

/** Runs fstrim on the raw volumes. Also works while the container is running. */
export async function trimVolumes(
  services: GuestServices,
  vmid: number,
  options: { readonly rootOnly: boolean },
  task: TaskContext,
): Promise<void> {
  await guestLock(services, 'lxc', vmid, task, async () => {
    const { properties } = read(services, vmid).file;
    assertGuestUnlocked(properties, 'lxc');
    for (const volume of containerVolumes(properties)) {
      if (options.rootOnly && volume.key !== 'rootfs') continue;
      const { format } = await services.storage.info(volume.value.volume);
      if (format === 'subvol')
        task.log(msg`[lxc.trimNotNeeded] ${volume.key}: subvolumes do not need to be trimmed`);
      else if (volume.value.ro)
        task.log(msg`[lxc.trimReadOnly] ${volume.key}: skipped because it is read-only`);
      else await trimVolume(services, vmid, volume, task);
    }
  });
}

async function trimVolume(
  services: GuestServices,
  vmid: number,
  volume: ContainerVolume,
  task: TaskContext,
): Promise<void> {
  const monitor = monitorProcess(services.paths, vmid);
  try {
    const { stdout } = monitor
      ? await run('nsenter', [
          ...['--target', String(monitor.pid), '--mount'],
          ...['fstrim', '--verbose', stagePath(volume.key)],
        ])
      : await withVolume(volumeOwner(services, vmid), volume, task, (path) =>
          run('fstrim', ['--verbose', path]),
        );
    task.log(msg`[lxc.trimmed] ${volume.key}: ${stdout.trim().replace(/^.*?: /, '')}`);
  } catch (error) {
    // Continue with the other volumes.
    task.warn(msg`[lxc.trimFailed] ${volume.key}: failed to trim: ${textOf(error)}`);
  }
}

/** Returns the volume to check. Throws unless it is a raw volume of a stopped, unlocked container. */
export async function checkTarget(
  services: GuestServices,
  vmid: number,
  key: string,
): Promise<ContainerVolume> {
  const { properties } = read(services, vmid).file;
  assertGuestUnlocked(properties, 'lxc');
  assertStopped(
    services,
    vmid,
    msg`[lxc.checkRunning] CT ${vmid} is running. Stop it before you check its file systems`,
  );
  const volume = containerVolumes(properties).find((candidate) => candidate.key === key);
  if (!volume) {
    throw new RyokanError('parameter', msg`[lxc.noVolume] CT ${vmid} has no volume '${key}'`, {
      context: { key: 'device' },
    });
  }
  await assertNoWriteConflict(services, volume.value.volume, { vmid, type: 'lxc', format: 'raw', isRunning });
  const { format } = await services.storage.info(volume.value.volume);
  if (format === 'raw') return volume;
  throw new RyokanError(
    'unsupported',
    msg`[lxc.checkSubvolume] ${key} is a subvolume and cannot be checked by itself. Check the file system of its storage with 'btrfs scrub'`,
  );
}

export async function checkVolume(
  services: GuestServices,
  vmid: number,
  { key, force }: { readonly key: string; readonly force: boolean },
  task: TaskContext,
): Promise<void> {
  await guestLock(services, 'lxc', vmid, task, async () => {
    const { value } = await checkTarget(services, vmid, key);
    await checkFileSystem(await services.storage.path(value.volume), force, task);
  });
}

/** Mounts all volumes on the host, logs the path, and locks the container until they are unmounted. */
export async function mountContainer(
  services: GuestServices,
  vmid: number,
  task: TaskContext,
): Promise<void> {
  await guestLock(services, 'lxc', vmid, task, async () => {
    const guest = read(services, vmid);
    assertContainerMountable(services, vmid);
    const volumes = containerVolumes(guest.file.properties);
    const root = await mountVolumes(volumeOwner(services, vmid), volumes, task);
    const { file } = guest;
    const properties = { ...file.properties, lock: mountedLock };
    await writeGuest(services.store, guest, { ...file, properties }, task.user);
    task.keep();
    try {
      linkMountedRoot(services.paths, vmid, root);
    } catch (error) {
      task.warn(textOf(error));
    }
    task.log(msg`[lxc.mounted] mounted CT ${vmid} in '${root}'`);
  });
}

export function assertContainerMountable(services: GuestServices, vmid: number): void {
  assertGuestUnlocked(read(services, vmid).file.properties, 'lxc');
  assertStopped(
    services,
    vmid,
    msg`[lxc.mountRunning] CT ${vmid} is running. Stop it before you mount its volumes`,
  );
}

/** Reverses `mountContainer`. Succeeds if the container is not mounted. */
export async function unmountContainer(
  services: GuestServices,
  vmid: number,
  task: TaskContext,
): Promise<void> {
  await guestLock(services, 'lxc', vmid, task, async () => {
    const guest = read(services, vmid);
    const isMounted = guest.file.properties.lock === mountedLock;
    if (!isMounted) assertGuestUnlocked(guest.file.properties, 'lxc');
    await unmountOnHost(services, vmid);
    if (isMounted) await writeGuest(services.store, guest, withoutConfigLock(guest.file), task.user);
  });
}

/**
 * Removes the config lock that an interrupted operation left behind. Also unmounts any volumes that the
 * operation left mounted, because a start would otherwise mount them a second time. Rejects with 'locked' if
 * a task is still working on the container, because the lock belongs to that task.
 */
export async function unlockContainer(services: GuestServices, vmid: number, author: string): Promise<void> {
  const work = async () => {
    const guest = read(services, vmid);
    await unmountOnHost(services, vmid);
    if (guest.file.properties.lock !== undefined)
      await writeGuest(services.store, guest, withoutConfigLock(guest.file), author);
  };
  await guestLock(services, 'lxc', vmid, { lockTimeoutMs: 0 }, work);
}

async function unmountOnHost({ paths }: GuestServices, vmid: number): Promise<void> {
  await unmountAll(paths, vmid);
  unlinkMountedRoot(paths, vmid, lxcRunPaths(paths, vmid).mount);
}

function assertStopped({ paths }: GuestServices, vmid: number, message: Text): void {
  if (!isRunning(paths, vmid)) return;
  throw new RyokanError('state', message);
}

export interface VolumeSpace extends Partial<Pick<MountedSpace, 'used' | 'available'>> {
  readonly key: string;
  readonly volume: string;
  readonly size: number;
  readonly mp: string;
}

/** Returns the size and usage of each volume. For a stopped container, only the sizes are known. */
export function volumeSpaces(services: GuestServices, vmid: number): VolumeSpace[] {
  const monitor = monitorProcess(services.paths, vmid);
  return containerVolumes(read(services, vmid).file.properties).map(({ key, value }) => {
    const space = monitor && mountedSpace(monitor.pid, stagePath(key));
    return {
      key,
      volume: value.volume,
      mp: value.mp ?? '/',
      size: space?.total ?? parseSize(value.size ?? '') ?? 0,
      ...(space ? { used: space.used, available: space.available } : {}),
    };
  });
}
