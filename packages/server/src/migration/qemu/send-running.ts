/**
 * Sends the memory and disks of a running VM to another QEMU. Afterward, the local VM is paused and the
 * copies match its disks.
 */
import { msg } from '@ryokan/api/text.ts';
import {
  closeTargets,
  finishReadyMirrors,
  type Mirror,
  mirrorProgress,
  startMirror,
  waitForBlockJobs,
} from '../../guests/qemu/copy/block-jobs.ts';
import { followDisks, smallBacklogBytes } from '../../guests/qemu/copy/catch-up.ts';
import type { JsonObject, QmpClient } from '../../guests/qemu/qmp/client.ts';
import { noLimit, pauseIfEmulated, waitForMigrationStatus } from '../../guests/qemu/qmp/migration-job.ts';
import type { MustWait } from '../../host/process/pause-when-full.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { waitUntil } from '../../util/wait-until.ts';
import { followMemory, maxDowntimeLimitMs } from './convergence.ts';
import { setMemoryChannels } from './memory-channels.ts';
import { migrationJobName } from './source-cleanup.ts';
import type { SentMemory } from './summary.ts';

/** Default for the final pause of a live migration. QEMU can only estimate this pause in advance. */
export const defaultDowntimeMs = 100;

export interface Destination {
  /** QMP migration URI on which the target QEMU listens. */
  readonly uri: string;
  /** Returns the options for a local block node `name` that is connected to the target QEMU's disk. */
  disk(key: string, name: string): JsonObject;
}

export interface SendOptions {
  /** Rate limit in bytes per second, or undefined if unlimited. */
  readonly rateLimit?: number | undefined;
  /** Allowed downtime at switchover, in milliseconds. It is raised if the migration does not converge. */
  readonly downtime: number;
  /** Pauses the disk copy while the target is low on free space. */
  readonly mustWait?: MustWait;
  /** Mirrors of further disks, which the caller has started. */
  readonly mirrors?: readonly Mirror[];
}

/** Returns false if the VM is paused. */
export const isVmExecuting = async (qmp: QmpClient): Promise<boolean> =>
  (await qmp.execute<{ running: boolean }>('query-status')).running;

/**
 * Sends the VM. Call `prepareSending` first. `onPaused` runs once the guest has stopped writing to its
 * disks.
 */
export async function sendRunningGuest(
  qmp: QmpClient,
  /** Config keys of the disks to copy. */
  keys: readonly string[],
  destination: Destination,
  options: SendOptions,
  task: TaskContext,
  onPaused: () => void = () => {},
): Promise<SentMemory> {
  const mirrors = [...(options.mirrors ?? [])];
  for (const key of keys) {
    const name = migrationJobName(key);
    const mirror = { job: name, nodes: [name] };
    await startMirror(qmp, key, destination.disk(key, name), mirror, { speed: options.rateLimit });
    mirrors.push(mirror);
  }
  const onDiskPoll = followDisks(qmp, mirrors, task);
  if (mirrors.length > 0) {
    await waitForBlockJobs(qmp, mirrors, ['ready'], {
      signal: task.signal,
      onPoll: onDiskPoll,
      ...(options.mustWait ? { mustWait: options.mustWait } : {}),
      onProgress: (fraction) => task.progress(fraction / 2, msg`[task.copyingDisks] copying disks`),
    });
    await waitForBacklog(qmp, mirrors, task.signal, onDiskPoll);
    task.log(msg`[migration.copiedDisks] disks copied: ${mirrors.length}`);
  }
  let pausedAtMs: number | undefined;
  qmp.onEvent(({ event }) => {
    if (event === 'STOP') pausedAtMs = performance.now();
  });
  await pauseIfEmulated(qmp, task);
  const beginMs = performance.now();
  await qmp.execute('migrate', { uri: destination.uri });
  const onMemoryPoll = followMemory(qmp, downtimeLimit(options.downtime), task);
  await waitForMigrationStatus(qmp, 'pre-switchover', task, (now) => onMemoryPoll(now).then(onDiskPoll));
  // The guest waits for the last writes, so the rate limit no longer applies.
  if (options.rateLimit !== undefined)
    for (const { job } of mirrors)
      await qmp.execute('block-job-set-speed', { device: job, speed: 0 }).catch(() => {});
  await finishReadyMirrors(qmp, mirrors);
  await closeTargets(qmp, mirrors);
  onPaused();
  await qmp.execute('migrate-continue', { state: 'pre-switchover' });
  const { ram } = await waitForMigrationStatus(qmp, 'completed', task);
  return { bytes: ram?.transferred ?? 0, durationMs: performance.now() - beginMs, pausedAtMs };
}

/** Long enough for `followDisks` to throttle the guest. */
const backlogStallMs = 20_000;

/** A mirror stays `ready` when it falls behind again. Waits while it catches up, because the rest adds to the pause. */
async function waitForBacklog(
  qmp: QmpClient,
  mirrors: readonly Mirror[],
  signal: AbortSignal,
  onPoll: () => Promise<void>,
): Promise<void> {
  let [smallest, progressAtMs] = [Infinity, 0];
  const isOver = async () => {
    await onPoll();
    const { remaining } = await mirrorProgress(qmp, mirrors);
    if (remaining < smallest) [smallest, progressAtMs] = [remaining, performance.now()];
    return remaining <= smallBacklogBytes || performance.now() - progressAtMs > backlogStallMs;
  };
  await waitUntil(isOver, { intervalMs: 50, signal });
}

const downtimeLimit = (ms: number): number => Math.min(Math.max(1, Math.round(ms)), maxDowntimeLimitMs);

/** Sets the migration capabilities and parameters. */
export async function prepareSending(
  qmp: QmpClient,
  { rateLimit, downtime }: SendOptions,
  channels = 1,
): Promise<void> {
  await setMemoryChannels(qmp, channels);
  await qmp.execute('migrate-set-capabilities', {
    capabilities: [
      { capability: 'events', state: true },
      { capability: 'pause-before-switchover', state: true },
      { capability: 'auto-converge', state: true },
    ],
  });
  await qmp.execute('migrate-set-parameters', {
    'max-bandwidth': rateLimit ?? noLimit,
    'downtime-limit': downtimeLimit(downtime),
    // A VM keeps this parameter from the time when an earlier release migrated it with QEMU's own TLS.
    'tls-creds': '',
  });
}
