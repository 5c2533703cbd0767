/**
 * Stores the snapshot layers of images as files, named as in Proxmox VE 9:
 * - `vm-100-disk-0.qcow2` is the current state and is backed by snapshot `two`
 * - `snap-two-vm-100-disk-0.qcow2` is snapshot `two` and is backed by snapshot `one`
 * - `snap-one-vm-100-disk-0.qcow2` is snapshot `one`
 */
import { link, lstat, readdir, rename, rm, unlink } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { errorCode, type Owner, syncFolder } from '../../../host/files.ts';
import type { QemuBlockSource } from '../../core/block-layers.ts';
import { ignoreMissing } from '../../datastore/damage.ts';
import { readImageHeader } from '../../images/image-header.ts';
import { createImage } from '../../images/qemu-img.ts';
import { stagingPrefix } from '../../sources/uploads/staging.ts';
import { corruptImageError, type Layer, type LayerStore, type Moved } from '../layer-snapshots.ts';
import { finalizeFile, linkErrors } from './dir-files.ts';
import type { SnapshotImage } from './dir-snapshots.ts';
import { assertMergeFits } from './merge-space.ts';

export class FileLayers implements LayerStore {
  readonly assertMergeFits = assertMergeFits;

  constructor(private readonly owner: Owner | undefined) {}

  async layers(image: SnapshotImage, { allowsCorrupt = false } = {}): Promise<Layer[]> {
    const folder = dirname(image.path);
    const suffix = `-${basename(image.path)}`;
    const layers: Layer[] = [];
    for (const file of await readdir(folder)) {
      const isSnapshot = isLayerOf(file, image);
      if (!isSnapshot && file !== basename(image.path)) continue;
      const path = join(folder, file);
      const [stats, header] = await Promise.all([lstat(path), readImageHeader(path, 'qcow2')]);
      if (!header && !allowsCorrupt) throw corruptImageError(path);
      layers.push({
        path,
        size: header?.virtualSize ?? 0,
        born: stats.birthtimeMs,
        ...(isSnapshot ? { snapshot: file.slice('snap-'.length, -suffix.length) } : {}),
        ...(header?.backingFile === undefined ? {} : { backing: header.backingFile }),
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
    // Create a hard link first, so that the image's name always exists. QEMU is also told the new path before
    // the old path refers to a different file.
    await linkOrRename(current.path, path);
    await moved(path);
    await this.layOn(image, { ...current, path });
  }

  async uncover(image: SnapshotImage, snapshot: string, moved: Moved): Promise<void> {
    await rm(stagedLayerPath(image), { force: true });
    const path = this.layerPath(image, snapshot);
    const snapshotStats = await lstat(path).catch(ignoreMissing);
    if (!snapshotStats) return;
    const current = await lstat(image.path).catch(ignoreMissing);
    // Both names are hard links to the same file, in which case a rename does nothing.
    if (current?.ino === snapshotStats.ino) {
      await moved(image.path);
      await unlink(path);
    } else {
      await rename(path, image.path);
      await moved(image.path);
    }
    await syncFolder(dirname(path));
  }

  async layOn(image: SnapshotImage, layer: Layer): Promise<void> {
    const staged = stagedLayerPath(image);
    try {
      const backing = { file: basename(layer.path), format: 'qcow2' as const };
      // Disable subclusters, because QEMU before 8.2 aborts when it merges layers with subclusters while the
      // guest is running.
      const empty = { format: 'qcow2', size: layer.size, backing, subclusters: false } as const;
      await createImage(staged, empty);
      await finalizeFile(staged, 0o600, this.owner);
      await rename(staged, image.path);
    } catch (error) {
      await unlink(staged).catch(() => {});
      throw error;
    }
    await syncFolder(dirname(image.path));
  }

  /** Does nothing, because files grow on demand. */
  async ensureCapacity(): Promise<void> {}

  async replace(lower: Layer, upper: Layer): Promise<void> {
    await rename(lower.path, upper.path);
    await syncFolder(dirname(upper.path));
  }

  async move(layer: Layer, path: string): Promise<void> {
    await rename(layer.path, path);
    await syncFolder(dirname(path));
  }

  async drop({ path }: Layer): Promise<void> {
    await unlink(path);
    await syncFolder(dirname(path));
  }

  async companions(image: SnapshotImage): Promise<string[]> {
    // Match by name without reading headers, so that corrupt layers are also removed with their image.
    const folder = dirname(image.path);
    const files = await readdir(folder);
    return files.filter((file) => isLayerOf(file, image)).map((file) => join(folder, file));
  }
}

/**
 * Returns the staging path for an image's new overlay. The name is fixed, so interrupted attempts leave at
 * most one stale file.
 */
export const stagedLayerPath = (image: Pick<SnapshotImage, 'path'>): string =>
  join(dirname(image.path), stagingPrefix + basename(image.path));

const isLayerOf = (file: string, image: SnapshotImage): boolean =>
  file.startsWith('snap-') && file.endsWith(`-${basename(image.path)}`);

/**
 * Creates a hard link. Falls back to a rename on file systems without hard links, so the original name is
 * briefly missing there.
 */
async function linkOrRename(path: string, other: string): Promise<void> {
  try {
    await link(path, other);
  } catch (error) {
    if (!linkErrors.includes(errorCode(error))) throw error;
    await rename(path, other);
  }
}
