/**
 * Implements snapshots as a backing chain (storage option `snapshot-as-volume-chain`). Each snapshot is a
 * separate image, and the current state is an overlay on the latest snapshot of its branch. Taking a snapshot
 * renames the current image and adds an empty overlay. Rolling back creates an empty overlay on the snapshot.
 * Several layers can share a backing layer, so snapshots form a tree.
 *
 * This module holds the backend-independent logic. A `LayerStore` names, renames and creates the images.
 */
import { basename } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import type { ImageFormat } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { LayeredSnapshots, LiveLayers, QemuBlockSource } from '../core/block-layers.ts';
import type { ImageSource } from '../core/driver.ts';
import { commitImage, rebaseImage, relinkImage } from '../images/qemu-img.ts';
import { type DirSnapshots, noSnapshot, type SnapshotImage, snapshotExists } from './dir/dir-snapshots.ts';

/** One image in a disk's backing chain, either the current state or a snapshot. */
export interface Layer {
  readonly path: string;
  /** Snapshot name, or undefined for the current state. */
  readonly snapshot?: string;
  /** Virtual disk size in bytes. */
  readonly size: number;
  /** Backing file name from the image header. */
  readonly backing?: string;
  /** Creation time, used to order layers of the same depth. */
  readonly born: number;
}

/** Called when the current state has a new path, before its old path is reused for another image. */
export type Moved = (path: string) => Promise<void>;

/** Copies data between the layers at two paths: downward in a commit, otherwise upward. */
export interface Merge {
  readonly from: string;
  readonly into: string;
  readonly isCommit: boolean;
  readonly isLive: boolean;
}

export interface LayerStore {
  /**
   * Returns the current state and all snapshots of an image. Rejects with 'failed' if a layer is corrupt,
   * unless `allowsCorrupt` is set. Such a layer then has no size and no backing file.
   */
  layers(image: SnapshotImage, options?: { readonly allowsCorrupt?: boolean }): Promise<Layer[]>;
  layerPath(image: SnapshotImage, snapshot: string): string;
  source(path: string): QemuBlockSource;
  /** Renames the current state to `snapshot` and creates an empty overlay in its place. */
  cover(image: SnapshotImage, current: Layer, snapshot: string, moved: Moved): Promise<void>;
  /** Undoes a complete or partial `cover`. The overlay must not be in use. */
  uncover(image: SnapshotImage, snapshot: string, moved: Moved): Promise<void>;
  /** Atomically replaces the current state with an empty overlay on `layer`. */
  layOn(image: SnapshotImage, layer: Layer): Promise<void>;
  /** Ensures that `lower` is large enough to hold the data of `upper`. */
  ensureCapacity(lower: Layer, upper: Layer): Promise<void>;
  /** Rejects with 'no-space'. Absent if layers do not grow. */
  assertMergeFits?(merge: Merge): Promise<void>;
  /** Renames `lower` to the name of `upper` and removes `upper`. */
  replace(lower: Layer, upper: Layer): Promise<void>;
  move(layer: Layer, path: string): Promise<void>;
  drop(layer: Layer): Promise<void>;
  /** Returns the paths of the files that must be removed with an image. Finds them by name only. */
  companions(image: SnapshotImage): Promise<string[]>;
}

export class LayerSnapshots implements DirSnapshots {
  constructor(private readonly store: LayerStore) {}

  async list(image: SnapshotImage): Promise<string[]> {
    const layers = await this.store.layers(image);
    return layers
      .filter((layer) => layer.snapshot !== undefined)
      .map((layer) => ({ name: layer.snapshot as string, depth: depthOf(layer, layers), born: layer.born }))
      .sort((a, b) => a.depth - b.depth || a.born - b.born)
      .map(({ name }) => name);
  }

  create(image: SnapshotImage, snapshot: string): Promise<void> {
    return this.createUnder(image, snapshot, async () => {});
  }

  delete(image: SnapshotImage, snapshot: string): Promise<void> {
    return this.remove(image, snapshot);
  }

  async rollback(image: SnapshotImage, snapshot: string): Promise<void> {
    const layers = await this.store.layers(image);
    const target = layers.find((layer) => layer.snapshot === snapshot);
    if (!target) throw noSnapshot(snapshot);
    await this.store.layOn(image, target);
  }

  async source(image: SnapshotImage, snapshot: string): Promise<ImageSource> {
    const layers = await this.store.layers(image);
    if (!layers.some((layer) => layer.snapshot === snapshot)) throw noSnapshot(snapshot);
    return { source: this.store.source(this.store.layerPath(image, snapshot)), format: 'qcow2' };
  }

  /** Renames the snapshots after their image has been renamed, and updates the backing file names. Idempotent. */
  async followRename(from: SnapshotImage, to: SnapshotImage): Promise<void> {
    const { store } = this;
    // A damaged disk must be able to go to the trash.
    const options = { allowsCorrupt: true };
    for (const layer of await store.layers(from, options))
      if (layer.snapshot !== undefined) await store.move(layer, store.layerPath(to, layer.snapshot));
    // Derive the former names from the present layers, because an interrupted call may have moved some of them.
    const layers = await store.layers(to, options);
    const renamed = new Map<string, string>();
    for (const { snapshot, path } of layers)
      if (snapshot !== undefined) renamed.set(basename(store.layerPath(from, snapshot)), basename(path));
    for (const { path, backing } of layers) {
      const file = renamed.get(basename(backing ?? ''));
      if (file !== undefined) await relinkImage(path, file);
    }
  }

