/**
 * The layers of images in folders, named as Proxmox VE 9 names them:
 *
 *     vm-100-disk-0.qcow2             the current state
 *     snap-two-vm-100-disk-0.qcow2    what snapshot `two` keeps; the current state rests on it
 *     snap-one-vm-100-disk-0.qcow2    what snapshot `one` keeps; `two` rests on it
 */
import { link, lstat, readdir, rename, rm, unlink } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { errorCode, type Owner, syncFolder } from '../../../host/files.ts';
import type { QemuBlockSource } from '../../driver.ts';
import { readImageHeader } from '../../images/image-header.ts';
import { createImage } from '../../images/qemu-img.ts';
import { stagingPrefix } from '../../uploads/staging.ts';
import { damaged, type Layer, type LayerStore, type Moved } from '../layer-snapshots.ts';
import { seal } from './dir-files.ts';
import type { SnapshotImage } from './dir-snapshots.ts';

export class FileLayers implements LayerStore {
  constructor(private readonly owner: Owner | undefined) {}

  async layers(image: SnapshotImage): Promise<Layer[]> {
    const folder = dirname(image.path);
    const ending = `-${basename(image.path)}`;
    const layers: Layer[] = [];
    for (const file of await readdir(folder)) {
      const isSnapshot = isLayerOf(file, image);
      if (!isSnapshot && file !== basename(image.path)) continue;
      const path = join(folder, file);
      const [stats, header] = await Promise.all([lstat(path), readImageHeader(path, 'qcow2')]);
      if (!header) throw damaged(path);
      layers.push({
        path,
        size: header.virtualSize,
        born: stats.birthtimeMs,
        ...(isSnapshot ? { snapshot: file.slice('snap-'.length, -ending.length) } : {}),
        ...(header.backingFile === undefined ? {} : { backing: header.backingFile }),
      });
    }
    return layers;
  }

  layerPath(image: SnapshotImage, snapshot: string): string {
    return join(dirname(image.path), `snap-${snapshot}-${basename(image.path)}`);
  }

  source(path: string): QemuBlockSource {
    return { driver: 'file', filename: path };
  }

  async cover(image: SnapshotImage, current: Layer, snapshot: string, moved: Moved): Promise<void> {
    const path = this.layerPath(image, snapshot);
    // A second name first: at no time the image has none, and nobody meets another image under the name that he knows.
    await secondName(current.path, path);
    await moved(path);
    await this.layOn(image, { ...current, path });
  }

  async uncover(image: SnapshotImage, snapshot: string, moved: Moved): Promise<void> {
    await rm(unfinishedLayer(image), { force: true });
    const path = this.layerPath(image, snapshot);
    const aside = await lstat(path).catch(() => undefined);
    if (!aside) return;
    const current = await lstat(image.path).catch(() => undefined);
    // Two names of one file: a rename would do nothing.
    if (current?.ino === aside.ino) {
      await moved(image.path);
      await unlink(path);
    } else {
      await rename(path, image.path);
      await moved(image.path);
    }
    await syncFolder(dirname(path));
  }

  async layOn(image: SnapshotImage, layer: Layer): Promise<void> {
    const staged = unfinishedLayer(image);
    try {
      const backing = { file: basename(layer.path), format: 'qcow2' as const };
      // Without subclusters: QEMU before 8.2 aborts when a running guest's layers with them are merged.
      const empty = { format: 'qcow2', size: layer.size, backing, subclusters: false } as const;
      await createImage(staged, empty);
      await seal(staged, 0o600, this.owner);
      await rename(staged, image.path);
    } catch (error) {
      await unlink(staged).catch(() => {});
      throw error;
    }
    await syncFolder(dirname(image.path));
  }

  /** Files grow by themselves. */
  async makeRoom(): Promise<void> {}

  async replace(lower: Layer, upper: Layer): Promise<void> {
    await rename(lower.path, upper.path);
    await syncFolder(dirname(upper.path));
  }

  async drop({ path }: Layer): Promise<void> {
    await unlink(path);
    await syncFolder(dirname(path));
  }

  async companions(image: SnapshotImage): Promise<string[]> {
    // By name alone: a damaged layer goes with its image too.
    const folder = dirname(image.path);
    const files = await readdir(folder);
    return files.filter((file) => isLayerOf(file, image)).map((file) => join(folder, file));
  }
}

/** The layer that is being laid on an image. Its name is always the same: who is killed meanwhile leaves one, not many. */
export const unfinishedLayer = (image: Pick<SnapshotImage, 'path'>): string =>
  join(dirname(image.path), stagingPrefix + basename(image.path));

const isLayerOf = (file: string, image: SnapshotImage): boolean =>
  file.startsWith('snap-') && file.endsWith(`-${basename(image.path)}`);

/** File systems without hard links get the name moved; the image has none of its own for a moment then. */
async function secondName(path: string, other: string): Promise<void> {
  try {
    await link(path, other);
  } catch (error) {
    if (!['EPERM', 'ENOTSUP', 'EOPNOTSUPP', 'EMLINK'].includes(errorCode(error))) throw error;
    await rename(path, other);
  }
}
