/**
 * Wraps qemu-img to create, inspect, resize and snapshot images. The format is always passed explicitly and
 * never probed from the content.
 */

import { open } from 'node:fs/promises';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { ImageFormat } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { openForSync } from '../../host/files.ts';
import { withWriteBack } from '../../host/native/write-back.ts';
import { ExecError, type RunOptions, type RunResult, run } from '../../host/process/exec.ts';
import type { ImageSource, KeyFile } from '../core/driver.ts';
import { imageInUseError } from '../core/errors.ts';
import { asDiskFullError } from '../sources/uploads/staging.ts';
import { resizedSnapshotOf } from './snapshot-size.ts';
import { withSnapshotView } from './snapshot-view.ts';

export type Preallocation = 'off' | 'metadata' | 'falloc' | 'full';

export interface ImageDetails {
  readonly format: string;
  /** Size in bytes. */
  readonly virtualSize: number;
  readonly backingFile?: string;
  /** External data file of a qcow2 image. */
  readonly dataFile?: string;
  /** Extent files of a vmdk image. */
  readonly extents: readonly string[];
  /** Names of the internal snapshots, oldest first. */
  readonly snapshots: readonly string[];
  readonly encrypted: boolean;
}

/** Runs qemu-img and translates its common failures into readable errors. */
async function qemuImg(args: readonly string[], options: RunOptions = {}): Promise<RunResult> {
  try {
    const result = await run('qemu-img', args, options);
    // qemu-img writes the cached tables of a qcow2 image when it closes the image. A failure at that point loses
    // data but does not change the exit status (`qcow2_inactivate` in block/qcow2.c).
    if (/^qemu-img: Failed to flush /m.test(result.stderr))
      throw new ExecError('qemu-img', result.code, result.stderr, 'could not complete the image');
    return result;
  } catch (error) {
    throw error instanceof ExecError ? await translateError(error) : error;
  }
}

async function translateError(error: ExecError): Promise<unknown> {
  if (/Failed to get .* lock/i.test(error.stderr)) {
    return imageInUseError(/using the image \[(.+)\]\?/.exec(error.stderr)?.[1], error);
  }
  if (/No space left on device/i.test(error.stderr)) {
    return new RyokanError(
      'no-space',
      msg`[storage.fullWith] the storage is full: ${lastLine(error.stderr)}`,
      { cause: error },
    );
  }
  return error;
}

const lastLine = (text: string): string => text.trim().split('\n').at(-1) ?? '';

export interface CreateImage {
  readonly format: ImageFormat;
  /** Size in bytes. Defaults to the size of the backing file. */
  readonly size?: number;
  readonly preallocation?: Preallocation;
  /** Backing file as recorded in the image, relative to the image's directory. */
  readonly backing?: { readonly file: string; readonly format: ImageFormat };
  /** Set to false to disable subclusters for an image with a backing file. */
  readonly subclusters?: boolean;
}

/** Creates an image at `path`, replacing any existing file. */
export async function createImage(path: string, image: CreateImage, options?: RunOptions): Promise<void> {
  const { backing } = image;
  const args = ['create', '-q', '-f', image.format, ...creationOptions(image)];
  if (backing) args.push('-b', backing.file, '-F', backing.format);
  // If the size is given, skip opening the backing image, which a running guest may have open.
  if (backing && image.size !== undefined) args.push('-u');
  args.push(path);
  if (image.size !== undefined) args.push(String(image.size));
  await qemuImg(args, options);
}

/**
 * Returns the `-o` options for a new image. qcow2 uses the format's defaults, which every reader supports.
 * Linked clones use subclusters, so that a small write copies 4 KiB from the base instead of a whole 64 KiB
 * cluster.
 */
function creationOptions({
  format,
  preallocation = 'off',
  backing,
  subclusters = true,
}: CreateImage): string[] {
  if (format === 'qcow2') {
    return backing && subclusters
      ? ['-o', 'extended_l2=on,cluster_size=128k']
      : preallocation === 'off'
        ? []
        : ['-o', `preallocation=${preallocation}`];
  }
  // A raw file has no metadata to preallocate.
  if (format === 'raw' && (preallocation === 'falloc' || preallocation === 'full')) {
    return ['-o', `preallocation=${preallocation}`];
  }
  return [];
}

/** Returns the details of an image, even if a guest has it open. */
export async function imageDetails(
  path: string,
  format: ImageFormat,
  options?: RunOptions,
): Promise<ImageDetails> {
  const { stdout } = await qemuImg(['info', '--output=json', '-U', '-f', format, path], options);
  return parseImageDetails(stdout);
}

