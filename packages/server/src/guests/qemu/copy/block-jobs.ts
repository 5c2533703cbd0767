/**
 * Starts, monitors and ends the block jobs that mirror the disks of a running VM. Jobs are created with
 * `auto-dismiss` off so that their error can still be read after they end. See "Block devices" and
 * "Background jobs" in the QMP reference.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { type MustWait, pauseWriterWhile } from '../../../host/process/pause-when-full.ts';
import type { StorageManager } from '../../../storage/core/manager.ts';
import { preallocates } from '../../../storage/core/volumes.ts';
import { imageNode, type NodeNames, removeNodes, rootNode, runningDiskSize } from '../qmp/block-graph.ts';
import { type JsonObject, nextEvent, type QmpClient } from '../qmp/client.ts';

/** A mirror in progress, with its job ID and the names of its target nodes from top to bottom. */
export interface Mirror {
  readonly job: string;
  readonly nodes: readonly string[];
}

interface Job {
  readonly id: string;
  /** QEMU job status, such as created, running, ready, waiting, pending, aborting or concluded. */
  readonly status: string;
  readonly 'current-progress': number;
  readonly 'total-progress': number;
  readonly error?: string;
}

/** Maximum interval between job status queries. QEMU emits no events for job progress. */
const pollIntervalMs = 400;

/**
 * QMP timeout in ms for job commands. QEMU flushes on job state transitions and does not respond until the
 * flush completes, which can take a long time on slow storage.
 */
const jobCommandOptions = { timeout: 600_000 };

/**
 * Derives the job ID from the target's node names, so that the undo step can be registered before the job or
 * the nodes exist.
 */
export function mirrorOf({ format, file }: Omit<NodeNames, 'root'>): Mirror {
  return { job: `mirror-${format}`, nodes: [format, file] };
}

/**
 * Like `mirrorOf`, but for a target that will replace the disk. Such a target needs its own throttle filter,
 * because the device is attached to the filter.
 */
export function movingMirrorOf(names: NodeNames): Mirror {
  return { job: `mirror-${names.format}`, nodes: [names.root, names.format, names.file] };
}

export interface MirrorOptions {
  /** Rate limit in bytes per second. */
  readonly speed?: number | undefined;
  /** With `none`, only the guest's writes from now on are copied. */
  readonly sync?: 'full' | 'none';
  /** Smallest number of bytes that is copied for a write. */
  readonly granularity?: number;
  /** Whether the target already reads as zeros. See `readsAsZeros`. */
  readonly isZeroed?: boolean;
}

/** Opens the target in QEMU and starts copying the disk `key` to it. */
export async function startMirror(
  qmp: QmpClient,
  key: string,
  target: JsonObject,
  { job, nodes }: Mirror,
  { speed, sync = 'full', granularity, isZeroed }: MirrorOptions,
): Promise<void> {
  // A full mirror first zeroes its whole target, which takes minutes for a large qcow2 image. The mode `top` omits
  // that step, and copies the same data if the source has no backing image (`qmp_blockdev_mirror` in QEMU).
  const skipsZeroing = sync === 'full' && isZeroed && !(await imageNode(qmp, key)).backing;
  const findsHoles = target.discard === 'unmap' && (await isMappedFromCeph(qmp, key));
  await qmp.execute('blockdev-add', findsHoles ? { ...target, 'detect-zeroes': 'unmap' } : target);
  await qmp.execute('blockdev-mirror', {
    'job-id': job,
    // QEMU can only mirror a root node, so the source is the throttle filter.
    device: await rootNode(qmp, key),
    target: nodes[0],
    sync: skipsZeroing ? 'top' : sync,
    granularity,
    'auto-dismiss': false,
    speed,
  });
}

/** Ceph's kernel client reports no holes, so a copy would fill its target with zeros. */
async function isMappedFromCeph(qmp: QmpClient, key: string): Promise<boolean> {
  const { file } = await imageNode(qmp, key);
  const nodes = await qmp.execute<{ 'node-name': string; file: string }[]>('query-named-block-nodes', {
    flat: true,
  });
  return nodes.some((node) => node['node-name'] === file?.name && node.file.startsWith('/dev/rbd'));
}

