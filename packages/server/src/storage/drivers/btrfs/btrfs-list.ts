/** Lists and inspects the subvolume images of a `btrfs` storage. */
import type { Stats } from 'node:fs';
import { lstat, readdir } from 'node:fs/promises';
import { errorCode } from '../../../host/files.ts';
import type { VolumeInfo } from '../../core/driver.ts';
import { isSubvolume, listSubvolumeUsage, type SubvolumeUsage, usageOf } from '../../tools/btrfs.ts';
import { ignoreNonVolume, notFound, statInside } from '../dir/dir-files.ts';
import type { DirLayout } from '../dir/dir-layout.ts';
import { contentPath, locateSubvolume, type SubvolumeImage } from './btrfs-layout.ts';

/** Lists the subvolume images, optionally only those of one guest. */
export async function listSubvolumes(layout: DirLayout, vmid?: number): Promise<VolumeInfo[]> {
  const images: { image: SubvolumeImage; stats: Stats }[] = [];
  for (const owner of vmid === undefined ? await owners(layout) : [vmid]) {
    for (const name of await namesIn(layout.imageFolder(owner))) {
      const image = imageNamed(layout, owner, name);
      const stats = image && (await statContent(layout, image).catch(ignoreNonVolume));
      if (image && stats) images.push({ image, stats });
    }
  }
  const limited = images.some(({ image }) => image.format === 'subvol');
  const usages = limited ? await listSubvolumeUsage(layout.folder('images')) : undefined;
  return images.map(({ image, stats }) => volumeInfo(image, stats, usages?.get(image.subvolume)));
}

/** Returns the details of a subvolume image. Rejects with 'not-found' if it does not exist. */
export async function infoOfSubvolume(layout: DirLayout, image: SubvolumeImage): Promise<VolumeInfo> {
  const stats = await statContent(layout, image);
  return volumeInfo(image, stats, image.format === 'subvol' ? await usageOf(image.subvolume) : undefined);
}

/**
 * Builds the volume info. If quotas are disabled, a container subvolume reports 0 for both usage and limit.
 */
function volumeInfo(
  { name, format, vmid }: SubvolumeImage,
  stats: Stats,
  { used, limit }: SubvolumeUsage = { used: 0, limit: 0 },
): VolumeInfo {
  return {
    name,
    content: 'images',
    format,
    size: format === 'raw' ? stats.size : limit,
    used: format === 'raw' ? stats.blocks * 512 : used,
    vmid,
    ctime: Math.floor(stats.ctimeMs / 1000),
  };
}

/** Returns the stats of the raw file or directory that holds the image's content. */
async function statContent(layout: DirLayout, image: SubvolumeImage): Promise<Stats> {
  if (!(await isSubvolume(image.subvolume))) throw notFound(image.name);
  const path = contentPath(image.subvolume, image.format);
  return image.format === 'raw' ? statInside(layout.root, path, image.name) : lstat(path);
}

/**
 * Maps an entry in the image directory of `vmid` to its image. Returns undefined for plain files and
 * snapshots.
 */
function imageNamed(layout: DirLayout, vmid: number, name: string): SubvolumeImage | undefined {
  const file = name.endsWith('.subvol')
    ? name
    : /\.(raw|qcow2|vmdk|luks)$/.test(name)
      ? undefined
      : `${name}.raw`;
  try {
    return file === undefined ? undefined : locateSubvolume(layout, `${vmid}/${file}`);
  } catch {
    return undefined;
  }
}

async function owners(layout: DirLayout): Promise<number[]> {
  const names = await namesIn(layout.folder('images'));
  return names
    .filter((name) => /^[1-9]\d{2,8}$/.test(name))
    .map(Number)
    .sort((a, b) => a - b);
}

async function namesIn(folder: string): Promise<string[]> {
  try {
    return await readdir(folder);
  } catch (error) {
    if (errorCode(error) === 'ENOENT' || errorCode(error) === 'ENOTDIR') return [];
    throw error;
  }
}
