/** Writes a compressed backup file. */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import pLimit, { type LimitFunction } from 'p-limit';
import { isNoSpace } from '../../host/files.ts';
import { withPooledBuffer } from '../../host/native/buffer-pool.ts';
import { maxComputeThreads } from '../../host/native/compute.ts';
import { beginWriteBack } from '../../host/native/write-back.ts';
import { compressFrame } from '../../host/native/zstd.ts';
import { ioniceCommand } from '../../host/process/ionice.ts';
import { storageFull, type TargetSpace } from './space/target-space.ts';

export type Compression = 'zstd' | 'gzip' | 'lzo' | 'none';

/** File name suffix that follows `.vma` or `.tar`. */
export const compressionSuffixes: Readonly<Record<Compression, string>> = {
  zstd: '.zst',
  gzip: '.gz',
  lzo: '.lzo',
  none: '',
};

export interface CompressOptions {
  readonly compression: Compression;
  /** Number of zstd threads, or 0 for half of the CPUs. */
  readonly threads: number;
  /** I/O priority from 0 (highest) to 7, or 8 for the idle class. */
  readonly ionice: number;
  /**
   * Set if the format accepts the written parts in any order, and detects a missing part. zstd then runs in-process and
   * makes a frame of each part, so that no single thread has to pass on all the data.
   */
  readonly hasIndependentParts?: boolean;
}

const zstdThreads = ({ threads }: CompressOptions): number =>
  threads || Math.max(1, Math.floor(availableParallelism() / 2));

function compressorCommand(options: CompressOptions): string[] {
  const { compression } = options;
  if (compression === 'zstd')
    return ['zstd', '-1', '--quiet', `--threads=${zstdThreads(options)}`, '--stdout'];
  return compression === 'gzip' ? ['gzip', '--fast', '--stdout'] : ['lzop', '--fast', '--stdout'];
}

/**
 * Length of the end of an uncompressed stream that is only sent once the backup has succeeded. tar completes its
 * archive even if it could not read a file, and the receiver would restore that as a whole backup. The length exceeds
 * tar's end marker and padding, and leaves a partial block.
 */
const withheldBytes = 1024 + 10_240 + 1;

/** Number of uncompressed bytes between two checks of the free space. */
const spaceCheckBytes = 1024 ** 2;

export class CompressedFile {
  /** Number of uncompressed bytes written so far. */
  taken = 0;
  private stderr = '';
  private space: TargetSpace | undefined;
  private nextSpaceCheck = 0;
  private takenAtSync = 0;
  /** The bytes that `finish` sends. Only set for an uncompressed stream to a FIFO. */
  private withheld: Buffer | undefined;
  private readonly ended: Promise<unknown> | undefined;
  private readonly compressors: LimitFunction;
  private readonly writes = pLimit(1);

  private constructor(
    private readonly file: FileHandle,
    private readonly program: ChildProcess | undefined,
    /** Number of parts that are compressed in-process at a time. 0 if none are. */
    readonly threads = 0,
  ) {
    this.compressors = pLimit(Math.max(1, threads));
    program?.stderr?.on('data', (data) => {
      if (this.stderr.length < 4000) this.stderr += String(data);
    });
    program?.stdin?.on('error', () => {});
    this.ended =
      program &&
      once(program, 'close').then(
        ([code]) => code,
        (error: unknown) => {
          this.stderr = messageOf(error);
          return -1;
        },
      );
  }

  /** Creates a new file. Rejects if it already exists. */
  static async create(path: string, options: CompressOptions, space?: TargetSpace): Promise<CompressedFile> {
    const output = CompressedFile.on(await open(path, 'wx', 0o600), options);
    output.space = space;
    return output;
  }

  /** Writes to a FIFO. Rejects if nothing reads it. */
  static async toPipe(path: string, options: CompressOptions): Promise<CompressedFile> {
    // A blocking open would wait forever for a reader that has exited, but the writes must block.
    const probe = await open(path, constants.O_WRONLY | constants.O_NONBLOCK).catch((cause: unknown) => {
      throw noReader(cause);
    });
    try {
      if (!(await probe.stat()).isFIFO()) throw noReader();
      const output = CompressedFile.on(await open(path, constants.O_WRONLY), options);
      if (options.compression === 'none') output.withheld = Buffer.alloc(0);
      return output;
    } finally {
      await probe.close();
    }
  }

