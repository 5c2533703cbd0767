/** Stages an increment until it is merged. The changes to each volume go to the storage of that volume. */
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { releaseBlockBuffer } from '../../storage/copy/blocks/buffers.ts';
import {
  type IncrementPart,
  isMark,
  maxRecordBytes,
  type SnapshotMark,
} from '../../transfer/increment/format.ts';
import { hasDisk } from '../target/snapshots.ts';
import { removeUncommittedData, stagingMark } from './cleanup.ts';
import type { Segment, StagingTask } from './segment.ts';
import { StorageStage } from './storage-stage.ts';

export interface StagedReplica {
  readonly job: string;
  readonly vmid: number;
  /** Volume IDs in the order of the increment's disk numbers. */
  readonly volids: readonly string[];
}

/** The caller must hold the replica's lock, await each call before the next, and call `close` in any case. */
export class StagedIncrement {
  private readonly stages = new Map<string, StorageStage>();
  private readonly marks: SnapshotMark[] = [];

  constructor(
    private readonly services: GuestServices,
    private readonly replica: StagedReplica,
    task: StagingTask,
  ) {
    const { job, vmid, volids } = replica;
    services.locks.mark?.(stagingMark(job));
    const all = [...new Set(volids.map((volid) => parseVolumeId(volid).storage))];
    for (const storageId of all) {
      const others = all.filter((id) => id !== storageId);
      this.stages.set(storageId, new StorageStage(services, { job, vmid, storageId }, others, task));
    }
  }

  get segments(): Segment[] {
    return [...this.stages.values()].flatMap(({ segments }) => segments);
  }

  /** Creates the first segments now, instead of when the first data arrives. */
  async prepare(): Promise<void> {
    for (const stage of this.stages.values()) await stage.addSegment();
  }

  async add(part: IncrementPart): Promise<void> {
    if (isMark(part)) {
      this.marks.push(part);
      for (const stage of this.stages.values()) await stage.add(part);
      return;
    }
    const { disk, offset, data: all } = part;
    const volid = this.replica.volids[disk];
    const stage = volid && this.stages.get(parseVolumeId(volid).storage);
    if (!stage) throw new Error('the increment names a disk that does not exist');
    if (!all) return stage.add(part);
    for (let at = 0; at < all.length; at += maxRecordBytes) {
      const data = all.subarray(at, at + maxRecordBytes);
      await stage.add({ disk, offset: offset + at, length: data.length, data });
    }
    releaseBlockBuffer(all);
  }

  /** Resolves when all parts are on disk. */
  async flush(): Promise<void> {
    for (const stage of this.stages.values()) await stage.flush();
  }

  /** Resolves if the increment may be committed: it is on disk, and the storages have space for the merge. */
  async finish(): Promise<void> {
    await this.flush();
    for (const [storageId, stage] of this.stages)
      await stage.assertMergeFits(await this.bytesForMarks(storageId));
  }

  /** Closes the segments, and removes them unless they are committed. */
  async close(): Promise<void> {
    await Promise.allSettled([...this.stages.values()].map((stage) => stage.close()));
    await removeUncommittedData(this.services, this.replica.job);
  }

  /** Returns what a thick storage allocates during the merge: the growth of volumes, and a full layer per snapshot. */
  private async bytesForMarks(storageId: string): Promise<number> {
    const { storage } = this.services;
    const { thin, liveSnapshot } = (await storage.driver(storageId)).capabilities;
    if (thin || this.marks.length === 0) return 0;
    let bytes = 0;
    for (const [disk, volid] of this.replica.volids.entries()) {
      if (parseVolumeId(volid).storage !== storageId) continue;
      const { size } = await storage.info(volid);
      const largest = Math.max(size, ...this.marks.map(({ sizes }) => sizes[disk] ?? 0));
      const snapshots = this.marks.filter(({ snapshot }) => hasDisk(snapshot, volid)).length;
      bytes += largest - size + (liveSnapshot === 'layers' ? snapshots * largest : 0);
    }
    return bytes;
  }
}