  companions(image: SnapshotImage): Promise<string[]> {
    return this.store.companions(image);
  }

  /** Returns the snapshot operations for a running guest. `image` resolves a volume name. */
  live(image: (name: string) => Promise<SnapshotImage>): LayeredSnapshots {
    const { store } = this;
    const follow = (live: Pick<LiveLayers, 'moved'>) => (path: string) => live.moved(0, store.source(path));
    return {
      chain: async (name) => {
        const found = await image(name);
        return chainOf(found, await store.layers(found)).map((layer) => ({
          source: store.source(layer.path),
          ...(layer.snapshot === undefined ? {} : { snapshot: layer.snapshot }),
        }));
      },
      keeps: async (name, snapshot, path) => path === store.layerPath(await image(name), snapshot),
      create: async (name, snapshot, live) => this.createUnder(await image(name), snapshot, follow(live)),
      takeBack: async (name, snapshot, live) => store.uncover(await image(name), snapshot, follow(live)),
      delete: async (name, snapshot, live) => this.remove(await image(name), snapshot, live),
    };
  }

  private async createUnder(image: SnapshotImage, snapshot: string, moved: Moved): Promise<void> {
    const layers = await this.store.layers(image);
    const current = layers.find((layer) => layer.snapshot === undefined);
    if (!current)
      throw new RyokanError('not-found', msg`[storage.volumeMissing] volume '${image.name}' does not exist`);
    if (layers.some((layer) => layer.snapshot === snapshot)) throw snapshotExists(image, snapshot);
    await this.store.cover(image, current, snapshot, moved);
  }

  private async remove(image: SnapshotImage, snapshot: string, live?: LiveLayers): Promise<void> {
    const layers = await this.store.layers(image);
    const deleted = layers.find((layer) => layer.snapshot === snapshot);
    if (!deleted) throw noSnapshot(snapshot);
    const children = layers.filter((layer) => isBackedBy(layer, deleted));
    const below = layers.find((layer) => isBackedBy(deleted, layer));
    const chain = chainOf(image, layers);
    const [only] = children;
    if (only && children.length === 1 && !below && (await live?.canCommit?.()) !== false) {
      // The bottom layer is usually the largest. Commit the small upper layer into the bottom layer, instead
      // of copying the bottom layer's data up.
      await this.mergeDown(only, deleted, live ? chain.indexOf(only) : -1, live);
      return;
    }
    for (const child of children) {
      const depth = live ? chain.indexOf(child) : -1;
      await this.store.assertMergeFits?.({
        from: deleted.path,
        into: child.path,
        isCommit: false,
        isLive: depth >= 0,
      });
      if (live && depth >= 0) await live.stream(depth, deleted.backing);
      else await rebaseImage(child.path, backingOf(deleted));
    }
    await this.store.drop(deleted);
  }

  /**
   * Merges `upper` into `lower` and gives the result the name of `upper`. A negative `depth` means that QEMU
   * does not have the layers open.
   */
  private async mergeDown(upper: Layer, lower: Layer, depth: number, live?: LiveLayers): Promise<void> {
    const { store } = this;
    await store.assertMergeFits?.({ from: upper.path, into: lower.path, isCommit: true, isLive: depth >= 0 });
    await store.ensureCapacity(lower, upper);
    const replace = () => store.replace(lower, upper);
    if (live && depth >= 0) {
      await live.commit(depth, basename(upper.path), store.source(upper.path), replace);
      return;
    }
    await commitImage(upper.path);
    await replace();
  }
}

/** Compares file names only, because other tools may have recorded the backing file with its full path. */
const isBackedBy = (upper: Layer, lower: Layer): boolean =>
  basename(upper.backing ?? '') === basename(lower.path);

/** Returns the backing chain from the current state down to the lowest layer that belongs to this image. */
function chainOf(image: SnapshotImage, layers: readonly Layer[]): Layer[] {
  const chain: Layer[] = [];
  let next = layers.find((layer) => layer.path === image.path);
  while (next && !chain.includes(next)) {
    chain.push(next);
    const upper: Layer = next;
    next = layers.find((layer) => isBackedBy(upper, layer));
  }
  return chain;
}

/** Returns the length of the backing chain that starts at `layer`, counting only layers of this image. */
function depthOf(layer: Layer, layers: readonly Layer[]): number {
  const seen = new Set<Layer>();
  let next: Layer | undefined = layer;
  while (next && !seen.has(next)) {
    seen.add(next);
    const upper: Layer = next;
    next = layers.find((other) => isBackedBy(upper, other));
  }
  return seen.size;
}

/**
 * Returns the backing file of a layer, which is another layer or the base of a linked clone. The format is
 * inferred from the file name.
 */
function backingOf(layer: Layer): { file: string; format: ImageFormat } | undefined {
  if (layer.backing === undefined) return undefined;
  const format = /\.(raw|vmdk)$/.exec(layer.backing)?.[1] as ImageFormat | undefined;
  return { file: layer.backing, format: format ?? 'qcow2' };
}

export const corruptImageError = (path: string): RyokanError =>
  new RyokanError('failed', msg`[storage.damagedImage] ${path} is damaged: its qcow2 header cannot be read`);
