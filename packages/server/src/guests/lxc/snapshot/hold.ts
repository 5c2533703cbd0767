/**
 * A container held for a moment, so that all its volumes can be copied as they are at one time: its processes by the
 * kernel's freezer, then its file systems on images, which are clean meanwhile. Trees that are folders of the storage's
 * own file system need nothing: a snapshot there writes out by itself what is in memory.
 */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readMounts } from '../../../host/mount-table.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { readGuest } from '../../core/guest-store.ts';
import { type ContainerCgroup, containerCgroup } from '../cgroup.ts';
import { stage } from '../host-input.ts';
import { lxcKind } from '../kind.ts';
import { monitorProcess } from '../lifecycle/process.ts';
import { Holder } from './holder.ts';

/**
 * Lets a container go on, and its file systems: `{ vmid, processes }`, 0 for one whose processes stood still before.
 */
export const releaseUndo = 'lxc.release';

/** Runs `work` while the container is held; it goes on whatever happens. One that does not run needs no holding. */
export async function whileHeld(
  services: GuestServices,
  vmid: number,
  task: TaskContext,
  work: () => Promise<void>,
): Promise<void> {
  const cgroup = containerCgroup(vmid, services.settings.controlGroup);
  // Somebody may have suspended it, and it stays so.
  const processes = !cgroup.frozen();
  const holder = await startHolder(services, vmid, processes);
  if (!holder) return work();
  task.undo(releaseUndo, { vmid, processes: processes ? 1 : 0 });
  const begin = performance.now();
  let end: Awaited<ReturnType<Holder['end']>> = 'killed';
  try {
    if (processes) await holdProcesses(cgroup, task);
    await holder.hold(task.signal);
    await work();
  } finally {
    end = await holder.end();
    if (end === 'killed') await release(services, vmid, processes);
  }
  if (end !== 'in time') {
    throw new RyokanError(
      'failed',
      end === 'late'
        ? msg(
            'lxc.freezeTooShort',
          )`The volumes of CT ${vmid} are not consistent with each other: the storage took too long, and the container was resumed before all volumes were copied. Try again when the storage is less busy.`
        : msg(
            'lxc.freezeLost',
          )`The volumes of CT ${vmid} may not be consistent with each other: the process that kept the container frozen was killed. Try again.`,
    );
  }
  task.log(msg('lxc.frozenFor')`the container was frozen for ${Math.round(performance.now() - begin)} ms`);
}

async function holdProcesses(cgroup: ContainerCgroup, task: TaskContext): Promise<void> {
  try {
    await cgroup.freeze(task.signal);
  } catch (error) {
    task.signal.throwIfAborted();
    task.warn(
      msg(
        'lxc.notFrozen',
      )`failed to freeze the container (${textOf(error)}); its volumes may not be consistent with each other`,
    );
  }
}

/** Undo, for the case that the holder was killed with its worker. No error when nothing is held or it has ended. */
export async function release(services: GuestServices, vmid: number, processes: boolean): Promise<void> {
  await (await startHolder(services, vmid, processes))?.end();
}

/** Undefined when the container does not run. */
async function startHolder(
  services: GuestServices,
  vmid: number,
  processes: boolean,
): Promise<Holder | undefined> {
  const pid = monitorProcess(services.paths, vmid)?.pid;
  if (pid === undefined) return undefined;
  const { freezer } = containerCgroup(vmid, services.settings.controlGroup);
  const paths = await imageMounts(services, vmid, pid);
  return Holder.start({ pid, paths, freezer: processes ? freezer : undefined });
}

/**
 * Paths of the container's volumes that are images, where LXC's monitor has them mounted: the container's own view is
 * made by root in it. Of folders the file system is the storage's, which must not be held.
 */
async function imageMounts(services: GuestServices, vmid: number, monitor: number): Promise<string[]> {
  // It may have ended.
  const mounted = (await readMounts(monitor).catch(() => [])).map(({ point }) => point);
  const { file } = readGuest(services.store, 'lxc', services.settings.node, vmid);
  const paths: string[] = [];
  for (const { key, volid } of lxcKind.disksOf(file.properties)) {
    const path = `${stage}/${key === 'rootfs' ? 'root' : key}`;
    if (mounted.includes(path) && (await services.storage.info(volid)).format === 'raw') paths.push(path);
  }
  return paths;
}
