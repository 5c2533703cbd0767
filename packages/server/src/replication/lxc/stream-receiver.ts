/** Receives the volumes of a container that arrive as snapshot streams. */

import type { Duplex } from 'node:stream';
import { messageOf } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { driverOf } from '../../guests/core/snapshots/operations.ts';
import { streamTruncatedError } from '../../storage/copy/streams/format.ts';
import { isSyncPoint } from '../../storage/copy/streams/snapshot-streams.ts';
import { assertSnapshotName } from '../../storage/images/image-names.ts';
import type { ByteReader } from '../../util/byte-reader.ts';
import type { IncomingReplica } from '../strategy.ts';
import { isReplicaVolumeComplete } from '../target/replica.ts';
import type { ReplicaDescription, StreamHeader, StreamReceiver, StreamResponse } from './protocol.ts';
import { recordSyncPoint, streamedVolume } from './sync-points.ts';

export async function describeReplica({
  services,
  offer,
  replica,
  fresh,
}: IncomingReplica): Promise<ReplicaDescription> {
  const receivers: Record<string, StreamReceiver> = {};
  for (const { volid } of offer.volumes) {
    const volume = await streamedVolume(services, volid);
    if (!volume) continue;
    const { available } = await services.storage.usage(parseVolumeId(volid).storage);
    receivers[volid] = {
      format: volume.streams.format,
      snapshots: volume.snapshots,
      availableBytes: available,
    };
  }
  const complete = replica.volumes.filter((volid) => isReplicaVolumeComplete(replica, volid));
  const partial = offer.volumes
    .filter(({ key, volid }) => !fresh.includes(key) && !complete.includes(volid))
    .map(({ volid }) => volid);
  return { moment: replica.moments[0], complete, partial, receivers };
}

/** Applies the stream that follows `header`, and responds to the source. */
export async function receiveStream(
  { services, offer, task }: IncomingReplica,
  { volid, step, isCurrent }: StreamHeader,
  control: Duplex,
  input: ByteReader,
): Promise<void> {
  const { driver, name } = await driverOf(services, volid);
  const streams = driver.snapshotStreams;
  if (!streams || !offer.volumes.some((volume) => volume.volid === volid))
    throw new Error(`the other node has sent an unexpected stream for '${volid}'`);
  if (!isSyncPoint(step.snapshot)) assertSnapshotName(step.snapshot);
  const respond = (response: StreamResponse) => control.write(`${JSON.stringify(response)}\n`);
  await recordSyncPoint(services.paths, volid, step.snapshot);
  const frames = readFrames(input);
  try {
    await streams.receive(name, step, frames, task.signal);
  } catch (error) {
    // A storage that is full for now is no reason to give up the base.
    if (step.base !== undefined && /no space left|out of space/i.test(messageOf(error))) throw error;
    respond({ refusal: messageOf(error) });
    // Closing a connection with unread data would reset it, and could discard the response.
    await discard(input.rest()).catch(() => {});
    throw error;
  }
  // The tool may exit before the empty frame has arrived.
  await discard(frames);
  if (isCurrent && !streams.isLinear) await streams.restorePoint(name, step.snapshot);
  respond({});
}

async function* readFrames(input: ByteReader): AsyncGenerator<Buffer> {
  for (;;) {
    const length = (await input.readExactly(4, streamTruncatedError)).readUInt32BE();
    if (length === 0) return;
    yield* input.pieces(length);
  }
}

async function discard(chunks: AsyncIterator<Buffer>): Promise<void> {
  while (!(await chunks.next()).done);
}
