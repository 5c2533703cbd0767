/**
 * Sends the memory and disks of a running VM to another QEMU. Afterward, the local VM is paused and the
 * copies match its disks.
 */
import { msg } from '@ryokan/api/text.ts';
import {
  closeTargets,
  finishReadyMirrors,
  type Mirror,
  startMirror,
  waitForBlockJobs,
} from '../../guests/qemu/copy/block-jobs.ts';
import type { JsonObject, QmpClient } from '../../guests/qemu/qmp/client.ts';
import {
  type Migration,
  noLimit,
  pauseIfEmulated,
  waitForMigrationStatus,
} from '../../guests/qemu/qmp/migration-job.ts';
import type { MustWait } from '../../host/process/pause-when-full.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { migrationJobName } from './source-cleanup.ts';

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
  /** Maximum downtime at switchover, in milliseconds. */
  readonly downtime: number;
  /** Pauses the disk copy while the target is low on free space. */
  readonly mustWait?: MustWait;
}

/** Returns false if the VM is paused. */
export const isVmExecuting = async (qmp: QmpClient): Promise<boolean> =>
  (await qmp.execute<{ running: boolean }>('query-status')).running;

/**
 * Sends the VM. Call `prepareSending` first. `whilePaused` runs once the guest has stopped writing to its
 * disks.
 */
export async function sendRunningGuest(
  qmp: QmpClient,
  /** Config keys of the disks to copy. */
  keys: readonly string[],
  destination: Destination,
  options: SendOptions,
  task: TaskContext,
  whilePaused: () => Promise<void> = async () => {},
): Promise<void> {
  const mirrors: Mirror[] = [];
  for (const key of keys) {
    const name = migrationJobName(key);
    const mirror = { job: name, nodes: [name] };
    await startMirror(qmp, key, destination.disk(key, name), mirror, { speed: options.rateLimit });
    mirrors.push(mirror);
  }
  if (mirrors.length > 0) {
    await waitForBlockJobs(qmp, mirrors, ['ready'], {
      signal: task.signal,
      ...(options.mustWait ? { mustWait: options.mustWait } : {}),
      onProgress: (fraction) => task.progress(fraction / 2, msg('task.copyingDisks')`copying disks`),
    });
    task.log(msg('migration.copiedDisks')`disks copied: ${mirrors.length}`);
  }
  await pauseIfEmulated(qmp, task);
  await qmp.execute('migrate', { uri: destination.uri });
  await waitForMigrationStatus(qmp, 'pre-switchover', task, progress(task));
  // The guest is paused, so the mirrors are in sync with the disks.
  await finishReadyMirrors(qmp, mirrors);
  await closeTargets(qmp, mirrors);
  await whilePaused();
  await qmp.execute('migrate-continue', { state: 'pre-switchover' });
  const { downtime, ram } = await waitForMigrationStatus(qmp, 'completed', task);
  const sent = Math.ceil((ram?.transferred ?? 0) / 1024 ** 2);
  task.log(
    msg('migration.sentMemory')`sent ${sent} MiB of memory; the guest was paused for ${downtime ?? 0} ms`,
  );
}

const progress =
  (task: TaskContext) =>
  async ({ ram }: Migration): Promise<void> => {
    if (ram && ram.total > 0)
      task.progress(0.5 + (1 - ram.remaining / ram.total) / 2, msg('task.copyingMemory')`copying memory`);
  };

/**
 * Sets the migration capabilities and parameters. `credentials` is the ID of the TLS credentials for the
 * memory stream, or undefined if the stream is unencrypted or protected by other means.
 */
export async function prepareSending(
  qmp: QmpClient,
  credentials: string | undefined,
  { rateLimit, downtime }: SendOptions,
): Promise<void> {
  await qmp.execute('migrate-set-capabilities', {
    capabilities: [
      { capability: 'events', state: true },
      { capability: 'pause-before-switchover', state: true },
      { capability: 'auto-converge', state: true },
    ],
  });
  await qmp.execute('migrate-set-parameters', {
    'max-bandwidth': rateLimit ?? noLimit,
    'downtime-limit': downtime,
    'tls-creds': credentials ?? '',
  });
}
