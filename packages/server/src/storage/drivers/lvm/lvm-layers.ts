/**
 * Snapshot layers on thick logical volumes. Each layer is a separate volume that holds a qcow2 image, named
 * as in Proxmox VE 9:
 * - `vm-100-disk-0.qcow2` is the current state
 * - `snap_vm-100-disk-0_two.qcow2` is snapshot `two`
 *
 * Volumes cannot be swapped atomically. During a swap, the incoming volume is named `new_NAME` and the
 * outgoing volume `old_NAME`. If the process is killed between steps, `settle` finishes the swap. Until then,
 * `shownAs` lists the image under its normal name.
 */
import { basename, dirname, join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { QemuBlockSource } from '../../core/block-layers.ts';
import { readImageHeader } from '../../images/image-header.ts';
import { createImage } from '../../images/qemu-img.ts';
import type { SnapshotImage } from '../dir/dir-snapshots.ts';
import type { FlatSnapshots } from '../flat-backend.ts';
import {
  corruptImageError,
  type Layer,
  type LayerSnapshots,
  type LayerStore,
  type Moved,
} from '../layer-snapshots.ts';
import { snapshotNameIn } from './lvm-snapshot-names.ts';

/** Volume group operations needed by the layers. All names are logical volume names. */
export interface LayerVolumes {
  volumes(): Promise<readonly Readonly<Record<'lv_name' | 'lv_time' | 'lv_attr' | 'lv_tags', string>>[]>;
  /** Runs `work` while no other process or node can modify the volume group. */
  exclusive<T>(work: () => Promise<T>): Promise<T>;
  /**
   * Creates a volume large enough for a qcow2 image of `size` bytes, activates it and gives the guest user
   * access.
   */
  make(name: string, size: number): Promise<void>;
  /** Extends a volume if it is too small for a qcow2 image of `size` bytes. */
  ensureCapacity(name: string, size: number): Promise<void>;
  renameVolume(name: string, to: string): Promise<void>;
  removeVolumes(...names: readonly string[]): Promise<void>;
  /** Activates volumes and gives the guest user access. */
  activateVolumes(names: readonly string[]): Promise<void>;
}

const newPrefix = 'new_';
const oldPrefix = 'old_';
const swapPrefix = /^(?:new|old)_/;

/** An administrator's volume can have a swap name too, but not the tag. Renamed snapshots keep their first owner's tag. */
const isForeign = (row: Readonly<Record<'lv_name' | 'lv_tags', string>>): boolean =>
  swapPrefix.test(row.lv_name) && !/(?:^|,)pve-vm-\d+(?:,|$)/.test(row.lv_tags);

const stem = (file: string): string => file.replace(/\.qcow2$/, '');

/**
 * Returns the snapshot name if the volume `name` is a snapshot of `image`. Without the `names` of all volumes, the
 * snapshots of an image with a longer name match too.
 */
function snapshotIn(name: string, image: string, names: Iterable<string> = []): string | undefined {
  if (!name.endsWith('.qcow2') || !name.startsWith(`snap_${stem(image)}_`)) return undefined;
  const images = [...names].filter((other) => other.endsWith('.qcow2'));
  const stems = images.map((other) => stem(other.replace(swapPrefix, '')));
  return snapshotNameIn(stem(name), stem(image), stems);
}

export class VolumeLayers implements LayerStore {
  constructor(private readonly group: LayerVolumes) {}

  async layers({ path }: SnapshotImage, { allowsCorrupt = false } = {}): Promise<Layer[]> {
    const image = basename(path);
    const { volumes, names } = await this.settledVolumes(image);
    await this.group.activateVolumes(volumes.map((row) => row.lv_name));
    const own = volumes.filter(({ lv_name: name }) => name === image || snapshotIn(name, image, names));
    const layers: Layer[] = [];
    for (const { lv_name: name, lv_time: born } of own) {
      const snapshot = snapshotIn(name, image);
      const volumePath = join(dirname(path), name);
      const header = await readImageHeader(volumePath, 'qcow2');
      if (!header && !allowsCorrupt) throw corruptImageError(volumePath);
      layers.push({
        path: volumePath,
        size: header?.virtualSize ?? 0,
        born: Number(born),
        ...(snapshot === undefined ? {} : { snapshot }),
        ...(header?.backingFile === undefined ? {} : { backing: header.backingFile }),
      });
      // A backing layer belongs to this image, even if its name also fits an image with a longer name.
      const backing = volumes.find((row) => row.lv_name === basename(header?.backingFile ?? ''));
      if (backing && !own.includes(backing)) own.push(backing);
    }
    return layers;
  }

  /**
   * Returns the volumes that an image and its snapshots may consist of, and the names of all volumes, after finishing
   * any interrupted swap.
   */
  async settledVolumes(
    image: string,
  ): Promise<{ volumes: Awaited<ReturnType<LayerVolumes['volumes']>>; names: string[] }> {
    await this.settle(image);
    const all = await this.group.volumes();
    const volumes = all.filter(
      ({ lv_name: name }) => name === image || snapshotIn(name, image) !== undefined,
    );
    return { volumes, names: all.map((row) => row.lv_name) };
  }

  layerPath({ path }: SnapshotImage, snapshot: string): string {
    return join(dirname(path), `snap_${stem(basename(path))}_${snapshot}.qcow2`);
  }

  source(path: string): QemuBlockSource {
    return { driver: 'host_device', filename: path };
  }

  cover(image: SnapshotImage, current: Layer, snapshot: string, moved: Moved): Promise<void> {
    const file = basename(image.path);
    const snapshotVolume = this.layerPath(image, snapshot);
    return this.group.exclusive(async () => {
      await this.makeLayer(image, { ...current, path: snapshotVolume });
      await this.group.renameVolume(file, basename(snapshotVolume));
      await moved(snapshotVolume);
      await this.group.renameVolume(newPrefix + file, file);
    });
  }

  uncover(image: SnapshotImage, snapshot: string, moved: Moved): Promise<void> {
    const file = basename(image.path);
    const snapshotVolume = basename(this.layerPath(image, snapshot));
    return this.group.exclusive(async () => {
      const names = await this.names();
      if (names.has(newPrefix + file)) await this.group.removeVolumes(newPrefix + file);
      if (!names.has(snapshotVolume)) return;
      if (names.has(file)) await this.group.removeVolumes(file);
      await this.group.renameVolume(snapshotVolume, file);
      await moved(image.path);
    });
  }

  layOn(image: SnapshotImage, layer: Layer): Promise<void> {
    const file = basename(image.path);
    return this.group.exclusive(async () => {
      await this.assertNotForeign(oldPrefix + file);
      await this.makeLayer(image, layer);
      await this.group.renameVolume(file, oldPrefix + file);
      await this.group.renameVolume(newPrefix + file, file);
      await this.group.removeVolumes(oldPrefix + file);
    });
  }

  async ensureCapacity(lower: Layer, upper: Layer): Promise<void> {
    // This precedes a merge. `replace` must not fail after it, when a running guest already writes to `lower`.
    await this.assertNotForeign(oldPrefix + basename(upper.path));
    return this.group.exclusive(() => this.group.ensureCapacity(basename(lower.path), upper.size));
  }

  replace(lower: Layer, upper: Layer): Promise<void> {
    const file = basename(upper.path);
    return this.group.exclusive(async () => {
      await this.group.renameVolume(file, oldPrefix + file);
      await this.group.renameVolume(basename(lower.path), file);
      // A running guest may still have the volume open briefly. In that case, the next `settle` removes it.
      await this.group.removeVolumes(oldPrefix + file).catch(() => {});
    });
  }

  move(layer: Layer, path: string): Promise<void> {
    return this.group.exclusive(() => this.group.renameVolume(basename(layer.path), basename(path)));
  }

  drop({ path }: Layer): Promise<void> {
    return this.group.exclusive(() => this.group.removeVolumes(basename(path)));
  }

  async companions({ path }: SnapshotImage): Promise<string[]> {
    const image = basename(path);
    const names = [...(await this.names())];
    const isOwn = (file: string) => file === image || snapshotIn(file, image, names) !== undefined;
    return names
      .filter((name) => name !== image && isOwn(name.replace(swapPrefix, '')))
      .map((name) => join(dirname(path), name));
  }

  /**
   * Returns the name under which a volume is listed. An image can be missing in the middle of a swap. Its
   * replacement volume is then listed under the image's name.
   */
  shownAs(name: string, names: ReadonlySet<string>): string {
    const file = name.replace(swapPrefix, '');
    const isNext = name.startsWith(newPrefix) || !names.has(newPrefix + file);
    return name.endsWith('.qcow2') && !names.has(file) && isNext ? file : name;
  }

  /** Finishes any interrupted volume swap of this image or its snapshots. */
  private async settle(image: string): Promise<void> {
    const findLeftovers = async () => {
      const rows = await this.group.volumes();
      const has = (name: string) => rows.some((row) => row.lv_name === name);
      return rows.flatMap((row) => {
        const file = row.lv_name.replace(swapPrefix, '');
        const isOpen = row.lv_attr[5] === 'o';
        if (file === row.lv_name || isOpen || (file !== image && snapshotIn(file, image) === undefined))
          return [];
        // An image that was created without the tag must still get its name back.
        return !isForeign(row) || (row.lv_name.startsWith(oldPrefix) && !has(file)) ? row.lv_name : [];
      });
    };
    if ((await findLeftovers()).length === 0) return;
    await this.group.exclusive(async () => {
      const names = await this.names();
      // The sort order puts `new_` volumes first. Once they are handled, the `old_` volumes that they replace
      // can be removed.
      const leftovers = await findLeftovers();
      for (const name of leftovers.sort()) {
        const file = name.replace(swapPrefix, '');
        if (!names.has(file)) await this.group.renameVolume(name, file);
        else if (names.has(name)) await this.group.removeVolumes(name);
        names.add(file);
      }
    });
  }

  /** Creates the empty overlay that will replace the current image. */
  private async makeLayer(image: SnapshotImage, layer: Layer): Promise<void> {
    const name = newPrefix + basename(image.path);
    await this.assertNotForeign(name);
    if ((await this.names()).has(name)) await this.group.removeVolumes(name);
    await this.group.make(name, layer.size);
    const backing = { file: basename(layer.path), format: 'qcow2' as const };
    const empty = { format: 'qcow2', size: layer.size, backing, subclusters: false } as const;
    await createImage(join(dirname(image.path), name), empty);
  }

  private async assertNotForeign(name: string): Promise<void> {
    if (!(await this.group.volumes()).some((row) => row.lv_name === name && isForeign(row))) return;
    throw new RyokanError(
      'state',
      msg`[storage.swapNameTaken] the name of the logical volume '${name}' is needed for a snapshot operation. Rename the volume with lvrename`,
    );
  }

  /** Returns the names of all volumes, except an administrator's volumes with a swap name. */
  private async names(): Promise<Set<string>> {
    return new Set((await this.group.volumes()).filter((row) => !isForeign(row)).map((row) => row.lv_name));
  }
}

/** Adapts `LayerSnapshots` to the `FlatSnapshots` interface. */
export function chainSnapshots(
  layered: LayerSnapshots,
  imageOf: (file: string) => SnapshotImage,
): FlatSnapshots {
  return {
    list: async (file) => (file.endsWith('.qcow2') ? layered.list(imageOf(file)) : []),
    create: (file, snapshot) => layered.create(imageOf(file), snapshot),
    delete: (file, snapshot) => layered.delete(imageOf(file), snapshot),
    rollback: (file, snapshot) => layered.rollback(imageOf(file), snapshot),
    source: async (file, snapshot) => (await layered.source(imageOf(file), snapshot)).source,
    async followRename(file, to) {
      if (file.endsWith('.qcow2')) await layered.followRename(imageOf(file), imageOf(to));
    },
    clone: () => Promise.reject(new Error('volumes of full size have no clones')),
  };
}
