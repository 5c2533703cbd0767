/** Reads an image from an archive that skopeo, podman or `docker save` has written, whether compressed or not. */

import { open, stat } from 'node:fs/promises';
import { basename, posix } from 'node:path';
import { formatImageReference, parseImageReference } from '@ryokan/api/schema/images/image-reference.ts';
import { compressionOf } from '../../../host/archive-compression.ts';
import { mapConcurrent } from '../../../util/map-concurrent.ts';
import type { SpaceReservations } from '../../core/space-reservations.ts';
import { listMembers, startsLikeImage } from './archive.ts';
import { type Blob, readBlob, ScratchFiles, wholeFile } from './blob.ts';
import { damaged, withImageName } from './errors.ts';
import { LayerTree } from './layer-tree.ts';
import {
  type ChosenImage,
  chooseImage,
  maxDocumentBytes,
  nodeArchitectures,
  objectOf,
  stringOf,
} from './manifest.ts';
import { withScratchSpace } from './scratch-space.ts';

/** The annotation in index.json that records where a pull has found the image. */
export const referenceAnnotation = 'ryokan.source.reference';
/** The annotation in index.json that marks an image which the registry has sent only for a login that was not shared. */
export const privateAnnotation = 'ryokan.source.private';

export interface ImageInfo {
  /** Digest of the image's configuration, which Docker calls the image ID. */
  readonly id: string;
  /** Only a pulled image has a reference. */
  readonly reference?: string;
  /** See `privateAnnotation`. */
  readonly isPrivate?: true;
  /** The image's `config` object, not validated. */
  readonly config: unknown;
  /** The absolute paths that the image declares as volumes. */
  readonly volumes: readonly string[];
}

export interface OpenImage {
  readonly info: ImageInfo;
  /** The paths of the layers in the archive, from the base up. */
  readonly layerPaths: readonly string[];
  /** Applies the layers. The tree can be read until the archive is closed. */
  readTree(options: { readonly maxEntries: number; readonly verifies: boolean }): Promise<LayerTree>;
}

export interface ReadOptions {
  /** Root-owned directory for decompressed data. */
  readonly scratch: string;
  readonly reservations?: SpaceReservations | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Far above the size of any operating system, but low enough that unpacking cannot keep a file system busy for hours. */
export const defaultMaxEntries = 2_000_000;

const concurrentLayers = 4;

/** Returns a string that changes whenever the file is replaced or written. */
export async function archiveIdentity(path: string): Promise<string> {
  const { ino, size, mtimeNs, ctimeNs } = await stat(path, { bigint: true });
  return [path, ino, size, mtimeNs, ctimeNs].join(' ');
}

/** Reads only the first members, so it is quick even for a large compressed file. */
export async function isImageArchive(path: string): Promise<boolean> {
  const file = await open(path, 'r');
  try {
    return await startsLikeImage(await wholeFile(file));
  } finally {
    await file.close();
  }
}

/**
 * Calls `work` with the image in the archive. Returns undefined if the file is something else, such as a root file
 * system. Rejects with RyokanError 'unsupported' if it is an archive without an image that this node can run.
 * `work` is repeated if `readTree` has to wait for space, so it must change nothing before that call.
 */
export function withImage<T>(
  path: string,
  { scratch, reservations, signal }: ReadOptions,
  work: (image: OpenImage) => Promise<T>,
): Promise<T | undefined> {
  return withScratchSpace(scratch, reservations, signal, (space) =>
    openImage(path, new ScratchFiles(space), signal, work),
  );
}

async function openImage<T>(
  path: string,
  scratch: ScratchFiles,
  signal: AbortSignal | undefined,
  work: (image: OpenImage) => Promise<T>,
): Promise<T | undefined> {
  const file = await open(path, 'r');
  const uncompressed = async (blob: Blob) => {
    const compression = blob.size > 0 ? await compressionOf(blob.file, blob.start) : undefined;
    return compression ? scratch.decompress(blob, compression, signal) : blob;
  };
  try {
    return await withImageName(basename(path), async () => {
      const archive = await wholeFile(file);
      if (!(await startsLikeImage(archive, signal))) return undefined;
      const members = await listMembers(await uncompressed(archive), signal);
      if (!members) return undefined;
      const image = await chooseImage(filesOf(members), nodeArchitectures());
      const readTree: OpenImage['readTree'] = async ({ maxEntries, verifies }) => {
        const layers = image.layerPaths.flatMap((layer) => members.get(layer) ?? []);
        await mapConcurrent(layers.length, concurrentLayers, async (index) => {
          const layer = layers[index];
          if (layer) layers[index] = await uncompressed(layer);
        });
        const tree = new LayerTree(maxEntries);
        for (const [index, layer] of layers.entries())
          await tree.apply(layer, verifies ? image.diffIds[index] : undefined, signal);
        return tree;
      };
      return work({ info: infoOf(image), layerPaths: image.layerPaths, readTree });
    });
  } finally {
    await scratch.close();
    await file.close();
  }
}

export const readImageInfo = (path: string, options: ReadOptions): Promise<ImageInfo | undefined> =>
  withImage(path, options, async ({ info }) => info);

const filesOf = (members: ReadonlyMap<string, Blob>) => ({
  has: (path: string) => members.has(path),
  async read(path: string) {
    const blob = members.get(path);
    if (!blob || blob.size > maxDocumentBytes) throw damaged(`${path} is too large`);
    return readBlob(blob);
  },
});

function infoOf({ id, platform: { config }, annotations }: ChosenImage): ImageInfo {
  const source = parseImageReference(stringOf(annotations[referenceAnnotation]));
  const volumes = Object.keys(objectOf(objectOf(config).Volumes)).map((path) => posix.resolve('/', path));
  return {
    id,
    config,
    volumes: [...new Set(volumes)],
    ...(source ? { reference: formatImageReference(source) } : {}),
    ...(annotations[privateAnnotation] === 'true' ? { isPrivate: true } : {}),
  };
}
