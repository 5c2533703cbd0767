/**
 * Handles untrusted disk images in any format that QEMU can read. Only sandboxed QEMU tools parse them:
 * `qemu-img` inspects an image, and `qemu-nbd` serves its content over a Unix socket. Privileged code sees
 * only a raw disk, regardless of the copy's destination. Images inside an OVA are read in place.
 */
import { mkdir, rm, stat } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import type { ImportableFormat } from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, msg, type Text } from '@ryokan/api/text.ts';
import { ExecError, type RunResult, run } from '../../../host/process/exec.ts';
import { type Sandbox, sandboxed } from '../../../host/process/sandbox.ts';
import { waitUntil } from '../../../util/wait-until.ts';
import type { ImageSource } from '../../core/driver.ts';
import { parseImageDetails } from '../../images/qemu-img.ts';
import { assertSelfContainedImage, type ByteRange } from '../../images/untrusted-image.ts';
import { queryParser } from './parser-process.ts';

export interface ForeignImage {
  /** Display name of the image, used in messages. */
  readonly name: string;
  /** Path of the file on this node. */
  readonly path: string;
  readonly format: ImportableFormat;
  /** Location of the image within an archive. */
  readonly range?: ByteRange;
}

export interface ForeignImageSize {
  /** Size that the guest sees, in bytes. */
  readonly virtual: number;
  /** Approximate size of a sparse copy, in bytes. */
  readonly data: number;
}

/**
 * Sandbox limits for inspection. Reading headers is cheap, so an image that exceeds these limits is
 * malicious.
 */
const inspectionLimits = { memory: 1024 ** 3, cpu: 60 };
/** Sandbox limits for serving a whole image. Large images have large block maps. */
const servingLimits = { memory: 2 * 1024 ** 3 };

/** Result of examining an image before it is copied. */
export interface ImageFindings extends ForeignImageSize {
  /** User-facing description of missing or corrupt data. The rest of the image is readable. */
  readonly damage?: Text;
}

/** Like `examineImage`, but also rejects if data is missing. Use it for an image that will be copied. */
export async function inspectImage(image: ForeignImage, signal?: AbortSignal): Promise<ForeignImageSize> {
  const { damage, ...size } = await examineImage(image, signal);
  if (damage !== undefined) throw unusable(image, damage);
  return size;
}

/**
 * Verifies that the image is valid for its format and does not reference other files, and returns its size.
 * Rejects with 'unsupported' and the reason otherwise.
 */
export async function examineImage(image: ForeignImage, signal?: AbortSignal): Promise<ImageFindings> {
  await assertSelfContainedImage(image.path, image.format, image.range);
  const damage = await truncation(image, signal);
  const options = optionsOf(image);
  const info = await qemuImg(image, ['info', '--output=json', '--image-opts', options], signal).catch(
    (error: unknown) => {
      // QEMU refuses to open a truncated VHD or VHDX. The truncation offsets are more informative than its
      // error message.
      throw damage !== undefined && error instanceof RyokanError ? unusable(image, damage, error) : error;
    },
  );
  const details = parseImageDetails(info);
  const problem = details.backingFile
    ? msg`[import.backingFile] it needs a backing file. Merge both with 'qemu-img convert' first`
    : details.dataFile || details.extents.length > 1
      ? msg`[import.dataFile] its data is in another file. Merge both with 'qemu-img convert' first`
      : details.encrypted
        ? msg`[import.encrypted] it is encrypted`
        : details.virtualSize <= 0
          ? msg`[import.noSize] its size is 0`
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

/** Returns the size that the image's own tables require, if the file is shorter than that. */
export async function missingEnd(
  { path, format, range }: ForeignImage,
  signal?: AbortSignal,
): Promise<number | undefined> {
  const request = { ask: 'missing-end', format, ...(range ? { range } : {}) } as const;
  const { end } = (await queryParser(request, path, signal ? { signal } : {})) as { end?: unknown };
  return typeof end === 'number' ? end : undefined;
}

/** Returns the size of the disk according to the image's header, without checking the rest of the file. */
export async function declaredSize(image: ForeignImage, signal: AbortSignal): Promise<number> {
  const args = ['info', '--output=json', '--image-opts', optionsOf(image)];
  return parseImageDetails(await qemuImg(image, args, signal)).virtualSize;
}

/** Returns the first bytes of the disk as the guest sees them, or an empty buffer if they cannot be read. */
export async function readDiskStart(
  image: ForeignImage,
  length: number,
  signal: AbortSignal,
): Promise<Buffer> {
  const args = ['-r', '-c', `read -v 0 ${length}`, '--image-opts', optionsOf(image)];
  const { stdout } = await runSandboxed(image, inspectionLimits, '/usr/bin/qemu-io', args, {
    signal,
    okCodes: [0, 1],
  });
  const rows = [...stdout.matchAll(/^[0-9a-f]{8}: +((?:[0-9a-f]{2} ){16})/gm)].map(([, bytes]) => bytes);
  return Buffer.from(rows.join('').replaceAll(' ', ''), 'hex');
}

/**
 * If the file is truncated, returns a message with its actual and expected end. QEMU would silently read
 * zeros for the missing part.
 */
async function truncation(image: ForeignImage, signal?: AbortSignal): Promise<Text | undefined> {
  const { path, format, range } = image;
  const end = await missingEnd(image, signal);
  if (end === undefined) return undefined;
  const size = range?.size ?? (await stat(path)).size;
  return format === 'raw'
    ? msg`[import.truncatedRaw] the file is truncated: it ends at offset ${size}, but its partitions extend to offset ${end}. Copy it again, or if it is complete, extend it with 'truncate --size=${end} FILE'`
    : msg`[import.truncated] the file is truncated: it ends at offset ${size}, but its data extends to offset ${end}. Copy it again`;
}

/**
 * Returns the `qemu-img check` error if the tables of a qcow2 image point to wrong data. Refcount errors are
 * ignored, because they are normal after an unclean shutdown and do not affect reads.
 */
async function qcow2Corruption(image: ForeignImage, signal?: AbortSignal): Promise<Text | undefined> {
  const args = ['check', '--output=json', '--image-opts', optionsOf(image)];
  const { stderr } = await runQemuImg(image, args, signal, [0, 2, 3]);
  const error = stderr
    .split('\n')
    .find((line) => /^ERROR\b/.test(line) && !/refcount|OFLAG_COPIED|leaked/i.test(line));
  return error === undefined
    ? undefined
    : msg`[import.corrupted] its metadata is corrupted (${error.replace(/^ERROR:? */, '')}). Repair it with 'qemu-img check -r all FILE', or copy it again`;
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
    return await runSandboxed(image, inspectionLimits, '/usr/bin/qemu-img', args, { signal, okCodes });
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
    run(command.program, command.args, { okCodes, ...(signal ? { signal, waitForExitOnAbort: true } : {}) }),
  );
}