/**
 * Enables discard on a mirror target, regardless of the disk's options, so that holes in the source are
 * preserved. The filter above the image still controls the guest's own discards. A preallocated target is left as it is,
 * because the holes would release its space.
 */
export function sparseTarget(storages: StorageManager, volid: string, image: JsonObject): JsonObject {
  if (preallocates(storages.config(parseVolumeId(volid).storage))) return image;
  return { ...image, discard: 'unmap', file: { ...(image.file as JsonObject), discard: 'unmap' } };
}

/**
 * Limits a raw mirror target of `targetSize` bytes to the size of the disk `key`. Storages such as LVM and ZFS round
 * sizes up, and QEMU mirrors only between images of the same size.
 */
export async function limitedToSource(
  qmp: QmpClient,
  key: string,
  image: JsonObject,
  targetSize: number,
): Promise<JsonObject> {
  const size = await runningDiskSize(qmp, key);
  return image.driver === 'raw' && targetSize > size ? { ...image, size } : image;
}

export interface WatchOptions {
  readonly signal?: AbortSignal;
  /** Called with the combined progress of all jobs, from 0 to 1. */
  readonly onProgress?: (fraction: number) => void;
  readonly onPoll?: () => Promise<void>;
  /** Pauses the jobs while a target storage is low on space. */
  readonly mustWait?: MustWait;
}

/**
 * Waits until every job has reached one of `statuses`. Rejects with the job's error if a job fails, or with
 * the abort reason if the signal is aborted.
 */
export async function waitForBlockJobs(
  qmp: QmpClient,
  mirrors: readonly Mirror[],
  statuses: readonly string[],
  { mustWait, ...options }: WatchOptions = {},
): Promise<void> {
  const setPaused = (paused: boolean) => {
    // Ignore errors, because a job that has just ended cannot be paused.
    for (const { job } of mirrors)
      void qmp.execute(paused ? 'job-pause' : 'job-resume', { id: job }).catch(() => {});
  };
  const end = mustWait && pauseWriterWhile(mustWait, setPaused);
  try {
    await pollJobs(qmp, mirrors, statuses, options);
  } finally {
    end?.();
  }
}

async function pollJobs(
  qmp: QmpClient,
  mirrors: readonly Mirror[],
  statuses: readonly string[],
  { signal, onProgress, onPoll }: Omit<WatchOptions, 'mustWait'>,
): Promise<void> {
  for (;;) {
    signal?.throwIfAborted();
    const changed = nextChange(qmp, statuses, signal);
    const jobs = await Promise.all(mirrors.map(async ({ job }) => requireJob(await findJob(qmp, job), job)));
    onProgress?.(progressOf(jobs));
    for (const job of jobs) assertJobHealthy(job, statuses);
    if (jobs.every((job) => statuses.includes(job.status))) {
      changed.cancel();
      return;
    }
    await onPoll?.();
    await changed.happened;
  }
}

/**
 * Waits until a job reaches one of `statuses` or ends, or until the poll interval elapses. Other status
 * changes do not end the wait, because QEMU 7.2 can crash if it receives a query while it is tearing down a
 * job.
 */
const nextChange = (qmp: QmpClient, statuses: readonly string[], signal?: AbortSignal) =>
  nextEvent(qmp, 'JOB_STATUS_CHANGE', pollIntervalMs, signal, ({ status }) =>
    [...statuses, 'concluded', 'null'].includes(String(status)),
  );

async function findJob(qmp: QmpClient, id: string): Promise<Job | undefined> {
  return (await qmp.execute<Job[]>('query-jobs', {}, jobCommandOptions)).find((job) => job.id === id);
}

function requireJob(job: Job | undefined, id: string): Job {
  if (job) return job;
  throw new RyokanError(
    'failed',
    msg`[qemu.copyJobGone] the block job '${id}' of the copy no longer exists in QEMU. It may have been cancelled from outside`,
  );
}

/** Returns the bytes that running mirrors have copied and have left. Rejects if one of them has failed. */
export async function mirrorProgress(
  qmp: QmpClient,
  mirrors: readonly Mirror[],
): Promise<{ sent: number; remaining: number; areReady: boolean }> {
  const sum = { sent: 0, remaining: 0, areReady: true };
  for (const { job: id } of mirrors) {
    const job = requireJob(await findJob(qmp, id), id);
    assertJobHealthy(job, []);
    sum.areReady &&= ['ready', 'standby'].includes(job.status);
    sum.sent += job['current-progress'];
    sum.remaining += job['total-progress'] - job['current-progress'];
  }
  return sum;
}

