/** Reads and writes the file or block device of a new volume. */
import { constants } from 'node:fs';
import { type FileHandle, open, statfs } from 'node:fs/promises';
import { errorCode, writeAllAt } from '../../../host/files.ts';
import { addressOf, callOnThreadPool, nativeLibrary } from '../../../host/native/ffi.ts';
import { beginWriteBack } from '../../../host/native/write-back.ts';

/** Direct I/O needs offsets, lengths and addresses that are multiples of the sector size, which is at most this. */
const alignment = 4096;
/**
 * Magic numbers of ext4 and XFS. Elsewhere, direct I/O has side effects: btrfs no longer compresses, and network file
 * systems flush each write.
 */
const directFileSystems: readonly number[] = [0xef53, 0x58465342];

/** FALLOC_FL_KEEP_SIZE with FALLOC_FL_PUNCH_HOLE, which unmaps, and with FALLOC_FL_ZERO_RANGE, which writes. */
const zeroingModes = [0x01 | 0x02, 0x01 | 0x10];
const zeros = Buffer.alloc(64 * 1024);

const fallocate = nativeLibrary('libc.so.6', (library) =>
  library.func('int fallocate(int file, int mode, int64_t offset, int64_t length)'),
);

export class VolumeFile {
  /** Operations in progress that bypass the page cache. */
  private readonly uncached = new Set<Promise<unknown>>();

  private constructor(
    private readonly file: FileHandle,
    /** A second descriptor with O_DIRECT. */
    private readonly direct: FileHandle | undefined,
    private bypassesCache = direct !== undefined,
  ) {}

  /** With `bypassesCache`, writes use direct I/O until the first one that is not aligned. */
  static async open(path: string, bypassesCache: boolean): Promise<VolumeFile> {
    const file = await open(path, 'r+');
    const openDirect = async () =>
      (await file.stat()).isBlockDevice() || directFileSystems.includes((await statfs(path)).type)
        ? open(path, constants.O_RDWR | constants.O_DIRECT)
        : undefined;
    return new VolumeFile(file, bypassesCache ? await openDirect().catch(() => undefined) : undefined);
  }

  async size(): Promise<number> {
    return (await this.file.stat()).size;
  }

  truncate(size: number): Promise<void> {
    return this.file.truncate(size);
  }

  /** Reads into `target`, which is filled with zeros beyond the end of the file. */
  async read(offset: number, target: Buffer): Promise<void> {
    const handle = await this.handleFor(offset, target);
    let done = 0;
    const end = Math.min(target.length, (await this.size()) - offset);
    while (done < end) {
      const { bytesRead } = await handle.read(target, done, target.length - done, offset + done);
      if (bytesRead === 0) throw new Error('the file has become shorter');
      done += bytesRead;
    }
    target.fill(0, done);
  }

  async write(offset: number, data: Buffer): Promise<void> {
    const handle = await this.handleFor(offset, data);
    if (handle === this.direct && this.bypassesCache) {
      try {
        return await this.track(writeAllAt(handle, offset, data));
      } catch (error) {
        // The device needs a larger alignment.
        if (errorCode(error) !== 'EINVAL') throw error;
      }
    }
    await this.useCache();
    await writeAllAt(this.file, offset, data);
    // Start writeback now. Otherwise all the I/O would be left for the final sync.
    await beginWriteBack(this.file, offset, data.length);
  }

  /** Zeroes a range, and lets the device unmap it if that guarantees zeros. */
  async writeZeroes(offset: number, length: number): Promise<void> {
    const end = offset + length;
    const from = Math.min(end, Math.ceil(offset / alignment) * alignment);
    const to = Math.max(from, Math.floor(end / alignment) * alignment);
    const zeroRange = await fallocate();
    for (const mode of to > from ? zeroingModes : []) {
      if ((await this.track(callOnThreadPool(zeroRange, this.file.fd, mode, from, to - from))) !== 0)
        continue;
      await this.fillWithZeros(offset, from);
      return this.fillWithZeros(to, end);
    }
    // If fallocate has failed because of an I/O error, these writes report it.
    await this.fillWithZeros(offset, end);
  }

  /** Also flushes the device's cache, where direct writes may still be. */
  flush(): Promise<void> {
    return this.file.datasync();
  }

  async close(): Promise<void> {
    // A queued fallocate would otherwise apply to the next file that gets this descriptor.
    while (this.uncached.size > 0) await Promise.allSettled(this.uncached);
    await Promise.all([this.file.close(), this.direct?.close()]);
  }

  private track<T>(operation: Promise<T>): Promise<T> {
    this.uncached.add(operation);
    return operation.finally(() => this.uncached.delete(operation));
  }

  private async fillWithZeros(from: number, to: number): Promise<void> {
    for (let offset = from; offset < to; offset += zeros.length)
      await this.write(offset, zeros.subarray(0, to - offset));
  }

  private async handleFor(offset: number, memory: Buffer): Promise<FileHandle> {
    if (this.direct && this.bypassesCache) {
      const address = Number((await addressOf(memory)) % BigInt(alignment));
      if ([offset, memory.length, address].every((value) => value % alignment === 0)) return this.direct;
    }
    await this.useCache();
    return this.file;
  }

  /** Ends direct I/O for good. The kernel does not keep the page cache coherent with concurrent direct writes. */
  private async useCache(): Promise<void> {
    this.bypassesCache = false;
    await Promise.allSettled(this.uncached);
  }
}
