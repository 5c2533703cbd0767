/**
 * Disk images that people bring along, in any format that QEMU reads. Only a sandboxed QEMU program takes them apart:
 * `qemu-img` to say what they are, `qemu-nbd` to hand out their bytes over a Unix socket. What runs with rights sees a
 * raw disk there, wherever the copy goes. An image inside an OVA is read where it stands.
 */
import { mkdir, rm, stat } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import type { ImportableFormat } from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, msg, type Text } from '@ryokan/api/text.ts';
import { ExecError, type RunResult, run } from '../../host/process/exec.ts';
import { type Sandbox, sandboxed } from '../../host/process/sandbox.ts';
import type { ImageSource } from '../driver.ts';
import { readDetails } from '../images/qemu-img.ts';
import { type ByteRange, demandSelfContained } from '../images/untrusted-image.ts';
import { askParser } from './parser-process.ts';

export interface ForeignImage {
  /** How the caller knows it, for messages. */
  readonly name: string;
  /** Path of the file on this node. */
  readonly path: string;
  readonly format: ImportableFormat;
  /** Where it stands in an archive. */
  readonly range?: ByteRange;
}

export interface ForeignImageSize {
  /** What the guest sees, bytes. */
  readonly virtual: number;
  /** About what a copy without its holes takes, bytes. */
  readonly data: number;
}

/** An image's headers take a moment; one that takes longer or more was made to. */
const inspection = { memory: 1024 ** 3, cpu: 60 };
/** The whole image: block maps of large images are large. */
const serving = { memory: 2 * 1024 ** 3 };

/** What is known of an image before anything is copied. */
export interface ImageFindings extends ForeignImageSize {
  /** It lacks data: what and where, for people. Everything else of it can be read. */
  readonly damage?: Text;
}

/** Like examineImage, for an image that is going to be copied: also rejects when data of it is missing. */
export async function inspectImage(image: ForeignImage, signal?: AbortSignal): Promise<ForeignImageSize> {
  const { damage, ...size } = await examineImage(image, signal);
  if (damage !== undefined) throw unusable(image, damage);
  return size;
}

/**
 * Makes sure that this is an image of its format which needs no other file, and gives its size. Rejects with
 * 'unsupported' and what is wrong with it.
 */
export async function examineImage(image: ForeignImage, signal?: AbortSignal): Promise<ImageFindings> {
  await demandSelfContained(image.path, image.format, image.range);
  const damage = await truncation(image, signal);
  const options = optionsOf(image);
  const info = await qemuImg(image, ['info', '--output=json', '--image-opts', options], signal).catch(
    (error: unknown) => {
      // QEMU opens no VHD and VHDX that is cut off; the offsets say more than its reason does.
      throw damage !== undefined && error instanceof RyokanError ? unusable(image, damage, error) : error;
    },
  );
  const details = readDetails(info);
  const problem = details.backingFile
    ? msg('import.backingFile')`it needs a backing file. Merge both with 'qemu-img convert' first`
    : details.dataFile || details.extents.length > 1
      ? msg('import.dataFile')`its data is in another file. Merge both with 'qemu-img convert' first`
      : details.encrypted
        ? msg('import.encrypted')`it is encrypted`
        : details.virtualSize <= 0
          ? msg('import.noSize')`its size is 0`
          : undefined;
  if (problem) throw unusable(image, problem);
  if (damage !== undefined) return { virtual: details.virtualSize, data: details.virtualSize, damage };
  const corruption = image.format === 'qcow2' ? await qcow2Corruption(image, signal) : undefined;
  if (corruption !== undefined) {
    return { virtual: details.virtualSize, data: details.virtualSize, damage: corruption };
  }
  const measured = await qemuImg(
    image,
    ['measure', '--output=json', '-O', 'qcow2', '--image-opts', options],
    signal,
  );
  const { required } = JSON.parse(measured) as { required?: number };
  return { virtual: details.virtualSize, data: Math.min(required ?? Infinity, details.virtualSize) };
}

/** Where the file ends and where it should, when it ends too early: QEMU would read zeros there. */
async function truncation(image: ForeignImage, signal?: AbortSignal): Promise<Text | undefined> {
  const { path, format, range } = image;
  const question = { ask: 'missing-end', format, ...(range ? { range } : {}) } as const;
  const { end } = (await askParser(question, path, signal ? { signal } : {})) as { end?: unknown };
  if (typeof end !== 'number') return undefined;
  const size = range?.size ?? (await stat(path)).size;
  return format === 'raw'
    ? msg(
        'import.truncatedRaw',
      )`the file is truncated: it ends at offset ${size}, but its partitions extend to offset ${end}. Copy it again, or if it is complete, extend it with 'truncate --size=${end} FILE'`
    : msg(
        'import.truncated',
      )`the file is truncated: it ends at offset ${size}, but its data extends to offset ${end}. Copy it again`;
}

/**
 * What `qemu-img check` says of a qcow2 whose tables lead to wrong data. Wrong reference counts are left alone: an image
 * whose machine was not shut down has them, and reading does not use them.
 */
async function qcow2Corruption(image: ForeignImage, signal?: AbortSignal): Promise<Text | undefined> {
  const args = ['check', '--output=json', '--image-opts', optionsOf(image)];
  const { stderr } = await runQemuImg(image, args, signal, [0, 2, 3]);
  const error = stderr
    .split('\n')
    .find((line) => /^ERROR\b/.test(line) && !/refcount|OFLAG_COPIED|leaked/i.test(line));
  return error === undefined
    ? undefined
    : msg(
        'import.corrupted',
      )`its metadata is corrupted (${error.replace(/^ERROR:? */, '')}). Repair it with 'qemu-img check -r all FILE', or copy it again`;
}

