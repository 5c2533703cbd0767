/**
 * Decompresses an untrusted file, or extracts the one image in an archive. The programs run in the sandbox and can
 * write only to their stdout, so the names and links in an archive never reach the file system.
 */

import { createReadStream, existsSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { basename } from 'node:path';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { isDiskImageName, type PackedFormat } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { ExecError, type RunOptions, type RunResult, run } from '../../../host/process/exec.ts';
import { sandboxed } from '../../../host/process/sandbox.ts';
import type { MakeRoomIn } from '../../core/space-reservations.ts';
import type { ByteRange } from '../../images/untrusted-image.ts';
import { isMacMetadata } from '../import/tar-index.ts';
import { sevenZip } from './seven-zip.ts';
import { SparseOutput } from './sparse-output.ts';
import { asDiskFullError } from './staging.ts';

export type Packing = PackedFormat | 'lzo';

export interface UnpackOptions {
  /** Maximum size of the output. */
  readonly maxBytes?: number;
  readonly makeRoomIn?: MakeRoomIn | undefined;
  /** Stops without an error once the output has this size. */
  readonly stopAfterBytes?: number | undefined;
  /** True if `source` is only the beginning of a file, so that its sudden end is expected. */
  readonly isPartial?: boolean;
  /** Location of the data within `source`. A zip archive cannot be read this way. */
  readonly range?: ByteRange | undefined;
  readonly signal?: AbortSignal;
  /** Called with the fraction completed, from 0 to 1, and the size of the output so far. */
  readonly onProgress?: (fraction: number, bytes: number) => void;
}

export interface Unpacked {
  /** Name of the image in the archive. Undefined if the file was only compressed. */
  readonly member: string | undefined;
  /** True if the output may be only the beginning of the content. */
  readonly isPartial: boolean;
}

type Command = readonly [program: string, ...args: string[]];

interface Member {
  readonly name: string;
  readonly size?: number;
}

const extractCommands: Readonly<Record<Packing, (member: string) => Command>> = {
  gz: () => ['/usr/bin/gzip', '-dc'],
  xz: () => ['/usr/bin/xz', '-dc'],
  zst: () => ['/usr/bin/zstd', '-dc', '--long=31'],
  bz2: () => ['/usr/bin/bzip2', '-dc'],
  lzo: () => ['/usr/bin/lzop', '-dc'],
  tar: (member) => ['/usr/bin/tar', '-xOf', '-', '--no-recursion', '--', member],
  zip: (member) => [sevenZip(), 'x', '-so', '-tzip', '-spd', '-p-', '--', '/archive', member],
};

/** Unpacks `source` into the new, sparse file `target`. Rejects with 'no-space', 'unsupported' or 'failed'. */
export async function unpack(
  packing: Packing,
  source: string,
  target: string,
  options: UnpackOptions,
): Promise<Unpacked> {
  const input = new PackedInput(packing, source, options);
  try {
    const member = packing === 'tar' || packing === 'zip' ? onlyImage(await input.members()) : undefined;
    const isComplete = await input.extract(member, target);
    return { member: member && basename(member.name), isPartial: !isComplete || options.isPartial === true };
  } catch (cause) {
    if (cause instanceof RyokanError || options.signal?.aborted) throw cause;
    const output = cause instanceof ExecError ? cause.stderr.trim().split('\n')[0]?.slice(0, 200) : undefined;
    const text = msg`[storage.unpackFailed] cannot unpack the file as ${packing}: ${output || textOf(cause)}`;
    throw asDiskFullError(cause) ?? new RyokanError('failed', text, { cause });
  }
}

class PackedInput {
  private fractionRead = 0;

  constructor(
    private readonly packing: Packing,
    private readonly path: string,
    private readonly options: UnpackOptions,
  ) {}

  /** Lists the files of a tar or zip archive. */
  async members(): Promise<Member[]> {
    if (this.packing === 'tar') {
      const { stdout } = await this.readWith(['/usr/bin/tar', '-tf', '-']);
      return stdout
        .split('\n')
        .filter((name) => name !== '' && !name.endsWith('/'))
        .map((name) => ({ name }));
    }
    const { stdout } = await this.readWith([
      sevenZip(),
      'l',
      '-slt',
      '-ba',
      '-tzip',
      '-sccUTF-8',
      '/archive',
    ]);
    return [...stdout.matchAll(/^Path = (.+)\nFolder = -\nSize = (\d+)$/gm)].map(([, name = '', size]) => ({
      name,
      size: Number(size),
    }));
  }

  /** Returns false if it stopped at `stopAfterBytes`. */
  async extract(member: Member | undefined, target: string): Promise<boolean> {
    const { maxBytes, stopAfterBytes = Number.POSITIVE_INFINITY, onProgress } = this.options;
    const output = await SparseOutput.create(target, maxBytes, this.options.makeRoomIn);
    const enough = new Error('the output has the requested size');
    let reported = 0;
    const onData = async (bytes: Buffer) => {
      await output.append(bytes);
      if (output.size >= stopAfterBytes) throw enough;
      if (output.size - reported < 4 * 1024 ** 2) return;
      reported = output.size;
      onProgress?.(member?.size ? Math.min(1, reported / member.size) : this.fractionRead, reported);
    };
    try {
      await this.readWith(extractCommands[this.packing](member?.name ?? ''), { onData });
      return true;
    } catch (error) {
      if (error === enough) return false;
      throw error;
    } finally {
      await output.close();
    }
  }

  private async readWith(
    [program, ...args]: Command,
    output: Pick<RunOptions, 'onData'> = {},
  ): Promise<RunResult> {
    if (!existsSync(program))
      throw new RyokanError(
        'unsupported',
        msg`[storage.noUnpacker] the program '${basename(program)}' is not installed on this node`,
      );
    const { signal, isPartial } = this.options;
    // The index of a zip archive is at its end, so 7-Zip cannot read it from a pipe.
    const isZip = this.packing === 'zip';
    const read: Record<string, string> = isZip ? { '/archive': this.path } : {};
    const command = await sandboxed({ read, withoutProc: true, memory: 4 * 1024 ** 3 }, program, args);
    return run(command.program, command.args, {
      ...output,
      ...(isZip ? {} : { inputFrom: this.chunks() }),
      ...(signal ? { signal, waitForExitOnAbort: true } : {}),
      // gzip exits with 2 if data follows an intact stream. OpenWrt appends its signature there.
      okCodes: isPartial ? [0, 1, 2] : this.packing === 'gz' ? [0, 2] : [0],
    });
  }

  private async *chunks(): AsyncGenerator<Buffer> {
    const { offset, size } = this.options.range ?? { offset: 0, size: (await stat(this.path)).size };
    if (size === 0) return;
    const stream = createReadStream(this.path, {
      start: offset,
      end: offset + size - 1,
      highWaterMark: 1024 ** 2,
    });
    for await (const chunk of stream) {
      this.fractionRead = stream.bytesRead / size;
      yield chunk as Buffer;
    }
  }
}

/** An archive with more files is a file tree, such as a container template, even if it has a file named `.img`. */
const maxFiles = 50;

/** Returns the one image among the files of an archive, which may also hold a README or checksums. */
function onlyImage(members: readonly Member[]): Member {
  const files = members.filter(({ name }) => !isMacMetadata(name));
  const isDescriptor = (name: string) =>
    name.endsWith('.vmdk') && files.some((other) => other.name === name.replace(/\.vmdk$/, '-flat.vmdk'));
  const disks =
    files.length > maxFiles ? [] : files.filter(({ name }) => isDiskImageName(name) && !isDescriptor(name));
  const candidates = disks.length > 0 ? disks : files;
  const [first] = candidates;
  if (first && candidates.length === 1) return first;
  const names = candidates.slice(0, 5).map(({ name }) => name.replace(/\p{C}/gu, '?').slice(0, 80));
  throw new RyokanError(
    'unsupported',
    msg`[import.notOneImage] the archive does not contain exactly one disk image (${names.join(', ')}). Unpack it, and import each image separately`,
  );
}
