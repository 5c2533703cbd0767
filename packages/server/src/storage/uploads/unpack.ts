/** Decompresses a file, with a limit on the output size. */
import { createReadStream } from 'node:fs';
import { open } from 'node:fs/promises';
import { Transform, type TransformCallback } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { ExecError, run } from '../../host/process/exec.ts';
import { readableSize } from '../../util/readable-size.ts';

export type Compression = 'gz' | 'bz2' | 'lzo' | 'zst';

export interface UnpackOptions {
  /** Maximum size of the decompressed output. */
  readonly maxBytes: number;
  readonly signal?: AbortSignal;
}

/** Decompresses `source` into the new file `target`. Rejects with 'no-space' or 'failed'. */
export async function unpack(
  compression: Compression,
  source: string,
  target: string,
  options: UnpackOptions,
): Promise<void> {
  const { signal } = options;
  try {
    if (compression === 'gz') {
      const output = (await open(target, 'wx', 0o600)).createWriteStream();
      const steps = [
        createReadStream(source),
        createGunzip(),
        new SizeLimiter(options.maxBytes),
        output,
      ] as const;
      await pipeline(...steps, signal ? { signal } : {});
    } else await unpackWithTool(compression, source, target, options);
  } catch (error) {
    if (error instanceof RyokanError || signal?.aborted) throw error;
    throw new RyokanError(
      'failed',
      msg('storage.unpackFailed')`cannot unpack the file as ${compression}: ${textOf(error)}`,
      {
        cause: error,
      },
    );
  }
}

class SizeLimiter extends Transform {
  private done = 0;
  constructor(private readonly maxBytes: number) {
    super();
  }
  override _transform(chunk: Buffer, _encoding: BufferEncoding, callback: TransformCallback): void {
    this.done += chunk.length;
    if (this.done > this.maxBytes) callback(tooLargeError(this.maxBytes));
    else callback(null, chunk);
  }
}

const tools = { bz2: 'bzip2', lzo: 'lzop', zst: 'zstd' } as const;

/**
 * Enforces the size limit with an rlimit, so the kernel kills the tool with SIGXFSZ if it writes too much.
 */
async function unpackWithTool(
  compression: keyof typeof tools,
  source: string,
  target: string,
  { maxBytes, signal }: UnpackOptions,
): Promise<void> {
  const tool = tools[compression];
  // bzip2 has no option for the output file. It strips the extension from the source name.
  const args = compression === 'bz2' ? ['-dk', source] : ['-d', '-q', '-o', target, source];
  if (compression === 'bz2' && source !== `${target}.bz2`)
    throw new Error('source must be the target with .bz2');
  try {
    await run('prlimit', [`--fsize=${maxBytes}`, '--core=0', tool, ...args], signal ? { signal } : {});
  } catch (error) {
    if (!(error instanceof ExecError)) throw error;
    if (/ended by SIGXFSZ|file too large/i.test(`${error.message} ${error.stderr}`))
      throw tooLargeError(maxBytes);
    if (/failed to execute/.test(error.stderr)) {
      throw new RyokanError(
        'unsupported',
        msg('storage.noUnpacker')`The program '${tool}' is not installed on this node.`,
        { cause: error },
      );
    }
    throw error;
  }
}

const tooLargeError = (maxBytes: number) =>
  new RyokanError(
    'no-space',
    msg(
      'storage.unpackedTooLarge',
    )`The unpacked file does not fit into the free space (${readableSize(maxBytes)}).`,
  );
