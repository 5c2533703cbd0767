/**
 * Source side of container replication. It sends each volume as a snapshot stream or with rsync, from snapshots of one
 * point in time. Data that the target already has is not sent again.
 */

import { randomBytes } from 'node:crypto';
import { textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { withPointInTime } from '../../guests/lxc/copy/point-in-time.ts';
import { forEachMountedTree, updateMountedTree } from '../../guests/lxc/copy/tree-transfer.ts';
import { assertVolumeSupportsSnapshots } from '../../guests/lxc/snapshot/operations.ts';
import type { TreeBaseline } from '../../storage/copy/files/nodes/tree-sender.ts';
import { openStream, type StreamAddress } from '../../storage/copy/streams/node-stream.ts';
import type { ReplicaSnapshot } from '../../transfer/increment/format.ts';
import { readLine } from '../../transfer/increment/lines.ts';
import { ByteReader } from '../../util/byte-reader.ts';
import type { ReplicaVolume } from '../protocol.ts';
import type { OutgoingReplica, SyncResult } from '../strategy.ts';
import { hasDisk, isSameReplicaSnapshot } from '../target/snapshots.ts';
import { Baselines } from './baselines.ts';
import type { TreesGreeting } from './protocol.ts';
import { type ControlConnection, StreamRefusedError, StreamSender } from './stream-sender.ts';
import { isPointOf, removeSyncPoints, syncPointName } from './sync-points.ts';

/** Name of the temporary volume snapshots that the run reads from. */
const tempSnapshotName = 'replication';

/** If the stream of a volume fails, the target rolls back, and the run starts again with rsync for that volume. */
export async function sendTrees(outgoing: OutgoingReplica): Promise<SyncResult> {
  for (const refused: string[] = []; ;) {
    try {
      return await attemptRun(outgoing, refused);
    } catch (error) {
      if (!(error instanceof StreamRefusedError)) throw error;
      outgoing.task.warn(
        msg`[replication.streamFailed] The snapshot of '${error.volid}' could not be sent, so its files are copied instead: ${error.message}`,
      );
      refused.push(error.volid);
    }
  }
}

async function attemptRun(outgoing: OutgoingReplica, refused: readonly string[]): Promise<SyncResult> {
  const { services, job, volumes, task } = outgoing;
  const moment = randomBytes(16).toString('hex');
  const point = syncPointName(job.id, moment);
  const streams = new StreamSender(outgoing, point);
  const { address, waitForTask } = await outgoing.startTarget();
  const socket = await openStream(address, task.signal);
  try {
    const input = new ByteReader(socket);
    // The target closes the connection when it fails, and only its task has the reason.
    const readResponse = () =>
      readLine(input).catch(async (error: unknown) => {
        socket.destroy();
        await waitForTask();
        throw error;
      });
    const greeting = JSON.parse(await readResponse()) as TreesGreeting;
    socket.write(`${JSON.stringify(await streams.plan(greeting.replica, refused))}\n`);
    await readResponse();
    const lastSync = await sendStates(outgoing, { socket, readResponse }, address, greeting, streams);
    socket.write(`${moment}\n`);
    await waitForTask();
    for (const { volid } of volumes)
      await removeSyncPoints(services, volid, (name) => isPointOf(job.id, name) && name !== point).catch(
        (error: unknown) => task.warn(textOf(error)),
      );
    return { lastSync, moment, fullStreams: streams.fullStreams };
  } catch (error) {
    socket.destroy();
    if (error instanceof StreamRefusedError) await waitForTask().catch(() => task.signal.throwIfAborted());
    throw error;
  } finally {
    socket.destroy();
  }
}

/** Sends the missing snapshots and then the current state. Returns its time in seconds since the epoch. */
async function sendStates(
  outgoing: OutgoingReplica,
  control: ControlConnection,
  address: StreamAddress,
  { snapshots: known, replica }: TreesGreeting,
  streams: StreamSender,
): Promise<number> {
  const { services, guest, previous, task } = outgoing;
  const volumes = outgoing.volumes.filter((volume) => !streams.has(volume));
  const writable = outgoing.writable.filter((volume) => !streams.has(volume));
  const baselines = new Baselines(previous, replica.partial);
  const exactCopies = new Set(previous.moment && replica.moment === previous.moment ? replica.complete : []);
  const send = (sent: readonly ReplicaVolume[], name?: string, snapshot?: ReplicaSnapshot) => {
    const section = snapshot ? guest.config.snapshots[snapshot.name] : guest.config.properties;
    const baselineOf = (volid: string) => baselines.next(volid, section?.parent, snapshot);
    return sendVolumes(outgoing, address, sent, name, baselineOf, exactCopies);
  };
  await streams.sendMissing(control);
  for (const snapshot of outgoing.snapshots) {
    if (known.some((existing) => isSameReplicaSnapshot(existing, snapshot))) continue;
    const sent = volumes.filter(({ volid }) => hasDisk(snapshot, volid));
    await send(sent, snapshot.name, snapshot);
    control.socket.write(`${JSON.stringify(snapshot)}\n`);
    await control.readResponse();
  }
  // Volumes that only snapshots refer to are never written, so they need no temporary snapshot.
  await send(volumes.filter((volume) => !writable.includes(volume)));
  const sendCurrent = async (tempSnapshot?: string) => {
    await streams.sendPoints(control);
    await send(writable, tempSnapshot);
  };
  const lastSync = Math.floor(Date.now() / 1000);
  if (guest.isRunning()) {
    for (const volume of writable) await assertVolumeSupportsSnapshots(services, volume);
    await withPointInTime(services, guest.vmid, tempSnapshotName, writable, task, sendCurrent, {
      whileFrozen: () => streams.createPoints(),
      isUnattended: true,
    });
  } else {
    await streams.createPoints();
    await sendCurrent();
  }
  return lastSync;
}

/** `exactCopies` has the IDs of the volumes whose last transfer is known to have succeeded. The sent ones are added. */
async function sendVolumes(
  { services, job: { rate }, task }: OutgoingReplica,
  address: StreamAddress,
  volumes: readonly ReplicaVolume[],
  snapshot: string | undefined,
  baselineOf: (volid: string) => TreeBaseline,
  exactCopies: Set<string>,
): Promise<void> {
  await forEachMountedTree(services, volumes, snapshot, async (tree, volume) => {
    const { key, volid } = volume;
    await updateMountedTree(address, tree, baselineOf(volid), {
      signal: task.signal,
      isExactCopy: exactCopies.has(volid),
      rateLimit: rate === undefined ? undefined : rate * 1024 ** 2,
      onProgress: (fraction) => task.progress((volumes.indexOf(volume) + fraction) / volumes.length, key),
    });
    exactCopies.add(volid);
    const state = snapshot === undefined || snapshot === tempSnapshotName ? volid : `${volid}@${snapshot}`;
    task.log(msg`[migration.copied] copied '${state}'`);
  });
}
