/** The file that a backup is written to, through the program that packs it. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { type FileHandle, open } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { politely } from '../host/process/ionice.ts';

export type Compression = 'zstd' | 'gzip' | 'lzo' | 'none';

/** What stands behind `.vma` or `.tar` in the name. */
export const endings: Readonly<Record<Compression, string>> = {
  zstd: '.zst',
  gzip: '.gz',
  lzo: '.lzo',
  none: '',
};

export interface PackOptions {
  readonly compression: Compression;
  /** Threads of zstd; 0 for half of the processors. */
  readonly threads: number;
  /** Priority of disk access, 0 (high) to 7; 8 when nobody else needs the disk. */
  readonly ionice: number;
}

function packer({ compression, threads }: PackOptions): string[] {
  const half = Math.max(1, Math.floor(availableParallelism() / 2));
  if (compression === 'zstd') return ['zstd', '-1', '--quiet', `--threads=${threads || half}`, '--stdout'];
  return compression === 'gzip' ? ['gzip', '--fast', '--stdout'] : ['lzop', '--fast', '--stdout'];
}

export class PackedFile {
  /** Bytes that went in. */
  taken = 0;
  private complaints = '';
  private readonly ended: Promise<unknown> | undefined;

  private constructor(
    private readonly file: FileHandle,
    private readonly program: ChildProcess | undefined,
  ) {
    program?.stderr?.on('data', (data) => {
      if (this.complaints.length < 4000) this.complaints += String(data);
    });
    program?.stdin?.on('error', () => {});
    this.ended =
      program &&
      once(program, 'close').then(
        ([code]) => code,
        (error: unknown) => {
          this.complaints = messageOf(error);
          return -1;
        },
      );
  }

  /** Begins a new file. */
  static async create(path: string, options: PackOptions): Promise<PackedFile> {
    const file = await open(path, 'wx', 0o600);
    if (options.compression === 'none') return new PackedFile(file, undefined);
    const [program, args] = politely(options.ionice, packer(options));
    return new PackedFile(file, spawn(program, args, { stdio: ['pipe', file.fd, 'pipe'] }));
  }

  /** The bytes may be overwritten when this has resolved. Rejects with 'no-space' when the storage is full. */
  async write(bytes: Buffer): Promise<void> {
    this.taken += bytes.length;
    const { program } = this;
    if (!program) {
      for (let offset = 0; offset < bytes.length; ) {
        const { bytesWritten } = await this.file.write(bytes, offset).catch((error: unknown) => {
          throw this.failure(messageOf(error), error);
        });
        offset += bytesWritten;
      }
      return;
    }
    await new Promise<void>((resolve, reject) => {
      program.stdin?.write(bytes, (error) => (error ? reject(error) : resolve()));
    }).catch(async (error: unknown) => {
      await this.ended;
      throw this.failure(this.complaints || messageOf(error), error);
    });
  }

  /** Resolves with the size of the file when all of it is there. */
  async finish(): Promise<number> {
    this.program?.stdin?.end();
    if ((await this.ended) !== undefined && (await this.ended) !== 0) throw this.failure(this.complaints);
    return (await this.file.stat()).size;
  }

  /** Ends the program, if it still runs. */
  async close(): Promise<void> {
    this.program?.kill('SIGKILL');
    await this.ended;
    await this.file.close();
  }

  private failure(reason: string, cause?: unknown): RyokanError {
    if (/No space left on device|Disk quota exceeded|ENOSPC|EDQUOT/.test(reason)) return storageFull(cause);
    const line = reason.trim().split('\n').at(-1) ?? '';
    return new RyokanError('failed', msg('backup.notWritten')`The backup could not be written: ${line}`, {
      cause,
    });
  }
}

export const storageFull = (cause: unknown): RyokanError =>
  new RyokanError(
    'no-space',
    msg('backup.storageFull')`The backup storage is full. Remove old backups or choose another storage`,
    { cause },
  );