/** Returns the `--image-opts` value with which QEMU tools open the image inside the sandbox. */
function optionsOf({ format, range }: ForeignImage): string {
  // By default, QEMU derives the size of a VHD from its legacy BIOS geometry, which drops the last sectors.
  const driver = format === 'vhd' ? 'driver=vpc,force_size_calc=current_size' : `driver=${format}`;
  if (!range) return `${driver},file.driver=file,file.filename=/image`;
  const rangeOptions = `file.driver=raw,file.offset=${range.offset},file.size=${range.size}`;
  return `${driver},${rangeOptions},file.file.driver=file,file.file.filename=/image`;
}

function unusable(image: ForeignImage, problem: AnyText, cause?: unknown): RyokanError {
  return new RyokanError(
    'unsupported',
    msg`[import.unusable] '${image.name}' cannot be imported as ${image.format}: ${problem}`,
    {
      ...(cause === undefined ? {} : { cause }),
    },
  );
}

/** Returns the last line of QEMU's error output, without the program name and the sandbox file name. */
function reasonOf(error: ExecError): AnyText {
  const line = error.stderr.trim().split('\n').at(-1) ?? '';
  if (/contains a log that needs to be replayed/.test(line)) {
    return msg`[import.notClosed] it was not closed cleanly. Start and shut down its virtual machine once on the original host, or run Repair-VHD`;
  }
  return line.replace(/^qemu-(?:img|nbd): /, '').replace(/^Could not open '[^']*': /, '') || error.message;
}

/** Timeout for qemu-nbd to open an image, in ms. */
const openTimeoutMs = 60_000;

/**
 * Serves the image as a raw disk while `work` runs. `folder` is a new directory for the socket. Its name must
 * be a name that the undo step accepts for removal. The image must be inspected first.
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
  const server = runSandboxed(image, servingLimits, '/usr/bin/qemu-nbd', args, {
    signal: AbortSignal.any([signal, done.signal]),
    write: { '/socket': folder },
  });
  // The server's exit status is handled below, together with any error from the copy.
  const ended = server.then(
    () => undefined,
    (error: unknown) => error,
  );
  const socket = join(folder, 'nbd');
  try {
    await waitForNbdServer(socket, ended, signal);
    const source = { driver: 'nbd', 'server.type': 'unix', 'server.path': socket } as const;
    return await work({ source, format: 'raw' });
  } catch (error) {
    if (signal.aborted || error instanceof RyokanError) throw error;
    done.abort();
    const cause = await ended;
    const reason = cause instanceof ExecError && cause.stderr !== '' ? reasonOf(cause) : messageOf(error);
    throw unusable(image, msg`[import.unreadable] it could not be read completely: ${reason}`, error);
  } finally {
    done.abort();
    await ended;
    await rm(folder, { recursive: true, force: true });
  }
}

/**
 * Returns true if the socket accepts connections. The socket file appears shortly before the server starts
 * listening.
 */
function acceptsConnections(socket: string): Promise<boolean> {
  return new Promise((resolve) => {
    const connection = connect(socket);
    const end = (isServed: boolean) => {
      connection.destroy();
      resolve(isServed);
    };
    connection.once('connect', () => end(true)).once('error', () => end(false));
  });
}

/**
 * Waits until a server is listening on `socket`. `ended` resolves when the server process exits, in which
 * case the wait fails early.
 */
export async function waitForNbdServer(
  socket: string,
  ended: Promise<unknown>,
  signal: AbortSignal,
): Promise<void> {
  let hasExited = false;
  void ended.then(() => {
    hasExited = true;
  });
  const isListening = () => {
    signal.throwIfAborted();
    if (hasExited) throw new Error('qemu-nbd ended at once');
    return acceptsConnections(socket);
  };
  if (await waitUntil(isListening, { intervalMs: 10, timeoutMs: openTimeoutMs, signal })) return;
  throw new Error('qemu-nbd did not open the image in time');
}