function progressOf(jobs: readonly Job[]): number {
  const sum = (field: 'current-progress' | 'total-progress') =>
    jobs.reduce((all, job) => all + job[field], 0);
  return sum('total-progress') === 0 ? 0 : sum('current-progress') / sum('total-progress');
}

function assertJobHealthy(job: Job, statuses: readonly string[]): void {
  if (job.error !== undefined) throw failure(job.error);
  const hasEnded = ['aborting', 'concluded', 'null'].includes(job.status);
  if (hasEnded && !statuses.includes(job.status))
    throw failure(msg`[qemu.copyEndedEarly] the block job ended early`);
}

function failure(reason: AnyText): RyokanError {
  return /No space left/i.test(String(reason))
    ? new RyokanError('no-space', msg`[qemu.copyNoSpace] the target storage is full`)
    : new RyokanError('failed', msg`[qemu.copyFailed] the disk could not be copied: ${reason}`);
}

/**
 * Ends mirror jobs that are in the ready state. Each target is left as a copy of its disk at this point in
 * time.
 */
export async function finishReadyMirrors(qmp: QmpClient, mirrors: readonly Mirror[]): Promise<void> {
  for (const { job } of mirrors) await qmp.execute('block-job-cancel', { device: job }, jobCommandOptions);
  await waitForBlockJobs(qmp, mirrors, ['concluded']);
}

/** Dismisses concluded jobs and closes their targets, unless QEMU still uses the nodes elsewhere. */
export async function closeTargets(
  qmp: QmpClient,
  mirrors: readonly Mirror[],
  isDismissed = false,
): Promise<void> {
  for (const { job, nodes } of mirrors) {
    if (!isDismissed) await qmp.execute('job-dismiss', { id: job });
    await removeNodes(qmp, nodes);
  }
}

/**
 * Completes a ready mirror job, which switches the drive over to the target. Rejects if the switch fails or
 * QEMU does not confirm it.
 *
 * The target replaces the whole drive instead of only the image below the filter. With the `replaces` option,
 * QEMU 7.2 acquires the lock of the disk's I/O thread twice and deadlocks.
 */
export async function switchOver(qmp: QmpClient, mirror: Mirror): Promise<void> {
  await qmp.execute('job-complete', { id: mirror.job }, jobCommandOptions);
  await waitForBlockJobs(qmp, [mirror], ['concluded']);
  await dismiss(qmp, mirror);
}

/** Finalizes a job that is waiting in the `pending` state, then dismisses it. */
export async function finalize(qmp: QmpClient, mirror: Mirror): Promise<void> {
  await qmp.execute('job-finalize', { id: mirror.job }, jobCommandOptions);
  await waitForBlockJobs(qmp, [mirror], ['concluded']);
  await dismiss(qmp, mirror);
}

/** Errors are ignored because the job has finished and a stale entry in QEMU's job list is harmless. */
const dismiss = (qmp: QmpClient, { job }: Mirror) => qmp.execute('job-dismiss', { id: job }).catch(() => {});

/** Cancels a mirror in any state and closes its target. Idempotent. */
export async function abortMirror(qmp: QmpClient, mirror: Mirror): Promise<void> {
  await endJob(qmp, mirror.job);
  await removeNodes(qmp, mirror.nodes);
}

/** Cancels and dismisses a job in any state. Idempotent. */
export async function endJob(qmp: QmpClient, job: string): Promise<void> {
  let found = await findJob(qmp, job);
  if (found && found.status !== 'concluded') {
    // Ignore errors, because the job may conclude on its own before the cancel arrives.
    const cancel = () => qmp.execute('job-cancel', { id: job }, jobCommandOptions).catch(() => {});
    await Promise.all([nextChange(qmp, ['concluded']).happened, cancel()]);
    found = await findJob(qmp, job);
    while (found && found.status !== 'concluded') {
      await nextChange(qmp, ['concluded']).happened;
      found = await findJob(qmp, job);
    }
  }
  if (found) await qmp.execute('job-dismiss', { id: job });
}
