/** A segment is a temporary volume with a part of an increment, for the replica's volumes on one storage, usually its own. */
import { dirname } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { formatVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { volumeExists } from '../../guests/core/owned-volumes.ts';
import { syncFolder } from '../../host/files.ts';
import { newStagedName, StagedVolumes } from '../../storage/deletion/staged-volumes.ts';
import { imageFailure, type ServeOptions, withImage } from '../../storage/images/image-server.ts';
import { type NewImage, withNewImage } from '../../storage/images/image-writer.ts';
import { stagedFileUndo } from '../../storage/sources/uploads/undos.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { type IncrementPart, readLoggedRecords } from '../../transfer/increment/format.ts';
import { ByteReader } from '../../util/byte-reader.ts';
import { inDataFolder } from '../replica-files.ts';
import { encodeFrame, frameBytes, newFrameKey, readFrame } from './frames.ts';

export type StagingTask = Pick<TaskContext, 'signal' | 'undo'>;

export interface Segment {
  readonly volid: string;
  /** The storage whose volumes the changes belong to. Defaults to that of `volid`. */
  readonly forStorage?: string;
  /** See frames.ts. */
  readonly key: string;
  /** Length of the frames at the time of the commit. A rollback log may have grown since. */
  readonly bytes: number;
}

interface SegmentRequest {
  readonly job: string;
  readonly vmid: number;
  readonly storageId: string;
  readonly size: number;
}

const serveOptions = ({ paths }: GuestServices, volid: string, task: StagingTask): ServeOptions => ({
  name: volid,
  run: paths.run,
  signal: task.signal,
  undo: (name, args) => task.undo(name, args),
});

/** The volume has no undo, because it must outlive a task that fails after the commit. See cleanup.ts. */
async function allocateSegment(
  { storage, paths }: GuestServices,
  { job, vmid, storageId, size }: SegmentRequest,
  task: StagingTask,
): Promise<string> {
  const { imageFormats, flatNames } = (await storage.driver(storageId)).capabilities;
  const format = imageFormats.includes('raw') ? 'raw' : (imageFormats[0] ?? 'raw');
  const name = newStagedName(vmid) + (flatNames && format === 'raw' ? '' : `.${format}`);
  const volid = formatVolumeId(storageId, flatNames ? name : `${vmid}/${name}`);
  await inDataFolder(paths, new StagedVolumes(paths).add({ job, volid }));
  const onStaged = (path: string) => task.undo(stagedFileUndo, { path });
  await storage.allocate(storageId, { vmid, format, size, name, onStaged });
  return volid;
}

export class SegmentWriter {
  private readonly key = newFrameKey();
  private bytes = 0;

  private constructor(
    private readonly volid: string,
    private readonly size: number,
    private readonly disk: NewImage,
    /** Flushes and closes the volume. Idempotent. */
    readonly close: () => Promise<void>,
  ) {}

  static async create(
    services: GuestServices,
    request: SegmentRequest,
    task: StagingTask,
  ): Promise<SegmentWriter> {
    const volid = await allocateSegment(services, request, task);
    // A writer that paused on a nearly full pool would hold on to the space that the guests need.
    const { mustWait: _, ...image } = await services.storage.imageSource(volid);
    if (image.source.driver === 'file') {
      // On btrfs, the file is inside a subvolume, whose name must survive a power cut too.
      const folder = dirname(String(image.source.filename));
      for (const path of [folder, dirname(folder)]) await syncFolder(path);
    }
    return new Promise((resolve, reject) => {
      const keepOpen = (disk: NewImage) =>
        new Promise<void>((release) => {
          const close = () => {
            release();
            return closed;
          };
          resolve(new SegmentWriter(volid, request.size, disk, close));
        });
      const closed: Promise<void> = withNewImage(image, false, serveOptions(services, volid, task), keepOpen);
      closed.catch(reject);
    });
  }

  get segment(): Segment {
    return { volid: this.volid, key: this.key, bytes: this.bytes };
  }

  fits(payloadBytes: number): boolean {
    return this.bytes + frameBytes(payloadBytes) <= this.size;
  }

  async append(payload: Buffer): Promise<void> {
    const frame = encodeFrame(this.key, this.bytes, payload);
    await this.disk.write(this.bytes, frame).catch(this.fail);
    this.bytes += frame.length;
  }

  flush(): Promise<void> {
    return this.disk.flush().catch(this.fail);
  }

  /** Without a name, the error would be taken for one of the replica's volumes, which are open at the same time. */
  private readonly fail = (error: unknown): never => {
    throw error instanceof RyokanError ? error : imageFailure(this.volid, error);
  };
}

/** The storage responds, and does not have what was written to it. A read error is not a loss. */
export class LostSegmentError extends RyokanError {
  constructor(volid: string) {
    super(
      'state',
      msg`[replication.stagedLost] the staged changes in '${volid}' are missing or damaged, so the replica is incomplete. The next replication run repairs it`,
    );
  }
}

export async function withSegmentParts(
  services: GuestServices,
  { volid, key, bytes }: Segment,
  task: StagingTask,
  work: (parts: AsyncIterable<IncrementPart>) => Promise<void>,
): Promise<void> {
  if (!(await volumeExists(services, volid))) throw new LostSegmentError(volid);
  await withImage(await services.storage.imageSource(volid), serveOptions(services, volid, task), (disk) => {
    async function* payloads(): AsyncGenerator<Buffer> {
      for (let offset = 0; ;) {
        const payload = await readFrame(disk, key, offset);
        if (!payload && offset < bytes) throw new LostSegmentError(volid);
        if (!payload) return;
        offset += frameBytes(payload.length);
        yield payload;
      }
    }
    return work(readLoggedRecords(new ByteReader(payloads())));
  });
}