interface InfoJson {
  readonly format?: string;
  readonly 'virtual-size'?: number;
  readonly 'backing-filename'?: string;
  readonly encrypted?: boolean;
  readonly snapshots?: ReadonlyArray<{ readonly name?: string }>;
  readonly 'format-specific'?: {
    readonly data?: {
      readonly 'data-file'?: string;
      readonly extents?: ReadonlyArray<{ readonly filename?: string }>;
    };
  };
}

/** Parses the output of `qemu-img info --output=json`. */
export function parseImageDetails(json: string): ImageDetails {
  const info = JSON.parse(json) as InfoJson;
  const data = info['format-specific']?.data;
  return {
    format: info.format ?? '',
    virtualSize: info['virtual-size'] ?? 0,
    backingFile: info['backing-filename'],
    dataFile: data?.['data-file'],
    extents: (data?.extents ?? []).map((extent) => extent.filename ?? ''),
    snapshots: (info.snapshots ?? []).map((snapshot) => snapshot.name ?? ''),
    encrypted: info.encrypted === true,
  };
}

export async function resizeImage(path: string, format: ImageFormat, size: number): Promise<void> {
  await qemuImg(['resize', '-q', '-f', format, path, String(size)]);
}

/**
 * Creates, applies or deletes an internal qcow2 snapshot. The name must start with a letter, because qemu-img
 * interprets digits as a snapshot ID.
 */
export async function imageSnapshot(
  action: 'create' | 'apply' | 'delete',
  path: string,
  snapshot: string,
): Promise<void> {
  const flag = { create: '-c', apply: '-a', delete: '-d' }[action];
  await qemuImg(['snapshot', '-q', flag, snapshot, path]);
}

export interface ImageExtent {
  readonly start: number;
  readonly length: number;
  readonly depth: number;
  readonly zero: boolean;
}

/** Returns the ranges that a qcow2 image does not read from its backing file. Approximate while a guest writes. */
export async function ownExtents(path: string): Promise<ImageExtent[]> {
  const { stdout } = await qemuImg(['map', '-U', '--output=json', '-f', 'qcow2', path]);
  return (JSON.parse(stdout) as ImageExtent[]).filter(({ depth }) => depth === 0);
}

/** Commits a qcow2 overlay into its backing image, which grows to the size of the overlay. */
export async function commitImage(path: string): Promise<void> {
  // -d keeps the data in the overlay too, so both images stay intact if the power fails.
  await qemuImg(['commit', '-q', '-d', '-f', 'qcow2', path]);
}

/** Changes or removes the backing file of a qcow2 overlay without changing its visible content. */
export async function rebaseImage(path: string, backing: CreateImage['backing']): Promise<void> {
  await qemuImg([
    // By default, qemu-img changes the header before it flushes the tables of the copied data, and ignores errors
    // of that flush. A kill, power failure or I/O error would then lose the data.
    ...['rebase', '-q', '-t', 'writethrough', '-f', 'qcow2', '-b', backing?.file ?? ''],
    ...(backing ? ['-F', backing.format] : []),
    path,
  ]);
}

/** Changes only the name of an image's backing file, after that file has been renamed. */
export async function relinkImage(
  path: string,
  backingFile: string,
  format: ImageFormat = 'qcow2',
): Promise<void> {
  await qemuImg(['rebase', '-q', '-u', '-f', 'qcow2', '-b', backingFile, '-F', format, path]);
}

export interface FillImage {
  readonly from: ImageSource;
  /** A newly created image that is at least as large as the source. */
  readonly to: ImageSource;
  /** Whether the target already reads as zeros (see `readsAsZeros`). If not, zeros are written explicitly. */
  readonly zeroed: boolean;
  /**
   * Set if a guest has the source image open. In that case only a snapshot may be read, because the clusters
   * of a snapshot never change.
   */
  readonly inUse?: boolean;
  /** Flushes every write. Use it for a small image, so that this process does not open a file on a slow storage. */
  readonly writeThrough?: boolean;
  readonly signal?: AbortSignal;
  /** Reports progress from 0 to 1. */
  readonly onProgress?: (fraction: number) => void;
  /** Limit in bytes per second. Unlimited if undefined. */
  readonly rateLimit?: number;
}

