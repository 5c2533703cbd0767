/**
 * Lists the volumes of a `dir` storage. Image headers are cached by inode, size and modification time, so
 * that listing thousands of disks does not require reading them.
 */

import type { Dirent, Stats } from 'node:fs';
import { lstat, readdir, readFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import {
  type FileContent,
  type FileName,
  fileContents,
  formatImageName,
  type ImageLocation,
  type ImageName,
  tryParseFileName,
} from '@ryokan/api/schema/volume-id.ts';
import { errorCode } from '../../../host/files.ts';
import { type FileStats, type FoundFile, findFiles, hasEntries } from '../../../host/found-files.ts';
import type { BackupIndex } from '../../backup-index/backup-index.ts';
import { fileVersion } from '../../backup-index/file-version.ts';
import type { ContentType, VolumeInfo } from '../../core/driver.ts';
import { ignoreMissing } from '../../datastore/damage.ts';
import { type ImageHeader, readImageHeader } from '../../images/image-header.ts';
import { diskSizeIn } from '../../images/luks.ts';
import { imageDetails } from '../../images/qemu-img.ts';
import { ignoreNonVolume, statInside } from './dir-files.ts';
import type { DirLayout } from './dir-layout.ts';

interface CachedHeader {
  readonly ino: number;
  readonly size: number;
  readonly mtimeMs: number;
  readonly header: ImageHeader | undefined;
}

interface FoundImage extends Pick<FoundFile, 'isFile' | 'facts'> {
  readonly volume: ImageName;
  readonly path: string;
}

/** Suffixes of the sidecar files that hold a backup's notes and protection flag. */
export const notesSuffix = '.notes';
export const protectedSuffix = '.protected';

/** Limit on the length of a backing chain, to guard against cycles. Real chains are far shorter. */
const maxChainLength = 1000;

/**
 * Number of files to inspect concurrently. The value is high enough to keep libuv's four threads busy. Waking
 * an idle thread costs more than inspecting a file.
 */
const scanConcurrency = 16;

export class DirList {
  private readonly headers = new Map<string, CachedHeader>();

  constructor(
    private readonly layout: DirLayout,
    private readonly index: BackupIndex,
  ) {}

  async list(filter: { content?: ContentType; vmid?: number }): Promise<VolumeInfo[]> {
    const { content, vmid } = filter;
    const lists: VolumeInfo[][] = [];
    if (content === undefined || content === 'images') lists.push(await this.images(vmid));
    for (const contentType of fileContents) {
      if (content !== undefined && content !== contentType) continue;
      const isAllBackups = contentType === 'backup' && vmid === undefined;
      lists.push(await (isAllBackups ? this.archives() : this.files(contentType, vmid)));
    }
    return lists.flat();
  }

  /** Lists all images, or only those in one guest's directory. */
  async images(vmid?: number): Promise<VolumeInfo[]> {
    const folder = vmid === undefined ? this.layout.folder('images') : this.layout.imageFolder(vmid);
    const found = (await hasEntries(folder)) ? await findFiles(folder, vmid === undefined ? 2 : 1) : [];
    const infos: VolumeInfo[] = [];
    const others: FoundImage[] = [];
    for (const { name, ...file } of found) {
      const located = this.locateImage(vmid === undefined ? name : `${vmid}/${name}`);
      if (!located) continue;
      const { volume, path } = located;
      const header = isPlain(volume) ? undefined : this.cachedHeader(path, file.facts)?.header;
      const isKnown = isPlain(volume) || (header && !header.backingFile);
      if (file.isFile && isKnown) infos.push(imageInfo(volume, file.facts, header));
      else others.push({ ...file, ...located });
    }
    const read = await mapWithConcurrency(others, (image) => this.foundImage(image));
    infos.push(...read.filter((info) => info !== undefined));
    if (vmid === undefined) this.evictMissing(infos);
    return infos.sort(byGuest);
  }

  /** Returns the info of one image, given the stats of its file. */
  async image(image: ImageLocation, path: string, stats: FileStats): Promise<VolumeInfo> {
    const header = isPlain(image) ? undefined : await this.header(image, path, stats);
    const base = header?.backingFile ? await this.baseBelow(path, header.backingFile) : undefined;
    return imageInfo(image, stats, header, base);
  }

  /**
   * Returns the info of a volume that is not an image. `siblings` holds the names in its directory, if they
   * are already known.
   */
  async file(
    name: FileName,
    path: string,
    stats: Stats,
    siblings?: ReadonlySet<string>,
  ): Promise<VolumeInfo> {
    const info = fileInfo(name, stats);
    if (name.content !== 'backup') return info;
    const hasSidecar = async (suffix: string) =>
      siblings
        ? siblings.has(name.file + suffix)
        : (await lstat(path + suffix).catch(ignoreMissing)) !== undefined;
    const notes = (await hasSidecar(notesSuffix)) ? await readNotes(path + notesSuffix) : undefined;
    return withSidecars(info, notes, await hasSidecar(protectedSuffix));
  }

  /** Returns the base of a linked clone, following the backing chain through any snapshot layers. */
  private async baseBelow(path: string, backing: string): Promise<ImageLocation | undefined> {
    let next: string | undefined = backing;
    // Other tools may have recorded a layer with its full path. Only the image's own directory is read.
    for (let depth = 0; next && basename(next).startsWith('snap-') && depth < maxChainLength; depth++) {
      const layer: string = join(dirname(path), basename(next));
      next = (await readImageHeader(layer, 'qcow2').catch(ignoreMissing))?.backingFile;
    }
    return next === undefined ? undefined : this.layout.baseOfBackingFile(next);
  }

  /**
   * Returns the info of an image. Returns undefined if the image was just removed, or if it is a symlink that
   * points outside the storage.
   */
  private async foundImage({ volume, path, isFile, facts }: FoundImage): Promise<VolumeInfo | undefined> {
    const statTarget = () => statInside(this.layout.root, path, formatImageName(volume));
    const stats = isFile ? facts : await statTarget().catch(() => undefined);
    return stats && unlessGone(this.image(volume, path, stats));
  }

  private locateImage(name: string): { volume: ImageName; path: string } | undefined {
    try {
      const { volume, path } = this.layout.locate(name);
      return volume.kind === 'image' ? { volume, path } : undefined;
    } catch {
      return undefined;
    }
  }

  /** Lists all backup archives, and reads only the notes that the index of backups lacks. */
  private async archives(): Promise<VolumeInfo[]> {
    const folder = this.layout.folder('backup');
    const entries = await entriesOf(folder);
    // A few files are inspected in less time than it takes to start a program.
    const found = entries.length > 100 && (await findFiles(folder, 1).catch(() => undefined));
    if (!found) return this.files('backup');
    const names = new Set(entries.map((entry) => entry.name));
    const files = new Map(found.map((file) => [file.name, file]));
    const knownNotes = this.index.lookup<string>('state', files.size);
    const infos = await mapWithConcurrency(entries, async (entry) => {
      const name = tryParseFileName('backup', entry.name);
      const [file, sidecar] = [files.get(entry.name), files.get(entry.name + notesSuffix)];
      if (!name) return undefined;
      if (!file?.isFile) return this.entryInfo(name, entry, folder, names);
      const info = fileInfo(name, file.facts);
      const version = sidecar?.isFile ? fileVersion(sidecar.facts) : undefined;
      let notes = knownNotes(info.name, version);
      if (sidecar && notes === undefined) {
        notes = await readNotes(join(folder, sidecar.name));
        if (notes !== undefined) this.index.record('state', info.name, version, notes);
      }
      return withSidecars(info, notes, names.has(entry.name + protectedSuffix));
    });
    return infos.filter((info) => info !== undefined);
  }

  private async files(content: FileContent, vmid?: number): Promise<VolumeInfo[]> {
    const folder = this.layout.folder(content);
    const entries = (await entriesOf(folder)).filter(({ name }) => name.includes(String(vmid ?? '')));
    const names = new Set(entries.map((entry) => entry.name));
    const found = await mapWithConcurrency(entries, async (entry) => {
      const name = tryParseFileName(content, entry.name);
      return name && name.vmid === (vmid ?? name.vmid)
        ? this.entryInfo(name, entry, folder, names)
        : undefined;
    });
    return found.filter((info) => info !== undefined);
  }

  private async entryInfo(name: FileName, entry: Dirent, folder: string, siblings: ReadonlySet<string>) {
    const path = join(folder, entry.name);
    const stats = await this.statOf(entry, path, `${name.content}/${entry.name}`);
    return stats && unlessGone(this.file(name, path, stats, siblings));
  }

  /**
   * Returns the stats of a directory entry. Returns undefined if the entry was just removed, or if it is not
   * a regular file inside the storage.
   */
  private async statOf(entry: Dirent, path: string, name: string): Promise<Stats | undefined> {
    if (entry.isFile()) return lstat(path).catch(ignoreNonVolume);
    return entry.isSymbolicLink()
      ? statInside(this.layout.root, path, name).catch(() => undefined)
      : undefined;
  }

  private async header(
    image: ImageLocation,
    path: string,
    stats: FileStats,
  ): Promise<ImageHeader | undefined> {
    const cached = this.cachedHeader(path, stats);
    if (cached) return cached.header;
    const header = (await readImageHeader(path, image.format)) ?? (await headerFromQemuImg(image, path));
    this.headers.set(path, { ino: stats.ino, size: stats.size, mtimeMs: stats.mtimeMs, header });
    return header;
  }

  private cachedHeader(path: string, { ino, size, mtimeMs }: FileStats): CachedHeader | undefined {
    const cached = this.headers.get(path);
    return cached?.ino === ino && cached.size === size && cached.mtimeMs === mtimeMs ? cached : undefined;
  }

  /** Evicts the cached headers of images that no longer exist. */
  private evictMissing(present: readonly VolumeInfo[]): void {
    if (this.headers.size <= present.length) return;
    const paths = new Set(
      present.map((info) => this.locateImage(info.name)?.path).filter((path) => path !== undefined),
    );
    for (const path of this.headers.keys()) if (!paths.has(path)) this.headers.delete(path);
  }
}

/** Returns true if the image's size follows from its file size, without reading a header. */
const isPlain = ({ format }: ImageLocation): boolean => format === 'raw' || format === 'luks';

const byGuest = (a: VolumeInfo, b: VolumeInfo): number =>
  (a.vmid ?? 0) - (b.vmid ?? 0) || (a.name < b.name ? -1 : 1);

const fileInfo = (name: FileName, stats: FileStats): VolumeInfo => ({
  name: `${name.content}/${name.file}`,
  content: name.content,
  format: name.format,
  size: stats.size,
  used: stats.blocks * 512,
  ctime: name.ctime ?? Math.floor(stats.mtimeMs / 1000),
  ...(name.vmid === undefined ? {} : { vmid: name.vmid }),
  ...(name.content === 'backup' ? { version: fileVersion(stats) } : {}),
});

const withSidecars = (info: VolumeInfo, notes: string | undefined, isProtected: boolean): VolumeInfo => ({
  ...info,
  ...(notes === undefined ? {} : { notes }),
  ...(isProtected ? { protected: true } : {}),
});

function imageInfo(
  image: ImageLocation,
  stats: FileStats,
  header: ImageHeader | undefined,
  base?: ImageLocation,
): VolumeInfo {
  const info = {
    name: formatImageName(image, base),
    content: 'images',
    format: image.format,
    size: isPlain(image) ? diskSizeIn(image.format, stats.size) : (header?.virtualSize ?? 0),
    used: stats.blocks * 512,
    vmid: image.vmid,
    ctime: Math.floor(stats.ctimeMs / 1000),
  } as const;
  return base ? { ...info, parent: formatImageName(base) } : info;
}

/**
 * Falls back to qemu-img for rare formats that `readImageHeader` cannot parse, such as a vmdk with a text
 * descriptor.
 */
async function headerFromQemuImg(image: ImageLocation, path: string): Promise<ImageHeader | undefined> {
  try {
    return { virtualSize: (await imageDetails(path, image.format)).virtualSize };
  } catch {
    return undefined;
  }
}

/**
 * Returns undefined if the file was removed while it was being read, so that it is omitted from the listing.
 */
async function unlessGone(info: Promise<VolumeInfo>): Promise<VolumeInfo | undefined> {
  try {
    return await info;
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return undefined;
    throw error;
  }
}

async function entriesOf(folder: string): Promise<Dirent[]> {
  try {
    return await readdir(folder, { withFileTypes: true });
  } catch (error) {
    if (errorCode(error) === 'ENOENT' || errorCode(error) === 'ENOTDIR') return [];
    throw error;
  }
}

/** Notes are meant for humans to read, so they are truncated to this length. */
const maxNotesLength = 64 * 1024;

async function readNotes(path: string): Promise<string | undefined> {
  const text = await readFile(path, 'utf8').catch(() => undefined);
  return text?.slice(0, maxNotesLength).replace(/\n$/, '');
}

async function mapWithConcurrency<T, R>(items: readonly T[], work: (item: T) => Promise<R>): Promise<R[]> {
  const results: R[] = [];
  let next = 0;
  const worker = async () => {
    for (let index = next++; index < items.length; index = next++) {
      results[index] = await work(items[index] as T);
    }
  };
  await Promise.all(Array.from({ length: Math.min(scanConcurrency, items.length) }, worker));
  return results;
}
