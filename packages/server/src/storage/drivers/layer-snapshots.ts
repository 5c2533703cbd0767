/**
 * Snapshots as layers of a chain (storage option `snapshot-as-volume-chain`): each is an image of its own, and the current state rests
 * on the newest of its line. A snapshot puts the current image aside under another name and lays an empty one on top; going back
 * lays an empty image on the snapshot. Several layers may rest on one, so that snapshots form a tree.
 *
 * What is the same for all backends stands here; a LayerStore names, moves and makes the images.
 */
import { basename } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import type { ImageFormat } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ImageSource, LayeredSnapshots, LiveLayers, QemuBlockSource } from '../driver.ts';
import { commitImage, rebaseImage } from '../images/qemu-img.ts';
import { type DirSnapshots, noSnapshot, type SnapshotImage, snapshotExists } from './dir/dir-snapshots.ts';

/** One image of a disk: its current state, or a snapshot of it. */
export interface Layer {
  readonly path: string;
  /** Undefined for the current state. */
  readonly snapshot?: string;
  /** Bytes of the disk. */
  readonly size: number;
  /** What it rests on, as its header says it. */
  readonly backing?: string;
  /** When it was made: layers of one depth are listed in this order. */
  readonly born: number;
}

/** Called when the current state has another path, before its old one means something else. */
export type Moved = (path: string) => Promise<void>;

export interface LayerStore {
  /** The current state and all snapshots of an image. Rejects with 'failed' when one is damaged. */
  layers(image: SnapshotImage): Promise<Layer[]>;
  layerPath(image: SnapshotImage, snapshot: string): string;
  source(path: string): QemuBlockSource;
  /** Puts the current state aside as `snapshot`, and an empty layer on it in its place. */
  cover(image: SnapshotImage, current: Layer, snapshot: string, moved: Moved): Promise<void>;
  /** The opposite, as far as `cover` has come. Nobody uses the empty layer. */
  uncover(image: SnapshotImage, snapshot: string, moved: Moved): Promise<void>;
  /** Makes the current state an empty layer on `layer`, in one step. */
  layOn(image: SnapshotImage, layer: Layer): Promise<void>;
  /** Sees to it that `lower` can take what `upper` holds. */
  makeRoom(lower: Layer, upper: Layer): Promise<void>;
  /** `lower` takes the name of `upper`, which goes. */
  replace(lower: Layer, upper: Layer): Promise<void>;
  drop(layer: Layer): Promise<void>;
  /** Paths of all that belongs to an image and goes with it, found by their names alone. */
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

  companions(image: SnapshotImage): Promise<string[]> {
    return this.store.companions(image);
  }

  /** The same for a guest that runs. `image` finds it by its name. */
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
      throw new RyokanError('not-found', msg('storage.volumeMissing')`volume '${image.name}' does not exist`);
    if (layers.some((layer) => layer.snapshot === snapshot)) throw snapshotExists(image, snapshot);
    await this.store.cover(image, current, snapshot, moved);
  }

  private async remove(image: SnapshotImage, snapshot: string, live?: LiveLayers): Promise<void> {
    const layers = await this.store.layers(image);
    const doomed = layers.find((layer) => layer.snapshot === snapshot);
    if (!doomed) throw noSnapshot(snapshot);
    const children = layers.filter((layer) => layer.backing === basename(doomed.path));
    const below = layers.find((layer) => basename(layer.path) === doomed.backing);
    const chain = chainOf(image, layers);
    const [only] = children;
    if (only && children.length === 1 && !below) {
      // The lowest layer is the largest as a rule: the small one above moves into it, not the other way round.
      await this.mergeDown(only, doomed, live ? chain.indexOf(only) : -1, live);
      return;
    }
    for (const child of children) {
      const depth = live ? chain.indexOf(child) : -1;
      if (live && depth >= 0) await live.stream(depth, doomed.backing);
      else await rebaseImage(child.path, backingOf(doomed));
    }
    await this.store.drop(doomed);
  }

  /** `upper` and the layer below it become one, under the name of `upper`. Negative depth: nobody has them open. */
  private async mergeDown(upper: Layer, lower: Layer, depth: number, live?: LiveLayers): Promise<void> {
    const { store } = this;
    await store.makeRoom(lower, upper);
    const replace = () => store.replace(lower, upper);
    if (live && depth >= 0) {
      await live.commit(depth, basename(upper.path), store.source(upper.path), replace);
      return;
    }
    await commitImage(upper.path);
    await replace();
  }
}

/** From the current state down to the first layer that rests on no other of this image. */
function chainOf(image: SnapshotImage, layers: readonly Layer[]): Layer[] {
  const chain: Layer[] = [];
  let next = layers.find((layer) => layer.path === image.path);
  while (next && !chain.includes(next)) {
    chain.push(next);
    const { backing } = next;
    next = layers.find((layer) => basename(layer.path) === backing);
  }
  return chain;
}

/** How many layers of the image are below this one. */
function depthOf(layer: Layer, layers: readonly Layer[]): number {
  const seen = new Set<Layer>();
  let next: Layer | undefined = layer;
  while (next && !seen.has(next)) {
    seen.add(next);
    const { backing }: Layer = next;
    next = layers.find((other) => basename(other.path) === backing);
  }
  return seen.size;
}

/** What a layer rests on: another layer, or the base of a linked clone, whose name tells its format. */
function backingOf(layer: Layer): { file: string; format: ImageFormat } | undefined {
  if (layer.backing === undefined) return undefined;
  const format = /\.(raw|vmdk)$/.exec(layer.backing)?.[1] as ImageFormat | undefined;
  return { file: layer.backing, format: format ?? 'qcow2' };
}

export const damaged = (path: string): RyokanError =>
  new RyokanError('failed', msg('storage.damagedImage')`${path} is damaged: its qcow2 header cannot be read`);
