/**
 * Turns a file as its publisher ships it, such as `haos.qcow2.xz` or a `.tar.xz` with a `disk.raw`, into an image that
 * QEMU can read. QEMU needs random access, so each layer is unpacked into a temporary file.
 */

import { mkdir, realpath, rm, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import {
  type ImportableFormat,
  type PackedFormat,
  packedFormat,
  packedFormats,
} from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import type { MakeRoomIn } from '../../core/space-reservations.ts';
import { type ByteRange, type DetectedFormat, isRawDiskName } from '../../images/untrusted-image.ts';
import { type Unpacked, unpack } from '../uploads/unpack.ts';
import { type ForeignImage, missingEnd } from './foreign-image.ts';
import { detectImageFormat } from './image-format.ts';

export interface PublishedFile {
  /** The name by which the user knows the file. */
  readonly name: string;
  readonly path: string;
  readonly range?: ByteRange;
  /** The disk's format as the user states it. Only layers that have a file extension are then unpacked. */
  readonly format?: ImportableFormat | undefined;
}

export interface OpenOptions {
  /** Returns the path for a new temporary directory. Called only if the file is packed. */
  readonly scratchPath: () => Promise<string>;
  readonly makeRoomIn?: MakeRoomIn | undefined;
  /** Unpacks only the beginning of the file, for a preview. */
  readonly stopAfterBytes?: number;
  readonly signal: AbortSignal;
  readonly log?: (line: AnyText) => void;
  readonly warn?: (line: AnyText) => void;
  readonly progress?: (fraction: number, note: AnyText) => void;
}

/** Allows for a compressed image in a compressed tar archive. An archive can be crafted to contain itself. */
const maxLayers = 3;

const isPacked = (format: DetectedFormat): format is PackedFormat =>
  packedFormats.some((packed) => packed === format);

/** Calls `work` with the image, which it still has to inspect. `isPartial` is true if unpacking stopped early. */
export async function withPublishedImage<T>(
  file: PublishedFile,
  options: OpenOptions,
  work: (image: ForeignImage, isPartial: boolean) => Promise<T>,
): Promise<T> {
  const { signal, stopAfterBytes } = options;
  let format = await formatOf(file, signal);
  if (!isPacked(format)) return work({ ...file, format }, false);
  const folder = await options.scratchPath();
  await mkdir(folder, { mode: 0o700 });
  try {
    let layer = file;
    let isPartial = false;
    for (let depth = 0; isPacked(format); depth++) {
      if (depth === maxLayers || (format === 'zip' && layer.range))
        throw new RyokanError(
          'unsupported',
          msg`[import.nestedArchives] '${file.name}' contains nested archives. Unpack it first`,
        );
      const note: AnyText = msg`[upload.decompressing] decompressing (${format})`;
      options.log?.(note);
      const path = join(folder, String(depth));
      const unpacked: Unpacked = await unpack(format, layer.path, path, {
        range: layer.range,
        makeRoomIn: options.makeRoomIn,
        stopAfterBytes,
        isPartial,
        signal,
        onProgress: (fraction) => options.progress?.(fraction, note),
      });
      if (depth > 0) await rm(layer.path);
      isPartial = unpacked.isPartial;
      layer = { name: unpacked.member ?? withoutPackedExtension(layer.name), path, format: file.format };
      format = await formatOf(layer, signal);
    }
    const image: ForeignImage = { name: file.name, path: layer.path, format };
    if (format === 'raw' && !isPartial) await extendToPartitions(image, options);
    return await work(image, isPartial);
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

const extensionAliases: Readonly<Record<string, string>> = {
  '.tgz': '.tar.gz',
  '.txz': '.tar.xz',
  '.tzst': '.tar.zst',
  '.tbz': '.tar.bz2',
  '.tbz2': '.tar.bz2',
  '.gzip': '.gz',
  '.zstd': '.zst',
  '.bzip2': '.bz2',
};

const withStandardExtension = (name: string): string =>
  name.replace(/\.\w+$/, (extension) => extensionAliases[extension.toLowerCase()] ?? extension);

function withoutPackedExtension(name: string): string {
  const standard = withStandardExtension(name);
  return packedFormat(standard) ? standard.slice(0, standard.lastIndexOf('.')) : name;
}

async function formatOf(
  { name, path, range, format }: PublishedFile,
  signal: AbortSignal,
): Promise<DetectedFormat> {
  if (format) return packedFormat(withStandardExtension(name)) ?? format;
  // A symbolic link may give a guest's raw disk another name.
  if (isRawDiskName(await realpath(path))) return 'raw';
  return detectImageFormat(name, path, signal, range);
}

/**
 * Firmware images often omit the unused end of their last partition. Unpacking has shown that the transfer was
 * complete, so such an image is extended instead of being rejected as truncated.
 */
async function extendToPartitions(image: ForeignImage, { signal, warn }: OpenOptions): Promise<void> {
  const end = await missingEnd(image, signal);
  if (end === undefined) return;
  await truncate(image.path, end);
  warn?.(
    msg`[import.extended] the image in '${image.name}' is shorter than its partitions and is extended with zeros to ${readableSize(end)}. This is normal for firmware images. Any other image was truncated before it was packed; check its data`,
  );
}
