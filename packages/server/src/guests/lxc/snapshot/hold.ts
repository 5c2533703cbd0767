/**
 * Briefly freezes a container so that all of its volumes can be snapshotted at the same point in time. The
 * cgroup freezer stops the processes first. The image-backed file systems are then frozen, which leaves them
 * clean. Subvolumes need no freezing, because the storage's file system flushes dirty data when it takes a
 * snapshot.
 */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readMounts } from '../../../host/mount-table.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { readGuest } from '../../core/guest-store.ts';
import { attachedVolumesIn } from '../../core/owned-volumes.ts';
import { type ContainerCgroup, containerCgroup } from '../cgroup.ts';
import { containerConfigRules } from '../config-rules.ts';
import { stagingDir } from '../host-input.ts';
import { monitorProcess } from '../lifecycle/process.ts';
import { FreezeHolder } from './holder.ts';

/**
 * Undo that thaws a container's file systems and processes, with arguments `{ vmid, processes, keys }`. `processes`
 * is 0 if the container was already suspended and must stay so. `keys` is optional and separated by spaces.
 */
export const thawAfterSnapshotUndo = 'lxc.release';

interface FreezeOptions {
  /** Config keys of the volumes to freeze. Defaults to all. The storages of the others are not accessed. */
  readonly keys?: readonly string[] | undefined;
  /** Extends the time limit for work that takes longer than a snapshot. */
  readonly extraSeconds?: number;
}

/**
 * Runs `work` while the container is frozen, and always thaws it afterward. A stopped container is not
 * frozen.
 */
export async function withContainerFrozen(
  services: GuestServices,
  vmid: number,
  task: TaskContext,
  work: () => Promise<void>,
  options: FreezeOptions = {},
): Promise<void> {
  const { keys } = options;
  const cgroup = containerCgroup(vmid, services.settings.controlGroup);
  // If the user has suspended the container, leave it suspended.
  const processes = !cgroup.frozen();
  const holder = await startHolder(services, vmid, processes, options);
  if (!holder) return work();
  task.undo(thawAfterSnapshotUndo, {
    vmid,
    processes: processes ? 1 : 0,
    ...(keys ? { keys: keys.join(' ') } : {}),
  });
  const begin = performance.now();
  let end: Awaited<ReturnType<FreezeHolder['end']>> = 'killed';
  try {
    if (processes) await freezeProcesses(cgroup, task);
    await holder.hold(task.signal);
    await work();
  } finally {
    end = await holder.end();
    if (end === 'killed') await thawAfterSnapshot(services, vmid, processes, keys);
  }
  if (end !== 'in time') {
    throw new RyokanError(
      'failed',
      end === 'late'
        ? msg`[lxc.freezeTooShort] the volumes of CT ${vmid} are not consistent with each other: the storage took too long, and the container was resumed before all volumes were copied. Try again when the storage is less busy`
        : msg`[lxc.freezeLost] the volumes of CT ${vmid} may not be consistent with each other: the process that kept the container frozen was killed. Try again`,
    );
  }
  task.log(msg`[lxc.frozenFor] the container was frozen for ${Math.round(performance.now() - begin)} ms`);
}

async function freezeProcesses(cgroup: ContainerCgroup, task: TaskContext): Promise<void> {
  try {
    await cgroup.freeze(task.signal);
  } catch (error) {
    task.signal.throwIfAborted();
    task.warn(
      msg`[lxc.notFrozen] failed to freeze the container (${textOf(error)}); its volumes may not be consistent with each other`,
    );
  }
}

/**
 * Thaws a container that was left frozen because both the worker and its helper process (holder.ts) were
 * killed. Does nothing if the container is not frozen or has exited.
 */
export async function thawAfterSnapshot(
  services: GuestServices,
  vmid: number,
  processes: boolean,
  keys?: readonly string[],
): Promise<void> {
  await (await startHolder(services, vmid, processes, { keys }))?.end();
}

/**
 * Starts the helper process that freezes and thaws the file systems (holder.ts). Returns undefined if the
 * container is not running.
 */
async function startHolder(
  services: GuestServices,
  vmid: number,
  processes: boolean,
  { keys, extraSeconds = 0 }: FreezeOptions,
): Promise<FreezeHolder | undefined> {
  const pid = monitorProcess(services.paths, vmid)?.pid;
  if (pid === undefined) return undefined;
  const { freezer } = containerCgroup(vmid, services.settings.controlGroup);
  const paths = await imageMounts(services, vmid, pid, keys);
  return FreezeHolder.start({ pid, paths, freezer: processes ? freezer : undefined }, extraSeconds);
}

/**
 * Returns the mount points of the container's image-backed volumes. They are looked up in the LXC monitor's
 * namespace, because the container's root user controls the mounts inside the container. Subvolumes are
 * excluded, because freezing a subvolume would freeze the storage's entire file system.
 */
async function imageMounts(
  services: GuestServices,
  vmid: number,
  monitor: number,
  keys: FreezeOptions['keys'],
): Promise<string[]> {
  // The monitor may have exited.
  const mounted = (await readMounts(monitor).catch(() => [])).map(({ point }) => point);
  const { file } = readGuest(services.store, 'lxc', services.settings.node, vmid);
  const paths: string[] = [];
  for (const { key, volid } of attachedVolumesIn(file.properties, containerConfigRules)) {
    if (keys && !keys.includes(key)) continue;
    const path = `${stagingDir}/${key === 'rootfs' ? 'root' : key}`;
    if (mounted.includes(path) && (await services.storage.info(volid)).format === 'raw') paths.push(path);
  }
  return paths;
}
