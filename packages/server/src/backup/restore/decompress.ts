/** Reads a backup through the program that unpacks it. Which one that is, the first bytes say. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { open } from 'node:fs/promises';
import { Readable } from 'node:stream';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { type Compression, compressionOf } from '../../guests/lxc/template/compression.ts';
import { ByteReader } from '../../util/byte-reader.ts';

const unpackers: Readonly<Record<Compression, readonly [string, ...string[]]>> = {
  gz: ['gzip', '--decompress', '--stdout'],
  xz: ['xz', '--decompress', '--stdout'],
  zst: ['zstd', '--decompress', '--quiet', '--stdout'],
  bz2: ['bzip2', '--decompress', '--stdout'],
  lzo: ['lzop', '--decompress', '--stdout'],
};

/** Gives the unpacked content to `work`, which need not read all of it. */
export async function withUnpacked<T>(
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
    const [program, ...args] = unpackers[compression];
    const child = spawn(program, args, { stdio: [file.fd, 'pipe', 'pipe'] });
    let complaints = '';
    child.stderr?.on('data', (data) => {
      if (complaints.length < 4000) complaints += String(data);
    });
    const ended = once(child, 'close').catch((error: unknown) => {
      complaints = String(error);
    });
    const stop = () => child.kill('SIGKILL');
    signal?.addEventListener('abort', stop, { once: true });
    try {
      return await work(new ByteReader(child.stdout ?? Readable.from([])));
    } catch (error) {
      signal?.throwIfAborted();
      // What ends too early has its reason there.
      if (child.exitCode) throw unreadable(complaints, error);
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

const unreadable = (complaints: string, cause: unknown) =>
  new RyokanError(
    'failed',
    msg(
      'backup.unpackFailed',
    )`The backup is damaged and cannot be decompressed: ${complaints.trim().split('\n').at(-1) ?? ''}. Restore another backup`,
    { cause },
  );
