/** Writes the share of an increment that belongs to one storage, and adds segments as it grows. */

import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { usableBytes } from '../../storage/copy/waiting-for-space.ts';
import { bytesOf, type IncrementPart } from '../../transfer/increment/format.ts';
import { maxPayloadBytes } from './frames.ts';
import { type Segment, SegmentWriter, type StagingTask } from './segment.ts';
import { planSegment, stagingReserve } from './space.ts';

export class StorageStage {
  private readonly writers: SegmentWriter[] = [];
  private readonly payload = Buffer.allocUnsafe(maxPayloadBytes);
  private payloadBytes = 0;
  /** The bytes to leave free, by storage. */
  private readonly reserves = new Map<string, number>();

  constructor(
    private readonly services: GuestServices,
    private readonly place: { readonly job: string; readonly vmid: number; readonly storageId: string },
    private readonly otherStorages: readonly string[],
    private readonly task: StagingTask,
  ) {}

  get segments(): Segment[] {
    return this.writers.map(({ segment }) => ({ ...segment, forStorage: this.place.storageId }));
  }

  /** Copies a part with at most `maxRecordBytes` of data. */
  async add(part: IncrementPart): Promise<void> {
    const pieces = bytesOf(part);
    const length = pieces.reduce((sum, piece) => sum + piece.length, 0);
    if (length > maxPayloadBytes) throw new Error('the increment is damaged');
    if (this.payloadBytes + length > maxPayloadBytes) await this.writeFrame();
    for (const piece of pieces) this.payloadBytes += piece.copy(this.payload, this.payloadBytes);
  }

  async flush(): Promise<void> {
    // `add` always leaves its part in the buffer, so an empty buffer means that nothing is new.
    if (this.payloadBytes === 0) return;
    await this.writeFrame();
    await this.writers.at(-1)?.flush();
  }

  async close(): Promise<void> {
    await this.writers.at(-1)?.close();
  }

  /** The replica may take up all of a thick storage, where its merge needs no space. Its other storages then help out. */
  async addSegment(): Promise<SegmentWriter> {
    await this.close();
    const others = (await this.mergesInPlace()) ? this.otherStorages : [];
    let refusal: RyokanError | undefined;
    for (const storageId of [this.place.storageId, ...others]) {
      const status = await this.services.storage.usage(storageId);
      const reserveBytes = this.reserves.get(storageId) ?? stagingReserve(status);
      this.reserves.set(storageId, reserveBytes);
      const { size, neededBytes } = planSegment(this.stagedBytes, reserveBytes);
      if (status.available < neededBytes) {
        refusal ??= this.noSpace(neededBytes);
        continue;
      }
      await this.services.storage.makeRoom(storageId, neededBytes);
      const writer = await SegmentWriter.create(this.services, { ...this.place, storageId, size }, this.task);
      this.writers.push(writer);
      return writer;
    }
    throw refusal;
  }

  /** Checks the space again, because others write to the storage too. `extraBytes` is what the merge allocates. */
  async assertMergeFits(extraBytes: number): Promise<void> {
    if (this.writers.length === 0) return;
    await this.services.storage.makeRoom(this.place.storageId, extraBytes);
    const status = await (await this.driver()).status();
    // A merge that paused on a nearly full pool would block a failover.
    const usable = await usableBytes(this.services.storage, this.place.storageId, status);
    const largest = Math.max(...this.segments.map(({ bytes }) => bytes));
    const growthBytes = largest + (this.reserves.get(this.place.storageId) ?? 0) / 4;
    const neededBytes = extraBytes + ((await this.mergesInPlace()) ? 0 : growthBytes);
    if (usable < neededBytes) throw this.noSpace(neededBytes + status.available - usable);
  }

  private async writeFrame(): Promise<void> {
    this.task.signal.throwIfAborted();
    const last = this.writers.at(-1);
    const writer = last?.fits(this.payloadBytes) ? last : await this.addSegment();
    await writer.append(this.payload.subarray(0, this.payloadBytes));
    this.payloadBytes = 0;
  }

  private get stagedBytes(): number {
    return this.segments.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** A linked clone grows even on a thick storage. */
  private async mergesInPlace(): Promise<boolean> {
    const { thin, linkedClone } = (await this.driver()).capabilities;
    return !thin && linkedClone.length === 0;
  }

  private driver() {
    return this.services.storage.driver(this.place.storageId);
  }

  private noSpace(furtherBytes: number): RyokanError {
    const { storageId, vmid } = this.place;
    const needed = readableSize(Math.ceil(this.stagedBytes + furtherBytes));
    return new RyokanError(
      'no-space',
      msg`[replication.storageFull] storage '${storageId}' on node '${this.services.settings.node}' needs at least ${needed} of free space for the changes of VM ${vmid}. Free up space there`,
    );
  }
}
