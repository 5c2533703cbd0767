/**
 * Incremental transfer of disks that are replicated to the target node. Only blocks written since the last
 * replication run are sent, and only once the guest is paused. Until then the replica remains usable for a failover.
 * The replication job's dirty bitmap keeps recording, so that the replica can be repaired if the migration fails.
 */

import {
  closeTargets,
  type Mirror,
  type WatchOptions,
  waitForBlockJobs,
} from '../../guests/qemu/copy/block-jobs.ts';
import { imageNode } from '../../guests/qemu/qmp/block-graph.ts';
import type { JsonObject, QmpClient } from '../../guests/qemu/qmp/client.ts';

/** A disk that is being sent incrementally. */
export interface Difference {
  /** Block node name of the disk's image. */
  readonly node: string;
  readonly copy: Mirror;
}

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

/**
 * Opens the replica on the target node. Returns undefined if QEMU has no dirty bitmap for the disk, in which
 * case the whole disk must be sent.
 */
export async function beginDifference(
  qmp: QmpClient,
  key: string,
  job: string,
  target: JsonObject,
  copy: Mirror,
): Promise<Difference | undefined> {
  const { name: node } = await imageNode(qmp, key);
  const nodes = await qmp.execute<BlockNodeInfo[]>('query-named-block-nodes', { flat: true });
  const known = nodes.find((info) => info['node-name'] === node)?.['dirty-bitmaps'] ?? [];
  const last = known.find(
    ({ name, recording }) => recording && name?.startsWith(replicationBitmap(job)),
  )?.name;
  if (last === undefined) return undefined;
  if (known.some(({ name }) => name === bitmap))
    await qmp.execute('block-dirty-bitmap-remove', { node, name: bitmap });
  await qmp.execute('block-dirty-bitmap-add', { node, name: bitmap, granularity });
  await qmp.execute('block-dirty-bitmap-merge', { node, target: bitmap, bitmaps: [last] });
  await qmp.execute('blockdev-add', target);
  return { node, copy };
}

/** Sends the blocks that have changed since the last replication run. */
export async function sendDifferences(
  qmp: QmpClient,
  differences: readonly Difference[],
  options: Pick<WatchOptions, 'signal'>,
): Promise<void> {
  for (const { node, copy } of differences)
    await qmp.execute('blockdev-backup', {
      'job-id': copy.job,
      device: node,
      target: copy.nodes[0],
      sync: 'incremental',
      bitmap,
      'auto-dismiss': false,
    });
  const copies = differences.map(({ copy }) => copy);
  await waitForBlockJobs(qmp, copies, ['concluded'], options);
  for (const { job } of copies) await qmp.execute('job-dismiss', { id: job });
}

export async function endDifferences(qmp: QmpClient, differences: readonly Difference[]): Promise<void> {
  await closeTargets(
    qmp,
    differences.map(({ copy }) => copy),
    true,
  );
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
