/** The memory and disks of a running VM on their way to another QEMU. Afterwards the VM stands still here, and its disks are as the copies. */
import { msg } from '@ryokan/api/text.ts';
import {
  closeTargets,
  endReady,
  type Mirror,
  startMirror,
  untilJobs,
} from '../../guests/qemu/copy/block-jobs.ts';
import type { JsonObject, QmpClient } from '../../guests/qemu/qmp/client.ts';
import { type Migration, noLimit, stopEmulated, untilStatus } from '../../guests/qemu/qmp/migration-job.ts';
import type { MustWait } from '../../host/process/pause-when-full.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { departureName } from '../source-cleanup.ts';

export interface Destination {
  /** Where the other QEMU waits for the memory, as QMP takes it. */
  readonly uri: string;
  /** The disk of that QEMU as a node `name` of this one. */
  disk(key: string, name: string): JsonObject;
}

export interface SendOptions {
  /** Bytes a second; undefined for no limit. */
  readonly rateLimit?: number | undefined;
  /** Milliseconds for which the guest may stand still at the end. */
  readonly downtime: number;
  /** Holds the disks back while there is no room for them. */
  readonly mustWait?: MustWait;
}

/** False: it is paused. */
export const isGoing = async (qmp: QmpClient): Promise<boolean> =>
  (await qmp.execute<{ running: boolean }>('query-status')).running;

/** After `prepareSending`. `whileStill` runs when nobody writes to the disks any more. */
export async function sendRunningGuest(
  qmp: QmpClient,
  /** Of the disks that are copied. */
  keys: readonly string[],
  destination: Destination,
  options: SendOptions,
  task: TaskContext,
  whileStill: () => Promise<void> = async () => {},
): Promise<void> {
  const mirrors: Mirror[] = [];
  for (const key of keys) {
    const name = departureName(key);
    const mirror = { job: name, nodes: [name] };
    await startMirror(qmp, key, destination.disk(key, name), mirror, { speed: options.rateLimit });
    mirrors.push(mirror);
  }
  if (mirrors.length > 0) {
    await untilJobs(qmp, mirrors, ['ready'], {
      signal: task.signal,
      ...(options.mustWait ? { mustWait: options.mustWait } : {}),
      onProgress: (fraction) => task.progress(fraction / 2, msg('task.copyingDisks')`copying disks`),
    });
    task.log(msg('migration.copiedDisks')`disks copied: ${mirrors.length}`);
  }
  await stopEmulated(qmp, task);
  await qmp.execute('migrate', { uri: destination.uri });
  await untilStatus(qmp, 'pre-switchover', task, progress(task));
  // Nobody writes any more: the copies are as the disks are.
  await endReady(qmp, mirrors);
  await closeTargets(qmp, mirrors);
  await whileStill();
  await qmp.execute('migrate-continue', { state: 'pre-switchover' });
  const { downtime, ram } = await untilStatus(qmp, 'completed', task);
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

/** `credentials`: id of those that the connection for the memory needs; undefined: something else protects it, or nothing. */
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