  private static on(file: FileHandle, options: CompressOptions): CompressedFile {
    if (options.compression === 'none') return new CompressedFile(file, undefined);
    if (options.compression === 'zstd' && options.hasIndependentParts)
      return new CompressedFile(file, undefined, Math.min(zstdThreads(options), maxComputeThreads));
    const [program, args] = ioniceCommand(options.ionice, compressorCommand(options));
    return new CompressedFile(file, spawn(program, args, { stdio: ['pipe', file.fd, 'pipe'] }));
  }

  /**
   * Writes data. The caller may reuse the buffer once the promise resolves. Rejects with 'no-space' if the
   * storage is full. Concurrent calls need `hasIndependentParts`.
   */
  write(bytes: Buffer): Promise<void> {
    const append = (encoded: Buffer) => this.writes(() => this.append(encoded, bytes.length));
    if (this.threads === 0) return append(bytes);
    return withPooledBuffer(async (memory) =>
      append(await this.compressors(() => compressFrame(bytes, memory))),
    );
  }

  private async append(bytes: Buffer, uncompressedBytes: number): Promise<void> {
    this.taken += uncompressedBytes;
    if (this.space && this.taken >= this.nextSpaceCheck) await this.assertSpace(this.space);
    if (!this.withheld) return this.send(bytes);
    const all = Buffer.concat([this.withheld, bytes]);
    this.withheld = all.subarray(-withheldBytes);
    await this.send(all.subarray(0, -withheldBytes));
  }

  private async assertSpace(space: TargetSpace): Promise<void> {
    this.nextSpaceCheck = this.taken + spaceCheckBytes;
    // On btrfs and NFS, the free space does not reflect data that is still in the page cache.
    if (await space.fits(this.taken - this.takenAtSync)) return;
    await this.file.datasync().catch((error: unknown) => {
      throw this.failure(messageOf(error), error);
    });
    this.takenAtSync = this.taken;
    await space.assertFits(0);
  }

  private async send(bytes: Buffer): Promise<void> {
    const { program } = this;
    if (!program) {
      for (let offset = 0; offset < bytes.length;) {
        const { bytesWritten } = await this.file.write(bytes, offset).catch((error: unknown) => {
          throw this.failure(messageOf(error), error);
        });
        offset += bytesWritten;
      }
      // Otherwise the disk would be idle until `finish`.
      if (this.threads > 0) await beginWriteBack(this.file);
      return;
    }
    await new Promise<void>((resolve, reject) => {
      program.stdin?.write(bytes, (error) => (error ? reject(error) : resolve()));
    }).catch(async (error: unknown) => {
      await this.ended;
      throw this.failure(this.stderr || messageOf(error), error);
    });
  }

  /** Waits until all data is on disk and returns the file size, which is 0 for a FIFO. */
  async finish(): Promise<number> {
    if (this.withheld) await this.send(this.withheld);
    this.program?.stdin?.end();
    if ((await this.ended) !== undefined && (await this.ended) !== 0) throw this.failure(this.stderr);
    if ((await this.file.stat()).isFIFO()) return 0;
    // This must be the writable handle, because the SMB client ignores fsync on a read-only one.
    await this.file.sync().catch((error: unknown) => {
      throw this.failure(messageOf(error), error);
    });
    return (await this.file.stat()).size;
  }

  /** Kills the compressor if it is still running, and closes the file. */
  async close(): Promise<void> {
    this.program?.kill('SIGKILL');
    await this.ended;
    await this.file.close();
  }

  private failure(reason: string, cause?: unknown): RyokanError {
    const isFull = isNoSpace(cause) || /No space left on device|Disk quota exceeded/.test(reason);
    if (isFull && this.space) return storageFull(this.space.name, cause);
    const line = reason.trim().split('\n').at(-1) ?? '';
    return new RyokanError('failed', msg`[backup.notWritten] the backup could not be written: ${line}`, {
      cause,
    });
  }
}

const noReader = (cause?: unknown): RyokanError =>
  new RyokanError(
    'failed',
    msg`[backup.noReader] the backup cannot be sent, because nothing reads the pipe`,
    {
      cause,
    },
  );
