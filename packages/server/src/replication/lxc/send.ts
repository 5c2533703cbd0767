/**
 * Source side of container replication. It sends the file trees from temporary storage snapshots, so that
 * they are consistent. Data that the target already has is not sent again.
 */

import { randomBytes } from 'node:crypto';
import { msg } from '@ryokan/api/text.ts';
import { withPointInTime } from '../../guests/lxc/copy/point-in-time.ts';
import type { TreeBaseline } from '../../guests/lxc/copy/tree-sender.ts';
import { forEachMountedTree, updateMountedTree } from '../../guests/lxc/copy/tree-transfer.ts';
import { assertContainerSupportsSnapshots } from '../../guests/lxc/snapshot/operations.ts';
import { openStream, type StreamAddress } from '../../storage/streams/node-stream.ts';
import { ByteReader } from '../../util/byte-reader.ts';
import { readLine } from '../lines.ts';
import { olderNodeError, type ReplicaVolume } from '../protocol.ts';
import type { OutgoingReplica, SyncResult } from '../strategy.ts';
import { hasDisk, isSameReplicaSnapshot, type ReplicaSnapshot } from '../target/snapshots.ts';
import { Baselines } from './baselines.ts';
import type { TreesGreeting } from './receive.ts';

/** Name of the temporary volume snapshots that the run reads from. */
const tempSnapshotName = 'replication';

export async function sendTrees(outgoing: OutgoingReplica): Promise<SyncResult> {
  const { services, guest, job, volumes, writable, snapshots, task } = outgoing;
  const { address, waitForTask } = await outgoing.startTarget();
  const control = await openStream(address, task.signal);
  let lastSync = Math.floor(Date.now() / 1000);
  try {
    const input = new ByteReader(control);
    // The target closes the connection when it fails, and only its task has the reason.
    const readResponse = () =>
      readLine(input).catch(async (error: unknown) => {
        control.destroy();
        await waitForTask();
        throw error;
      });
    const greeting = await readResponse();
    if (!greeting.startsWith('{') && job.removal !== undefined) throw olderNodeError(job.target);
    // Nodes on older releases do not accept snapshots. For such a target, treat all snapshots as already
    // present.
    const known = greeting.startsWith('{') ? (JSON.parse(greeting) as TreesGreeting).snapshots : snapshots;
    const baselines = new Baselines(outgoing.previous);
    const send = (sent: readonly ReplicaVolume[], name?: string, snapshot?: ReplicaSnapshot) => {
      const section = snapshot ? guest.config.snapshots[snapshot.name] : guest.config.properties;
      const baselineOf = (volid: string) => baselines.next(volid, section?.parent, snapshot);
      return sendVolumes(outgoing, address, sent, name, baselineOf);
    };
    for (const snapshot of snapshots) {
      if (known.some((existing) => isSameReplicaSnapshot(existing, snapshot))) continue;
      const sent = volumes.filter(({ volid }) => hasDisk(snapshot, volid));
      await send(sent, snapshot.name, snapshot);
      control.write(`${JSON.stringify(snapshot)}\n`);
      await readResponse();
    }
    // Volumes that only snapshots refer to are never written, so they need no temporary snapshot.
    await send(volumes.filter((volume) => !writable.includes(volume)));
    if (guest.isRunning()) {
      await assertContainerSupportsSnapshots(services, guest.config.properties);
      lastSync = Math.floor(Date.now() / 1000);
      await withPointInTime(services, guest.vmid, tempSnapshotName, writable, task, (tempSnapshot) =>
        send(writable, tempSnapshot),
      );
    } else await send(writable);
    control.write(`${randomBytes(16).toString('hex')}\n`);
    await waitForTask();
  } finally {
    control.destroy();
  }
  return { lastSync };
}

async function sendVolumes(
  { services, job: { rate }, task }: OutgoingReplica,
  address: StreamAddress,
  volumes: readonly ReplicaVolume[],
  snapshot: string | undefined,
  baselineOf: (volid: string) => TreeBaseline,
): Promise<void> {
  await forEachMountedTree(services, volumes, snapshot, async (tree, volume) => {
    const { key, volid } = volume;
    await updateMountedTree(address, tree, baselineOf(volid), {
      signal: task.signal,
      rateLimit: rate === undefined ? undefined : rate * 1024 ** 2,
      onProgress: (fraction) => task.progress((volumes.indexOf(volume) + fraction) / volumes.length, key),
    });
    const state = snapshot === undefined || snapshot === tempSnapshotName ? volid : `${volid}@${snapshot}`;
    task.log(msg('migration.copied')`copied '${state}'`);
  });
}
