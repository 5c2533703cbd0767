/** Reads and decompresses parts of files. */
import { type FileHandle, open, rm } from 'node:fs/promises';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { type Compression, decompressCommand } from '../../../host/archive-compression.ts';
import { run } from '../../../host/process/exec.ts';
import { sandboxed } from '../../../host/process/sandbox.ts';
import { stagingPath } from '../uploads/staging.ts';
import { asDamage, damaged } from './errors.ts';
import type { ScratchSpace } from './scratch-space.ts';

/** A range of bytes in an open file. */
export interface Blob {
  readonly file: FileHandle;
  readonly start: number;
  readonly size: number;
}

export const chunkBytes = 1024 ** 2;

export const wholeFile = async (file: FileHandle): Promise<Blob> => ({
  file,
  start: 0,
  size: (await file.stat()).size,
});

export async function readBlob({ file, start, size }: Blob): Promise<Buffer> {
  const buffer = Buffer.allocUnsafe(size);
  for (let done = 0; done < size;) {
    const { bytesRead } = await file.read(buffer, done, size - done, start + done);
    if (bytesRead === 0) throw damaged('the file ends too early');
    done += bytesRead;
  }
  return buffer;
}

/** Splits a blob into parts of at most `length` bytes. */
export function* partsOf({ file, start, size }: Blob, length = chunkBytes): Generator<Blob> {
  for (let done = 0; done < size; done += length)
    yield { file, start: start + done, size: Math.min(length, size - done) };
}

export async function* chunksOf(
  blob: Blob,
  signal?: AbortSignal,
  length = chunkBytes,
): AsyncGenerator<Buffer> {
  for (const part of partsOf(blob, length)) {
    signal?.throwIfAborted();
    yield await readBlob(part);
  }
}

/** Passes the content to `write`, decompressed if `compression` is set. An error of `write` ends the work. */
export async function decompress(
  blob: Blob,
  compression: Compression | undefined,
  write: (bytes: Buffer) => Promise<void>,
  signal?: AbortSignal,
): Promise<void> {
  const input = chunksOf(blob, signal);
  const drain = async (output: AsyncIterable<Buffer>) => {
    for await (const bytes of output) await write(bytes);
  };
  try {
    if (compression === undefined) return await drain(input);
    // zlib is much faster than gzip(1).
    if (compression === 'gz') return await pipeline(input, createGunzip({ chunkSize: chunkBytes }), drain);
    const [program, ...args] = decompressCommand(compression);
    const command = await sandboxed({ read: {}, memory: 2 * 1024 ** 3 }, `/usr/bin/${program}`, args);
    await run(command.program, command.args, {
      inputFrom: input,
      onData: write,
      ...(signal ? { signal } : {}),
    });
  } catch (error) {
    signal?.throwIfAborted();
    throw asDamage(error);
  }
}

/** Temporary files without a name, which disappear even if the process is killed. */
export class ScratchFiles {
  private readonly files: FileHandle[] = [];

  constructor(private readonly space: ScratchSpace) {}

  async decompress(blob: Blob, compression: Compression, signal?: AbortSignal): Promise<Blob> {
    const path = stagingPath(this.space.folder);
    const file = await open(path, 'wx+', 0o600);
    this.files.push(file);
    await rm(path);
    const write = async (bytes: Buffer) => {
      await this.space.take(bytes.length);
      await file.writeFile(bytes);
    };
    await decompress(blob, compression, write, signal);
    return wholeFile(file);
  }

  async close(): Promise<void> {
    await Promise.all(this.files.map((file) => file.close()));
  }
}
