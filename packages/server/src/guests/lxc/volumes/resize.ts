/** Grows a container volume and its file system. Also works while the container is running. */

import { stat } from 'node:fs/promises';
import { digestMismatch, RyokanError, textOf } from '@ryokan/api/errors.ts';
import { lxcVolumeKeys } from '@ryokan/api/schema/lxc-config.ts';
import { msg } from '@ryokan/api/text.ts';
import { run } from '../../../host/process/exec.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { formatSize, parseSize } from '../../core/config/disk-size.ts';
import { guestLock } from '../../core/guest-lock.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { assertGuestUnlocked, readGuest, writeGuest } from '../../core/guest-store.ts';
import { reserveVolumeSize } from '../../core/quota/reserve.ts';
import { assertNoWriteConflict } from '../../core/snapshots/shared-disks.ts';
import { stagePath } from '../host-input.ts';
import { isRunning, monitorProcess } from '../lifecycle/process.ts';
import { fileSystemOf, growMounted, growUnmounted } from './file-system.ts';
import { type ContainerVolume, withVolume } from './task-mount.ts';
import { volumeOwner } from './volume-owner.ts';
import { formatVolume, parseVolume, type VolumeValue, volumeKind } from './volume-value.ts';

export interface ResizeRequest {
  readonly disk: string;
  /** Absolute size such as `10G`, or an increment such as `+2G`. */
  readonly size: string;
  readonly digest?: string | undefined;
}

interface Target {
  readonly value: VolumeValue;
  readonly storage: string;
  /** Current size in bytes. `wanted` is the new size. */
  readonly present: number;
  readonly wanted: number;
}

/**
 * Validates a resize request and returns the volume with its current and new size. Throws if the resize is
 * not possible.
 */
export async function resizeTarget(
  services: GuestServices,
  vmid: number,
  request: ResizeRequest,
): Promise<Target> {
  const { disk, size, digest } = request;
  const guest = readGuest(services.store, 'lxc', services.settings.node, vmid);
  if (digest !== undefined && digest !== guest.digest) throw digestMismatch();
  assertGuestUnlocked(guest.file.properties, 'lxc');
  const text = guest.file.properties[disk];
  if (!(lxcVolumeKeys as readonly string[]).includes(disk) || text === undefined)
    throw new RyokanError('parameter', msg`[lxc.noVolume] CT ${vmid} has no volume '${disk}'`, {
      context: { key: 'disk' },
    });
  const value = parseVolume(disk, text);
  if (volumeKind(value) !== 'volume') {
    throw new RyokanError(
      'parameter',
      msg`[lxc.resizeNotVolume] ${disk} is a directory or device of the node and cannot be resized`,
    );
  }
  const info = await services.storage.info(value.volume);
  const parsedSize = parseSize(size.replace(/^\+/, ''));
  if (parsedSize === undefined)
    throw new RyokanError(
      'parameter',
      msg`[lxc.invalidSize] '${size}' is not a valid size. Examples: 10G, +2G`,
    );
  const wanted = size.startsWith('+') ? info.size + parsedSize : parsedSize;
  if (wanted < info.size) {
    throw new RyokanError(
      'parameter',
      msg`[lxc.shrinkUnsupported] ${disk} has ${formatSize(info.size)}; shrinking is not supported`,
    );
  }
  if (!isRunning(services.paths, vmid))
    await assertNoWriteConflict(services, value.volume, { vmid, type: 'lxc', format: 'raw', isRunning });
  return { value, storage: value.volume.slice(0, value.volume.indexOf(':')), present: info.size, wanted };
}

export async function resizeVolume(
  services: GuestServices,
  vmid: number,
  request: ResizeRequest,
  task: TaskContext,
): Promise<void> {
  await guestLock(services, 'lxc', vmid, task, async () => {
    const { value, present, wanted } = await resizeTarget(services, vmid, request);
    const { store, settings, storage } = services;
    if (wanted > present) await reserveVolumeSize(store, vmid, value.volume, wanted);
    if (wanted > present) await storage.resize(value.volume, wanted);
    const { format } = await storage.info(value.volume);
    const guest = readGuest(store, 'lxc', settings.node, vmid);
    const text = formatVolume(request.disk, { ...value, size: formatSize(wanted) });
    const file = { ...guest.file, properties: { ...guest.file.properties, [request.disk]: text } };
    await writeGuest(store, guest, file, task.user, { recordsFact: true });
    if (format === 'raw') await grow(services, vmid, { key: request.disk, value }, task);
    task.log(msg`[storage.resized] new size of ${request.disk}: ${formatSize(wanted)}`);
  });
}

/**
 * Grows the file system. In a running container, an image file is attached to a loop device, whose capacity must
 * be refreshed first. A block device is mounted directly.
 */
async function grow(
  services: GuestServices,
  vmid: number,
  volume: ContainerVolume,
  task: TaskContext,
): Promise<void> {
  const path = await services.storage.path(volume.value.volume);
  const fileSystem = await fileSystemOf(path);
  // The LXC monitor's namespace has both the host's tools and the container's mounted volumes.
  const monitor = monitorProcess(services.paths, vmid);
  const isFile = (await stat(path)).isFile();
  const device = monitor && (isFile ? await loopDevice(path) : path);
  if (!monitor || !device) {
    if (fileSystem !== 'xfs') return growUnmounted(path, task);
    // XFS can only be grown while mounted.
    const owner = volumeOwner(services, vmid);
    return withVolume(owner, volume, task, (point) => growMounted('xfs', { device: path, point }));
  }
  if (isFile) await run('losetup', ['--set-capacity', device]);
  try {
    await growMounted(fileSystem, { device, point: stagePath(volume.key), pid: monitor.pid });
  } catch (cause) {
    throw new RyokanError(
      'failed',
      msg`[lxc.growFileSystemFailed] the volume was enlarged, but its file system cannot grow while it is in use (${textOf(cause)}): stop the container and set the same size again`,
      { cause, context: { vmid } },
    );
  }
}

async function loopDevice(path: string): Promise<string | undefined> {
  const options = ['--list', '--noheadings', '--output', 'NAME', '--associated', path];
  return (await run('losetup', options)).stdout.trim().split('\n')[0]?.trim() || undefined;
}
