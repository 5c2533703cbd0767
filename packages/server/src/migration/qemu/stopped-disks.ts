/**
 * Transfers the disks of a stopped VM as an increment, like a first replication. The target greets with the address of
 * its data connections, and the source sends a head and the records.
 */
import type { TLSSocket } from 'node:tls';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { type MustWait, pauseWriterWhile } from '../../host/process/pause-when-full.ts';
import { applyIncrement, fitVolumes } from '../../replication/target/apply-increment.ts';
import { openStream, type StreamAddress } from '../../storage/copy/streams/node-stream.ts';
import { withImage } from '../../storage/images/image-server.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { type DataAddress, DataConnections } from '../../transfer/data-connections.ts';
import { readSplitRecords } from '../../transfer/increment/format.ts';
import { readLine } from '../../transfer/increment/lines.ts';
import { IncrementWriter } from '../../transfer/increment/writer.ts';
import { ByteReader } from '../../util/byte-reader.ts';
import { RateLimit } from '../../util/rate-limit.ts';
import type { MovingVolume } from './offer.ts';

/** The disks in the order of their numbers in the records. Sizes are in bytes. */
type Head = readonly Pick<MovingVolume, 'key' | 'size'>[];

const lineOf = (value: DataAddress | Head): Buffer => Buffer.from(`${JSON.stringify(value)}\n`);

export interface SentDisks {
  readonly address: StreamAddress;
  readonly volumes: readonly MovingVolume[];
  /** In bytes per second. */
  readonly rateLimit: number | undefined;
  readonly mustWait: MustWait;
  /** Rejects with the error of the target's task, if that has failed. */
  readonly waitForTarget: () => Promise<void>;
}

export async function sendStoppedDisks(
  { storage, paths }: GuestServices,
  { address, volumes, rateLimit, mustWait, waitForTarget }: SentDisks,
  task: TaskContext,
): Promise<void> {
  const connection = await openStream(address, task.signal);
  // The target pauses by itself. Asking it makes this task report the wait too.
  const stopAsking = pauseWriterWhile(mustWait, () => {});
  let data: DataConnections | undefined;
  try {
    const input = new ByteReader(connection);
    data = DataConnections.connect(JSON.parse(await readLine(input)) as DataAddress);
    data.closeWith(connection);
    const writer = new IncrementWriter(connection, input, new RateLimit(rateLimit), task.signal, data);
    await writer.write(lineOf(volumes.map(({ key, size }) => ({ key, size }))));
    for (const [number, { volid }] of volumes.entries()) {
      const onProgress = (fraction: number) =>
        task.progress((number + fraction) / volumes.length, msg`[task.copyingVolume] copying '${volid}'`);
      const options = { name: volid, run: paths.run, signal: task.signal, undo: task.undo.bind(task) };
      await withImage(await storage.imageSource(volid), { ...options, excludesWriters: true }, (disk) =>
        writer.sendDisk({ number, disk, mode: 'all', changes: undefined, onProgress }),
      );
      task.log(msg`[migration.copied] copied '${volid}'`);
    }
    await writer.end();
    // The target closes the connection once it has all the data. The result of its task tells whether it has succeeded.
    await input.read(1).catch(() => {});
  } catch (error) {
    if (!task.signal.aborted && connection.destroyed) await waitForTarget();
    throw error;
  } finally {
    stopAsking();
    connection.destroy();
    await data?.close();
  }
}

export interface ReceivedDisks {
  readonly connection: TLSSocket;
  readonly host: string;
  readonly connections: number;
  /** IDs of the empty volumes, by the key that they have in the offer. */
  readonly volumes: ReadonlyMap<string, string>;
}

/** Resolves once all the data is on disk. */
export async function receiveStoppedDisks(
  services: GuestServices,
  { connection, host, connections, volumes }: ReceivedDisks,
  task: Pick<TaskContext, 'signal' | 'undo'>,
): Promise<void> {
  const data = await DataConnections.accept(connections, host);
  try {
    data.connections.closeWith(connection);
    connection.write(lineOf(data.address));
    const input = new ByteReader(connection);
    const head = JSON.parse(await readLine(input)) as Head;
    const volids = head.flatMap(({ key }) => volumes.get(key) ?? []);
    if (volids.length !== head.length || new Set(volids).size !== volumes.size)
      throw new Error('the other node does not send the volumes that it has offered');
    const tailRecords = await fitVolumes(
      services,
      volids,
      head.map(({ size }) => size),
    );
    const parts = (async function* () {
      yield* tailRecords;
      yield* readSplitRecords(input, data.connections);
    })();
    await applyIncrement(services, volids, parts, task, undefined, volids);
  } finally {
    await data.connections.close();
  }
}
