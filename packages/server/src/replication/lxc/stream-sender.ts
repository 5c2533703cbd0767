/** Sends the volumes of a container that both nodes can exchange as snapshot streams. */
import type { Duplex } from 'node:stream';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { messageOf } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { ExecError } from '../../host/process/exec.ts';
import { isSyncPoint, type SnapshotStep } from '../../storage/copy/streams/snapshot-streams.ts';
import { RateLimit } from '../../util/rate-limit.ts';
import { changeReplicationState } from '../job-state.ts';
import type { ReplicaVolume } from '../protocol.ts';
import type { OutgoingReplica } from '../strategy.ts';
import { hasDisk } from '../target/snapshots.ts';
import type { ReplicaDescription, StreamHeader, StreamResponse, TreesPlan } from './protocol.ts';
import { planStreams, type StreamChain } from './stream-plan.ts';
import { isPointOf, recordSyncPoint, type StreamedVolume, streamedVolume } from './sync-points.ts';

/** A full stream cannot be resumed. After this many attempts, the job uses rsync, which can. */
const maxFullStreams = 3;
/** A complete replica without a base is sent again only up to this size, because it ages in the meantime. */
const maxResentBytes = 32 * 1024 ** 3;
const progressIntervalMs = 1000;

/** The storage tool of either node has failed, while the connection is intact. */
export class StreamRefusedError extends Error {
  constructor(
    readonly volid: string,
    reason: string,
  ) {
    super(reason);
  }
}

export interface ControlConnection {
  readonly socket: Duplex;
  readResponse(): Promise<string>;
}

type PlannedVolume = ReplicaVolume & StreamedVolume & StreamChain & { readonly expectedBytes?: number };

export class StreamSender {
  private readonly planned: PlannedVolume[] = [];
  /** See `ReplicationState.fullStreams`. */
  fullStreams: number;

  /** `point` is the name of this run's sync point. */
  constructor(
    private readonly outgoing: OutgoingReplica,
    private readonly point: string,
  ) {
    this.fullStreams = outgoing.previous.fullStreams ?? 0;
  }

  has = ({ volid }: ReplicaVolume): boolean => this.planned.some((volume) => volume.volid === volid);

  /** Chooses the volumes to stream. `refused` are the IDs of those whose stream has failed in this run. */
  async plan(replica: ReplicaDescription, refused: readonly string[]): Promise<TreesPlan> {
    const { services, job, volumes } = this.outgoing;
    let lacksBase = refused.length > 0;
    for (const candidate of volumes.filter(({ volid }) => !refused.includes(volid))) {
      const volume = await this.planVolume(candidate, replica);
      if (!volume) continue;
      lacksBase ||= volume.base === undefined;
      if (volume.base !== undefined || this.allowsFullStream(volume, replica)) this.planned.push(volume);
    }
    if (!lacksBase) this.fullStreams = 0;
    else if (refused.length > 0 || this.planned.some(({ base }) => base === undefined)) {
      const fullStreams = ++this.fullStreams;
      await changeReplicationState(services.store, job, (state) => ({ ...state, fullStreams }));
    }
    const kept = ({ snapshots }: PlannedVolume) => [
      this.point,
      ...snapshots.map(({ name }) => name).filter((name) => isSyncPoint(name) && !isPointOf(job.id, name)),
    ];
    return { streamed: Object.fromEntries(this.planned.map((volume) => [volume.volid, kept(volume)])) };
  }

  private async planVolume(
    volume: ReplicaVolume,
    replica: ReplicaDescription,
  ): Promise<PlannedVolume | undefined> {
    const { services, job } = this.outgoing;
    const { volid } = volume;
    const own = await streamedVolume(services, volid);
    if (!own) return undefined;
    const { streams, snapshots } = own;
    // A failed run keeps its sync point, because only the target knows whether it has arrived.
    for (const { name, id } of snapshots)
      if (isPointOf(job.id, name) && !replica.receivers[volid]?.snapshots.some((other) => other.id === id))
        await streams.removePoint(own.name, name);
    const wanted = this.outgoing.snapshots.filter((one) => hasDisk(one, volid)).map(({ name }) => name);
    const { format, isLinear } = streams;
    const chain = planStreams({ job: job.id, volid, format, isLinear, snapshots, wanted }, replica);
    if (!chain || !(await streams.canSend(own.name))) return undefined;
    for (const snapshot of chain.missing) if (!(await streams.canSend(own.name, snapshot))) return undefined;
    if (chain.base !== undefined) return { ...volume, ...own, ...chain };
    // Without quotas, btrfs reports no usage for a subvolume.
    const driver = await services.storage.driver(parseVolumeId(volid).storage);
    const expectedBytes = (await driver.info(own.name)).used || (await driver.status()).used;
    return { ...volume, ...own, ...chain, expectedBytes };
  }