async function qemuImg(image: ForeignImage, args: readonly string[], signal?: AbortSignal): Promise<string> {
  return (await runQemuImg(image, args, signal)).stdout;
}

async function runQemuImg(
  image: ForeignImage,
  args: readonly string[],
  signal: AbortSignal | undefined,
  okCodes: readonly number[] = [0],
): Promise<RunResult> {
  try {
    return await runSandboxed(image, inspection, '/usr/bin/qemu-img', args, { signal, okCodes });
  } catch (error) {
    if (!(error instanceof ExecError) || signal?.aborted) throw error;
    throw unusable(image, reasonOf(error), error);
  }
}

function runSandboxed(
  image: ForeignImage,
  limits: Pick<Sandbox, 'memory' | 'cpu'>,
  program: string,
  args: readonly string[],
  options: {
    readonly signal: AbortSignal | undefined;
    readonly okCodes?: readonly number[];
    readonly write?: Sandbox['write'];
  },
): Promise<RunResult> {
  const { signal, okCodes = [0], write } = options;
  const sandbox = { ...limits, read: { '/image': image.path }, ...(write ? { write } : {}) };
  return sandboxed(sandbox, program, args).then((command) =>
    run(command.program, command.args, { okCodes, ...(signal ? { signal, untilGone: true } : {}) }),
  );
}

/** The image as QEMU's programs open it inside the sandbox. */
function optionsOf({ format, range }: ForeignImage): string {
  // Of a VHD QEMU would take the size that old BIOSes could address, and leave out the last sectors.
  const driver = format === 'vhd' ? 'driver=vpc,force_size_calc=current_size' : `driver=${format}`;
  if (!range) return `${driver},file.driver=file,file.filename=/image`;
  const place = `file.driver=raw,file.offset=${range.offset},file.size=${range.size}`;
  return `${driver},${place},file.file.driver=file,file.file.filename=/image`;
}

function unusable(image: ForeignImage, problem: AnyText, cause?: unknown): RyokanError {
  return new RyokanError(
    'unsupported',
    msg('import.unusable')`'${image.name}' cannot be imported as ${image.format}: ${problem}`,
    {
      ...(cause === undefined ? {} : { cause }),
    },
  );
}

/** The last thing that QEMU said, without the names by which it knows the file. */
function reasonOf(error: ExecError): AnyText {
  const line = error.stderr.trim().split('\n').at(-1) ?? '';
  if (/contains a log that needs to be replayed/.test(line)) {
    return msg(
      'import.notClosed',
    )`it was not closed cleanly. Start and shut down its virtual machine once on the original host, or run Repair-VHD`;
  }
  return line.replace(/^qemu-(?:img|nbd): /, '').replace(/^Could not open '[^']*': /, '') || error.message;
}

/** Longest time (ms) that qemu-nbd takes to open an image. */
const openLimit = 60_000;

/**
 * Serves the image to `work` as a raw disk, until that is done. `folder` is a new one for the socket, named so that its
 * undo may remove it. Inspect the image before.
 */
export async function withImageServer<T>(
  image: ForeignImage,
  folder: string,
  signal: AbortSignal,
  work: (source: ImageSource) => Promise<T>,
): Promise<T> {
  await mkdir(folder, { mode: 0o700 });
  const done = new AbortController();
  const args = ['--read-only', '--persistent', '--socket=/socket/nbd', '--image-opts', optionsOf(image)];
  const server = runSandboxed(image, serving, '/usr/bin/qemu-nbd', args, {
    signal: AbortSignal.any([signal, done.signal]),
    write: { '/socket': folder },
  });
  // Its end is looked at below, together with the copy's.
  const ended = server.then(
    () => undefined,
    (error: unknown) => error,
  );
  const socket = join(folder, 'nbd');
  try {
    await untilServed(socket, ended, signal);
    const source = { driver: 'nbd', 'server.type': 'unix', 'server.path': socket } as const;
    return await work({ source, format: 'raw' });
  } catch (error) {
    if (signal.aborted || error instanceof RyokanError) throw error;
    done.abort();
    const cause = await ended;
    const reason = cause instanceof ExecError && cause.stderr !== '' ? reasonOf(cause) : messageOf(error);
    throw unusable(image, msg('import.unreadable')`it could not be read completely: ${reason}`, error);
  } finally {
    done.abort();
    await ended;
    await rm(folder, { recursive: true, force: true });
  }
}

/** The socket's file is there a moment before anybody listens on it. */
function answers(socket: string): Promise<boolean> {
  return new Promise((resolve) => {
    const connection = connect(socket);
    const end = (isServed: boolean) => {
      connection.destroy();
      resolve(isServed);
    };
    connection.once('connect', () => end(true)).once('error', () => end(false));
  });
}

/** Resolves when somebody listens on `socket`; `ended` is the end of the program that is going to. */
export async function untilServed(
  socket: string,
  ended: Promise<unknown>,
  signal: AbortSignal,
): Promise<void> {
  let over = false;
  void ended.then(() => {
    over = true;
  });
  for (const start = Date.now(); Date.now() - start < openLimit; await sleep(10)) {
    signal.throwIfAborted();
    if (over) throw new Error('qemu-nbd ended at once');
    if (await answers(socket)) return;
  }
  throw new Error('qemu-nbd did not open the image in time');
}