/**
 * Copies an image or one of its snapshots into a new image, over any protocol that QEMU supports. Holes are
 * preserved. The copy is durable once the promise resolves.
 *
 * qemu-img ignores a failure of its final flush. The kernel reports a writeback error to every descriptor that was
 * open at the time, so a local target is held open and synced here. Any other target is flushed with each write.
 */
export async function fillImage(request: FillImage): Promise<void> {
  const { driver, filename } = request.to.source;
  if (request.writeThrough || (driver !== 'file' && driver !== 'host_device'))
    // Parallel writes that are not split at small holes make up for the flushes.
    return convert(request, ['-t', 'writethrough', '-W', '-S', '64k']);
  // Closing a writable handle of a block device would make udev probe it again.
  const target = await (driver === 'file' ? openForSync(String(filename)) : open(String(filename), 'r'));
  try {
    await withWriteBack(target, () => convert(request, ['-t', 'writeback']));
    await target.datasync().catch((cause: unknown) => {
      const text = msg`[storage.imageAccess] '${String(filename)}' could not be read or written: ${textOf(cause)}`;
      throw asDiskFullError(cause) ?? new RyokanError('failed', text, { cause });
    });
  } finally {
    await target.close();
  }
}

async function convert(
  { from, to, zeroed, inUse, signal, onProgress, rateLimit }: FillImage,
  writeOptions: readonly string[],
): Promise<void> {
  const onLine = (line: string) => {
    const percent = /\(\s*([\d.]+)\/100%\)/.exec(line)?.[1];
    if (percent !== undefined) onProgress?.(Number(percent) / 100);
  };
  await withSnapshotView(from, (view) =>
    qemuImg(
      [
        ...['convert', '-p', ...(rateLimit === undefined ? [] : ['-r', String(rateLimit)])],
        ...keyObjects(from, to),
        ...['-n', ...writeOptions, '--image-opts', '--target-image-opts'],
        ...(zeroed ? ['--target-is-zero'] : []),
        ...(inUse ? ['-U'] : []),
        ...(from.snapshot === undefined || view !== undefined
          ? []
          : ['-l', `snapshot.name=${from.snapshot}`]),
        ...[view ?? imageOptions(from), imageOptions(to)],
      ],
      { onLine, mustWait: to.mustWait, ...(signal ? { signal } : {}) },
    ),
  );
}

/**
 * Formats an image for --image-opts, with commas in values doubled:
 * `driver=qcow2,file.driver=file,file.filename=/a,,b`. `prefix` makes it the child of another node.
 */
export function imageOptions({ source, format, key }: ImageSource, prefix = ''): string {
  const text = (value: string | number | boolean) =>
    value === true ? 'on' : value === false ? 'off' : String(value).replaceAll(',', ',,');
  const file = Object.entries(source).flatMap(([option, value]) =>
    typeof value === 'object'
      ? Object.entries(value).map(([inner, innerValue]) => `file.${option}.${inner}=${text(innerValue)}`)
      : `file.${option}=${text(value)}`,
  );
  const secret = key ? [`key-secret=${key.id}`] : [];
  return [`driver=${format}`, ...secret, ...file].map((option) => prefix + option).join(',');
}

/** Returns the `--object` value that passes an encryption key to a QEMU tool. */
export const keyObject = ({ id, path }: KeyFile): string =>
  JSON.stringify({ 'qom-type': 'secret', id, file: path });

/** Returns the `--object` arguments for the keys that the `imageOptions` of these images refer to. */
export function keyObjects(...images: readonly ImageSource[]): string[] {
  const objects = images.flatMap(({ key }) => (key ? [keyObject(key)] : []));
  return [...new Set(objects)].flatMap((object) => ['--object', object]);
}

/**
 * Returns the virtual size of an image or its snapshot in bytes, over any protocol that QEMU supports. Works
 * even if a guest has the image open.
 */
export async function imageSizeOf(image: ImageSource, options?: RunOptions): Promise<number> {
  const resized = await resizedSnapshotOf(image);
  if (resized) return Number(resized.size);
  const args = ['info', '--output=json', '-U', ...keyObjects(image), '--image-opts', imageOptions(image)];
  return parseImageDetails((await qemuImg(args, options)).stdout).virtualSize;
}

/** Discards the end of an image. Its internal snapshots keep their sizes and contents. */
export async function shrinkImage(path: string, format: ImageFormat, size: number): Promise<void> {
  await qemuImg(['resize', '-q', '--shrink', '-f', format, path, String(size)]);
}
