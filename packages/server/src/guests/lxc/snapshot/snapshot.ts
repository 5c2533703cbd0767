/**
 * Takes a container snapshot that captures all volumes at the same point in time. Where a snapshot is a copy, the
 * image is copied while the container runs, and only the latest writes are copied while it is frozen. See
 * docs/decisions/0033-snapshot-copies.md.
 */

import { rm } from 'node:fs/promises';
import { msg } from '@ryokan/api/text.ts';
import { run } from '../../../host/process/exec.ts';
import { stagedFileUndo } from '../../../storage/sources/uploads/undos.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { withTimeLimit } from '../../../util/timeout.ts';
import type { GuestDisk, PendingSnapshot, SnapshotRequest } from '../../core/driver.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import {
  assertSpaceForSnapshot,
  bytesToCopy,
  type CopiedDisk,
  copiedDisks,
} from '../../core/snapshots/copy-space.ts';
import { driverOf } from '../../core/snapshots/operations.ts';
import { stagePath } from '../host-input.ts';
import { isRunning, monitorProcess } from '../lifecycle/process.ts';
import { loopDevicesOf, waitForImageUnmount } from '../volumes/foreign-use.ts';
import { withContainerFrozen } from './hold.ts';
import { ImageDraft } from './image-draft.ts';
import { fullCopySeconds, pauseTooLongError, shortPauseSeconds, slowCopyBytesPerSecond } from './pause.ts';
import { WriteTracker } from './write-tracker.ts';

export async function takeContainerSnapshot(
  services: GuestServices,
  vmid: number,
  { name, isUnattended }: SnapshotRequest,
  { disks, enter }: PendingSnapshot,
  task: TaskContext,
): Promise<void> {
  await enter({});
  await snapshotVolumes(services, vmid, { name, disks, isUnattended }, task);
}

export interface VolumeSnapshots extends Pick<SnapshotRequest, 'name' | 'isUnattended'> {
  readonly disks: readonly GuestDisk[];
  /** Captures further subvolumes at the same point in time. */
  readonly whileFrozen?: (() => Promise<void>) | undefined;
}

type Copy = CopiedDisk & { readonly draft: ImageDraft };

/** Unattended work gives up its copies after this time in the freeze. */
const maxUnattendedPauseSeconds = 5;

/** Snapshots the volumes of a running or stopped container. After a failure, some of them may have the snapshot. */
export async function snapshotVolumes(
  services: GuestServices,
  vmid: number,
  request: VolumeSnapshots,
  task: TaskContext,
): Promise<void> {
  const copied = await copiedDisks(services, request.disks);
  await assertSpaceForSnapshot(services, copied);
  const copies: Copy[] = [];
  for (const disk of copied) {
    const draft = new ImageDraft(await services.storage.path(disk.volid));
    task.undo(stagedFileUndo, { path: draft.path });
    copies.push({ ...disk, draft });
  }
  const tracked = isRunning(services.paths, vmid) ? copies.filter(({ usesReflinks }) => !usesReflinks) : [];
  const devices = tracked.flatMap(({ draft }) => loopDevicesOf(draft.image));
  const tracker =
    devices.length > 0 ? await WriteTracker.start(devices, services.paths.lxcRun, task) : undefined;
  try {
    const seconds = tracker
      ? await copyAhead(services, vmid, tracked, tracker, task)
      : fullCopySeconds(tracked);
    if (seconds > shortPauseSeconds) {
      if (request.isUnattended) throw pauseTooLongError(vmid, seconds);
      task.log(
        msg`[lxc.pauseAhead] CT ${vmid} is now paused for about ${seconds} seconds, while its volumes are copied`,
      );
    }
    await capture(services, vmid, request, { copies, tracker }, task);
    for (const { volid, draft } of copies) {
      await draft.sync();
      const { driver, name } = await driverOf(services, volid);
      await driver.snapshotCreate(name, request.name, draft.path);
    }
  } finally {
    await tracker?.stop();
    for (const { draft } of copies) await rm(draft.path, { force: true });
  }
}

const maxRounds = 8;
const settledMs = 200;

/**
 * Copies the images, and then their changes until a round is short or no longer gets shorter. Returns the duration of
 * the last round in seconds, which predicts the pause.
 */
async function copyAhead(
  services: GuestServices,
  vmid: number,
  copies: readonly Copy[],
  tracker: WriteTracker,
  task: TaskContext,
): Promise<number> {
  let previousMs = Infinity;
  for (let round = 1; ; round++) {
    const begin = performance.now();
    let copiedAll = false;
    for (const { key, draft } of copies) {
      await flushVolume(services, vmid, key, task.signal);
      if ((await draft.update(tracker, task.signal, progressOf(key, task))) === 'changes') continue;
      copiedAll = true;
      await draft.sync();
    }
    const ms = performance.now() - begin;
    if (round === maxRounds || (!copiedAll && (ms < settledMs || ms > previousMs)))
      return Math.ceil(ms / 1000);
    previousMs = copiedAll ? Infinity : ms;
  }
}

/** Writes the container's cached data to the image, which the freeze would otherwise have to wait for. */
async function flushVolume(services: GuestServices, vmid: number, key: string, signal: AbortSignal) {
  const pid = monitorProcess(services.paths, vmid)?.pid;
  // The container may stop at any time.
  const options = { signal, okCodes: [0, 1] };
  if (pid !== undefined) await run('sync', ['--file-system', `/proc/${pid}/root${stagePath(key)}`], options);
}

const progressOf = (key: string, task: TaskContext) => (fraction: number) =>
  task.progress(fraction, msg`[storage.copying] copying ${key}`);

/** Freezes the container, completes the drafts and takes the other snapshots. Throws if the freeze ended early. */
async function capture(
  services: GuestServices,
  vmid: number,
  { name, disks, isUnattended, whileFrozen }: VolumeSnapshots,
  { copies, tracker }: { readonly copies: readonly Copy[]; readonly tracker: WriteTracker | undefined },
  task: TaskContext,
): Promise<void> {
  const completeDrafts = async () => {
    const isFrozen = isRunning(services.paths, vmid);
    const isLimited = isFrozen && isUnattended;
    const signal = isLimited ? withTimeLimit(task.signal, maxUnattendedPauseSeconds * 1000) : task.signal;
    for (const { key, draft } of copies) {
      // The kernel still writes to the image shortly after the container has stopped.
      if (!isFrozen) await waitForImageUnmount(draft.image);
      await draft.update(tracker, signal, progressOf(key, task)).catch((error: unknown) => {
        throw signal.aborted && !task.signal.aborted
          ? pauseTooLongError(vmid, maxUnattendedPauseSeconds)
          : error;
      });
    }
  };
  const work = async () => {
    await completeDrafts();
    for (const { volid } of disks.filter(({ key }) => !copies.some((copy) => copy.key === key))) {
      const { driver, name: volume } = await driverOf(services, volid);
      await driver.snapshotCreate(volume, name);
    }
    await whileFrozen?.();
  };
  await withContainerFrozen(services, vmid, task, work, {
    keys: disks.map(({ key }) => key),
    extraSeconds: isUnattended ? 0 : Math.floor(bytesToCopy(copies) / slowCopyBytesPerSecond),
  });
}
