/**
 * Decompresses a backup archive, or only its start. The format is detected from the first bytes of the file.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { open } from 'node:fs/promises';
import { constants, createGunzip, createZstdDecompress } from 'node:zlib';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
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

/**
 * Passes the decompressed content to `work`, which does not have to read all of it. The checksum is at the end of the
 * file, so the data is verified only once `work` has read to the end: that last read rejects if the decompressor failed.
 */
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
    const ended = once(child, 'close').then(
      ([code, killedBy]) => {
        if (code === 0) return undefined;
        return code === null ? notFinished(program, String(killedBy)) : damagedArchive(stderr);
      },
      (error: unknown) => notFinished(program, messageOf(error)),
    );
    async function* verifiedOutput(): AsyncGenerator<Buffer> {
      yield* child.stdout ?? [];
      const failure = await ended;
      if (failure) throw failure;
    }
    const stop = () => child.kill('SIGKILL');
    signal?.addEventListener('abort', stop, { once: true });
    try {
      return await work(new ByteReader(verifiedOutput()));
    } catch (error) {
      signal?.throwIfAborted();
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

export const damagedArchive = (stderr: string) =>
  new RyokanError(
    'failed',
    msg`[backup.unpackFailed] the backup is damaged and cannot be decompressed: ${stderr.trim().split('\n').at(-1) ?? ''}. Restore another backup`,
  );

const notFinished = (program: string, reason: string) =>
  new RyokanError(
    'failed',
    msg`[backup.decompressorFailed] the backup could not be decompressed because ${program} did not run to its end: ${reason}. Check that the program is installed and that the node has free memory`,
  );

/** Limits both the input and the output of `findInHead`. It covers two blocks of zstd. */
export const headBytes = 256 * 1024;
/** 8 MiB, as RFC 8878 recommends. */
const maxWindowLog = 23;

const inProcess = {
  gz: () => createGunzip(),
  zst: () => createZstdDecompress({ params: { [constants.ZSTD_d_windowLogMax]: maxWindowLog } }),
};

/**
 * Passes the decompressed start of the archive, which holds the guest's config, to `find`. This starts no program, because
 * a node with an empty index has thousands of archives to read. Returns undefined after any failure and for the other
 * kinds of compression. The caller then reads the archive with the usual program, which also explains what is wrong.
 */
export async function findInHead<T>(
  path: string,
  find: (bytes: ByteReader) => Promise<T | undefined>,
): Promise<T | undefined> {
  try {
    const head = await decompressedHead(path);
    return head && (await find(new ByteReader(inOnePiece(head))));
  } catch {
    return undefined;
  }
}

async function* inOnePiece(bytes: Buffer): AsyncGenerator<Buffer> {
  yield bytes;
}

async function decompressedHead(path: string): Promise<Buffer | undefined> {
  await using file = await open(path, 'r');
  const { size } = await file.stat();
  const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(Math.min(size, headBytes)), {
    position: 0,
  });
  const input = buffer.subarray(0, bytesRead);
  const compression = await compressionOf(file);
  if (compression === undefined) return input;
  if (compression !== 'gz' && compression !== 'zst') return undefined;
  const pieces: Buffer[] = [];
  let length = 0;
  // Data that does not compress would otherwise be reported as truncated.
  const wantedBytes = size > headBytes ? headBytes / 4 : headBytes;
  for await (const piece of inProcess[compression]().end(input) as AsyncIterable<Buffer>) {
    pieces.push(piece);
    length += piece.length;
    if (length >= wantedBytes) break;
  }
  return Buffer.concat(pieces);
}