  private allowsFullStream(
    { volid, expectedBytes = 0 }: PlannedVolume,
    replica: ReplicaDescription,
  ): boolean {
    const { job, guest } = this.outgoing;
    if (this.fullStreams >= maxFullStreams) return false;
    if (!replica.complete.includes(volid)) return true;
    // The run of a stopped container may be the downtime of a migration, or delay the shutdown of the node.
    if (!guest.isRunning() || job.rate !== undefined) return false;
    const totalBytes = this.planned.reduce((sum, other) => sum + (other.expectedBytes ?? 0), expectedBytes);
    return totalBytes <= Math.min(maxResentBytes, (replica.receivers[volid]?.availableBytes ?? 0) / 2);
  }

  /** Sends the existing snapshots that the target lacks. */
  async sendMissing(control: ControlConnection): Promise<void> {
    for (const volume of this.planned)
      for (const [index, snapshot] of volume.missing.entries()) {
        const disks = this.outgoing.snapshots.find(({ name }) => name === snapshot)?.disks;
        const size = volume.size && (disks?.find(({ volid }) => volid === volume.volid)?.size || volume.size);
        await this.send(control, volume, { snapshot, base: volume.missing[index - 1] ?? volume.base, size });
      }
  }

  /** The container must be frozen or stopped. */
  async createPoints(): Promise<void> {
    for (const { volid, name, streams } of this.planned) {
      await recordSyncPoint(this.outgoing.services.paths, volid, this.point);
      await streams.createPoint(name, this.point);
    }
  }

  async sendPoints(control: ControlConnection): Promise<void> {
    for (const volume of this.planned) {
      // The container has kept running since the plan was made.
      if (!(await volume.streams.canSend(volume.name, this.point)))
        throw new StreamRefusedError(volume.volid, 'a stream would not reproduce its files');
      const base = volume.missing.at(-1) ?? volume.base;
      await this.send(control, volume, { snapshot: this.point, base, size: volume.size });
    }
  }

  private async send(control: ControlConnection, volume: PlannedVolume, step: SnapshotStep): Promise<void> {
    const { task } = this.outgoing;
    const { volid, streams } = volume;
    const header: StreamHeader = { volid, step, isCurrent: step.snapshot === this.point };
    control.socket.write(`${JSON.stringify(header)}\n`);
    // A refusal can arrive at any time. The caller then closes the connection, which ends the sending tool.
    const confirmed = control.readResponse().then((line) => {
      const { refusal } = JSON.parse(line) as StreamResponse;
      if (refusal !== undefined) throw new StreamRefusedError(volid, refusal);
    });
    const written = this.writeFrames(control.socket, volume, step).catch(async (error: unknown) => {
      task.signal.throwIfAborted();
      if (error instanceof ExecError) throw new StreamRefusedError(volid, messageOf(error));
      // Only the target knows why it has closed the connection.
      if (control.socket.destroyed) await confirmed;
      throw error;
    });
    const size = readableSize((await Promise.all([written, confirmed]))[0]);
    const state = header.isCurrent ? volid : `${volid}@${step.snapshot}`;
    task.log(
      step.base === undefined
        ? msg`[replication.sentFull] sent all of '${state}' with ${streams.format}: ${size}`
        : msg`[replication.sentChanges] sent the changes of '${state}' with ${streams.format}: ${size}`,
    );
  }

  /** Returns the length of the stream in bytes. */
  private async writeFrames(socket: Duplex, volume: PlannedVolume, step: SnapshotStep): Promise<number> {
    const { job, task } = this.outgoing;
    const limit = new RateLimit(job.rate && job.rate * 1024 ** 2);
    let sentBytes = 0;
    let reportedAtMs = Number.NEGATIVE_INFINITY;
    const writeFrame = async (bytes: Buffer) => {
      await limit.throttle(bytes.length, task.signal);
      const length = Buffer.alloc(4);
      length.writeUInt32BE(bytes.length);
      await new Promise<void>((resolve, reject) => {
        socket.write(Buffer.concat([length, bytes]), (error) => (error ? reject(error) : resolve()));
      });
      sentBytes += bytes.length;
      if (performance.now() - reportedAtMs < progressIntervalMs) return;
      reportedAtMs = performance.now();
      const fraction = volume.expectedBytes ? Math.min(1, sentBytes / volume.expectedBytes) : 0;
      task.progress(
        (this.planned.indexOf(volume) + fraction) / this.planned.length,
        `${volume.key}: ${readableSize(sentBytes)}`,
      );
    };
    await volume.streams.send(volume.name, step, writeFrame, task.signal);
    await writeFrame(Buffer.alloc(0));
    return sentBytes;
  }
}
