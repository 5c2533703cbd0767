/**
 * Reads a backup through an external decompressor. The format is detected from the first bytes of the file.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { open } from 'node:fs/promises';
import { Readable } from 'node:stream';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { type Compression, compressionOf } from '../../host/archive-compression.ts';
import { ByteReader } from '../../util/byte-reader.ts';

const decompressors: Readonly<Record<Compression, readonly [string, ...string[]]>> = {
  gz: ['gzip', '--decompress', '--stdout'],
  xz: ['xz', '--decompress', '--stdout'],
  zst: ['zstd', '--decompress', '--quiet', '--stdout'],
  bz2: ['bzip2', '--decompress', '--stdout'],
  lzo: ['lzop', '--decompress', '--stdout'],
};

/** Passes the decompressed content to `work`, which does not have to read all of it. */
export async function withDecompressed<T>(
  path: string,
  signal: AbortSignal | undefined,
  work: (bytes: ByteReader) => Promise<T>,
): Promise<T> {
  const file = await open(path, 'r');
  try {
    const compression = await compressionOf(file);
    if (compression === undefined) {
      const stream = file.createReadStream({ start: 0, highWaterMark: 1024 ** 2, autoClose: false });
      try {
        return await work(new ByteReader(stream));
      } finally {
        stream.destroy();
      }
    }
    const [program, ...args] = decompressors[compression];
    const child = spawn(program, args, { stdio: [file.fd, 'pipe', 'pipe'] });
    let stderr = '';
    child.stderr?.on('data', (data) => {
      if (stderr.length < 4000) stderr += String(data);
    });
    const ended = once(child, 'close').catch((error: unknown) => {
      stderr = String(error);
    });
    const stop = () => child.kill('SIGKILL');
    signal?.addEventListener('abort', stop, { once: true });
    try {
      return await work(new ByteReader(child.stdout ?? Readable.from([])));
    } catch (error) {
      signal?.throwIfAborted();
      // If the decompressor failed, its stderr explains why the stream ended early.
      if (child.exitCode) throw unreadable(stderr, error);
      throw error;
    } finally {
      signal?.removeEventListener('abort', stop);
      stop();
      child.stdout?.destroy();
      await ended;
    }
  } finally {
    await file.close();
  }
}

const unreadable = (stderr: string, cause: unknown) =>
  new RyokanError(
    'failed',
    msg(
      'backup.unpackFailed',
    )`The backup is damaged and cannot be decompressed: ${stderr.trim().split('\n').at(-1) ?? ''}. Restore another backup`,
    { cause },
  );
