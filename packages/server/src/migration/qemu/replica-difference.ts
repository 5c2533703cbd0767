/**
 * Incremental transfer of disks that are replicated to the target node. A mirror job sends the guest's new writes, as it
 * does for any other disk. QEMU cannot start a mirror from a dirty bitmap, so this process copies the blocks that were
 * written between the last replication run and the start of the mirror. A backup job could copy them too, but would pass
 * a failure of the target on to the guest's writes.
 *
 * The replication job's dirty bitmap keeps recording, so that the job can continue if the migration fails.
 */

import { rm } from 'node:fs/promises';
import { msg } from '@ryokan/api/text.ts';
import { type Mirror, startMirror, waitForBlockJobs } from '../../guests/qemu/copy/block-jobs.ts';
import { imageNode, removeNodes, runningDiskSize } from '../../guests/qemu/qmp/block-graph.ts';
import type { QmpClient } from '../../guests/qemu/qmp/client.ts';
import { qemuRunPaths } from '../../guests/qemu/run-paths.ts';
import { changedRanges, piecesIn, type Range } from '../../storage/copy/blocks/ranges.ts';
import { readBlocks } from '../../storage/copy/blocks/reader.ts';
import { writeBlock } from '../../storage/copy/blocks/writer.ts';
import { NbdClient } from '../../storage/images/nbd/client.ts';
import { maxRecordBytes } from '../../transfer/increment/format.ts';
import { mapConcurrent } from '../../util/map-concurrent.ts';
import { RateLimit } from '../../util/rate-limit.ts';
import { isWrittenReplica, type MovingVolume } from './offer.ts';
import type { Destination } from './send-running.ts';
import { migrationJobName } from './source-cleanup.ts';
import type { SourceState } from './source-state.ts';

/** A disk whose changes since the last replication run are known. */
export interface Difference {
  readonly key: string;
  /** Block node name of the disk's image. */
  readonly node: string;
  /** Name of the dirty bitmap. */
  readonly changes: string;
}

/** With QEMU's default of 64 KiB, small writes crowd the link, and their backlog adds to the pause. */
const mirrorGranularity = 16 * 1024;
const concurrentCopies = 8;
const bitmap = 'ryokan-departure';
const granularity = 64 * 1024;

interface BlockNodeInfo {
  readonly 'node-name': string;
  readonly 'dirty-bitmaps'?: readonly { readonly name?: string; readonly recording: boolean }[];
}

/**
 * Returns the dirty bitmap name for a replication job. If `moment` is omitted, returns the prefix that the
 * job's bitmap names share. See guests/qemu/point-in-time/dirty-bitmaps.ts.
 */
export const replicationBitmap = (job: string, moment = ''): string => `ryokan:replication-${job}:${moment}`;

/** Omits the disks for which QEMU has no dirty bitmap. They must be sent in full. */
export async function findDifferences(
  qmp: QmpClient,
  volumes: readonly MovingVolume[],
  job: string,
): Promise<Difference[]> {
  const nodes = await qmp.execute<BlockNodeInfo[]>('query-named-block-nodes', { flat: true });
  const differences: Difference[] = [];
  for (const { key } of volumes.filter(isWrittenReplica)) {
    const { name: node } = await imageNode(qmp, key);
    const known = nodes.find((info) => info['node-name'] === node)?.['dirty-bitmaps'] ?? [];
    const last = known.find(({ name, recording }) => recording && name?.startsWith(replicationBitmap(job)));
    if (last?.name !== undefined) differences.push({ key, node, changes: last.name });
  }
  return differences;
}

/** Sends the changes so far, and returns the mirror that sends the later ones. See `stopSending` for the cleanup. */
export async function mirrorDifference(
  source: SourceState,
  qmp: QmpClient,
  { key, node, changes }: Difference,
  destination: Destination,
): Promise<Mirror> {
  const job = migrationJobName(key);
  const mirror = { job, nodes: [job] };
  const size = await runningDiskSize(qmp, key);
  await startMirror(qmp, key, destination.disk(key, job), mirror, {
    speed: source.options.rateLimit,
    sync: 'none',
    granularity: mirrorGranularity,
  });
  // The copy below could overwrite newer data that the mirror has sent. A paused mirror still records the writes.
  await qmp.execute('job-pause', { id: job });
  await waitForBlockJobs(qmp, [mirror], ['paused', 'standby'], { signal: source.task.signal });
  // A failed migration may have left the bitmap behind.
  await qmp.execute('block-dirty-bitmap-remove', { node, name: bitmap }).catch(() => {});
  await qmp.execute('block-dirty-bitmap-add', { node, name: bitmap, granularity, disabled: true });
  await qmp.execute('block-dirty-bitmap-merge', { node, target: bitmap, bitmaps: [changes] });
  // The mirror allows no other writer on its own connection.
  const replica = `${job}-2`;
  await qmp.execute('blockdev-add', destination.disk(key, replica));
  const path = qemuRunPaths(source.services.paths, source.vmid).nbd;
  await rm(path, { force: true });
  await qmp.execute('nbd-server-start', { addr: { type: 'unix', data: { path } } });
  await qmp.execute('block-export-add', {
    type: 'nbd',
    id: job,
    name: 'disk',
    'node-name': node,
    bitmaps: [bitmap],
  });
  await qmp.execute('block-export-add', {
    type: 'nbd',
    id: replica,
    name: 'replica',
    'node-name': replica,
    writable: true,
  });
  await copyChanges(source, path, size);
  await qmp.execute('nbd-server-stop');
  await removeNodes(qmp, [replica]);
  await qmp.execute('job-resume', { id: job });
  return mirror;
}

async function copyChanges({ options, task }: SourceState, socket: string, size: number): Promise<void> {
  const clients: NbdClient[] = [];
  const connect = async (...args: Parameters<typeof NbdClient.connect>) => {
    const client = await NbdClient.connect(...args);
    clients.push(client);
    return client;
  };
  try {
    const [disk, replica] = [await connect(socket, 'disk'), await connect(socket, 'replica')];
    const ranges: Range[] = [];
    for await (const range of changedRanges(await connect(socket, 'disk', { bitmap }), size))
      ranges.push(range);
    const limit = new RateLimit(options.rateLimit);
    await mapConcurrent(ranges.length, concurrentCopies, async (index) => {
      task.progress(index / ranges.length / 2, msg`[task.copyingDisks] copying disks`);
      const pieces = piecesIn(disk, ranges[index] as Range, maxRecordBytes);
      await readBlocks(disk, pieces, { depth: 1, signal: task.signal }, async (block) => {
        if (block.data) await limit.throttle(block.length, task.signal);
        await writeBlock(replica, block);
      });
    });
    await replica.flush();
  } finally {
    for (const client of clients) client.close();
  }
}

/**
 * Starts dirty bitmaps for the reversed replication job, so that future writes on this node are replicated to
 * the former source.
 */
export async function startReverseDirtyBitmaps(
  qmp: QmpClient,
  keys: readonly string[],
  { job, moment }: { readonly job: string; readonly moment: string },
): Promise<void> {
  for (const key of keys) {
    const { name: node } = await imageNode(qmp, key);
    const name = replicationBitmap(job, moment);
    await qmp.execute('block-dirty-bitmap-add', { node, name, granularity });
  }
}
