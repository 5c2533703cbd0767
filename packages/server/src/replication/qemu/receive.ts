/** Target side of VM replication. Receives the changed blocks of the disks. */

import { once } from 'node:events';
import type { TLSSocket } from 'node:tls';
import { parallelConnections } from '../../transfer/connection-settings.ts';
import { type DataAddress, DataConnections } from '../../transfer/data-connections.ts';
import { digestParts, encodeDigests, withSize } from '../../transfer/increment/compared-disk.ts';
import {
  type IncrementPart,
  isMark,
  readSplitRecords,
  type SnapshotMark,
} from '../../transfer/increment/format.ts';
import { readLine } from '../../transfer/increment/lines.ts';
import { ByteReader } from '../../util/byte-reader.ts';
import { commitIncrement } from '../staging/pending.ts';
import { StagedIncrement } from '../staging/staged-increment.ts';
import type { IncomingReplica } from '../strategy.ts';
import { applyIncrement, fitVolumes, type ReplicaDisk, shrinkVolumes } from '../target/apply-increment.ts';
import { mergeIncrement, withPointInTime, writeReplica } from '../target/replica.ts';
import { withSource } from '../target/source-connection.ts';
import type { ReplicaGreeting, ReplicaHead } from './protocol.ts';

export function receiveDisks(incoming: IncomingReplica): Promise<void> {
  const { offer } = incoming;
  return withSource(incoming, async (connection, _server, host) => {
    // The source reads no digests while it waits for this node to zero an earlier disk. TCP detects a dead source.
    connection.setTimeout(0);
    const count = Math.min(offer.connections ?? 1, parallelConnections());
    const data = await DataConnections.accept(count, host);
    data.connections.closeWith(connection);
    await receiveIncrement(incoming, connection, data).finally(() => data.connections.close());
  });
}

async function receiveIncrement(
  { services, job, offer, replica, fresh, task }: IncomingReplica,
  connection: TLSSocket,
  data: { readonly address: DataAddress; readonly connections: DataConnections },
): Promise<void> {
  const { moments, snapshots = [], unfinished = [] } = replica;
  const volids = offer.volumes.map(({ volid }) => volid);
  const greeting: ReplicaGreeting = {
    moments,
    fresh,
    snapshots,
    unfinished: offer.volumes.flatMap(({ key, volid }) => (unfinished.includes(volid) ? [key] : [])),
    data: data.address,
    digestCounts: true,
  };
  connection.write(`${JSON.stringify(greeting)}\n`);
  const input = new ByteReader(connection);
  const head = JSON.parse(await readLine(input)) as ReplicaHead;
  const tailRecords = await fitVolumes(services, volids, head.sizes ?? offer.volumes.map(({ size }) => size));
  // An incomplete volume has no consistent state to protect, so its data is written directly instead of being
  // staged.
  const isDirect = (volid: string) => unfinished.includes(volid);
  const staged = volids.every(isDirect)
    ? undefined
    : new StagedIncrement(services, { job, vmid: offer.vmid, volids }, task);
  const result = { moment: head.moment, snapshots: offer.snapshots };
  try {
    const parts = (async function* () {
      yield* tailRecords;
      yield* readSplitRecords(input, data.connections);
    })();
    const direct = directParts(parts, volids, isDirect, staged);
    const newVolids = offer.volumes.flatMap(({ key, volid }) => (fresh.includes(key) ? [volid] : []));
    const compare = (disks: readonly ReplicaDisk[]) => {
      const comparing = sendDigests(connection, disks, head, task.signal);
      comparing.catch(() => connection.destroy());
      return comparing;
    };
    await applyIncrement(services, volids, direct, task, compare, newVolids);
    if (staged) {
      await staged.finish();
      await commitIncrement(services.paths, job, { ...result, volumes: volids, segments: staged.segments });
    }
  } finally {
    await staged?.close();
  }
  if (staged) await mergeIncrement(services, job, task);
  else await writeReplica(services.paths, job, withPointInTime(replica, result));
  await shrinkVolumes(services, offer.volumes);
}

/** Yields the parts that are written directly to volumes, and stages all others. */
export async function* directParts(
  parts: AsyncIterable<IncrementPart>,
  volids: readonly string[],
  isDirect: (volid: string) => boolean,
  staged: Pick<StagedIncrement, 'add'> | undefined,
): AsyncGenerator<IncrementPart> {
  for await (const part of parts) {
    if (!isMark(part)) {
      if (isDirect(volids[part.disk] ?? '')) yield part;
      else await staged?.add(part);
      continue;
    }
    // A direct volume is complete before the merge, which would zero it beyond the size of an earlier state.
    await staged?.add(markFor(part, volids, (volid) => !isDirect(volid)));
    const direct = markFor(part, volids, isDirect);
    if (direct.snapshot.disks.length > 0) yield direct;
  }
}

const markFor = (
  { snapshot, sizes }: SnapshotMark,
  volids: readonly string[],
  applies: (volid: string) => boolean,
): SnapshotMark => ({
  snapshot: { ...snapshot, disks: snapshot.disks.filter(({ volid }) => applies(volid)) },
  sizes: sizes.map((size, number) => (applies(volids[number] ?? '') ? size : 0)),
});

/** Sends the digests of the disks in `compare` mode, so that the source can compare them with its own. */
async function sendDigests(
  connection: TLSSocket,
  disks: readonly ReplicaDisk[],
  { modes, sizes = [] }: ReplicaHead,
  signal: AbortSignal,
): Promise<void> {
  for (const [index, disk] of disks.entries()) {
    if (modes[index] !== 'compare') continue;
    if (!('read' in disk)) throw new Error('the source compares a volume that has just been created');
    await digestParts(withSize(disk, sizes[index] ?? disk.size), signal, async (part) => {
      if (!connection.write(encodeDigests(part)))
        await Promise.race([once(connection, 'drain'), once(connection, 'close')]);
    });
  }
}
