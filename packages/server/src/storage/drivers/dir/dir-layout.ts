/** Pure functions that map the volumes of a `dir` storage to paths. */
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { parseContentDirs } from '@ryokan/api/schema/storage-options.ts';
import {
  type FileContent,
  type FileName,
  type ImageLocation,
  type ImageName,
  parseVolumeName,
} from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ContentType } from '../../core/driver.ts';

/** Returns true for snapshot layer files (see dir-layers.ts), which are not volumes. */
const isLayerFile = (file: string): boolean => /^snap-.*\.qcow2$/.test(file);

const defaultFolders: Readonly<Record<ContentType, string>> = {
  images: 'images',
  rootdir: 'images',
  iso: 'template/iso',
  vztmpl: 'template/cache',
  backup: 'dump',
  snippets: 'snippets',
  import: 'import',
};

/**
 * Returns the directory mode for a content type. Other users can traverse image and backup directories but
 * cannot list them.
 */
export function folderMode(content: ContentType): number {
  return content === 'images' || content === 'backup' ? 0o711 : 0o755;
}

export class DirLayout {
  readonly root: string;
  /** Absolute directory for each content type. */
  private readonly folders: Readonly<Record<ContentType, string>>;

  /** `contentDirs` is the value of the storage's `content-dirs` property. */
  constructor(root: string, contentDirs?: string) {
    this.root = root;
    const folders = { ...defaultFolders, ...(contentDirs ? parseContentDirs(contentDirs) : {}) };
    const absolute = Object.entries(folders).map(([content, folder]) => [content, join(root, folder)]);
    this.folders = Object.fromEntries(absolute) as Record<ContentType, string>;
  }

  folder(content: ContentType): string {
    return this.folders[content];
  }

  imageFolder(vmid: number): string {
    return `${this.folders.images}/${vmid}`;
  }

  /** Returns the absolute path of an image. */
  imagePath(image: ImageLocation): string {
    return `${this.folders.images}/${image.vmid}/${image.file}`;
  }

  filePath(content: FileContent, file: string): string {
    return join(this.folder(content), file);
  }

  /**
   * Parses a volume name and resolves its path. Throws 'parameter' if the name is not valid for a `dir`
   * storage.
   */
  locate(name: string): { readonly volume: ImageName | FileName; readonly path: string } {
    const volume = parseVolumeName(name);
    if (volume.kind === 'file') return { volume, path: this.filePath(volume.content, volume.file) };
    if (
      volume.kind === 'lun' ||
      !volume.folder ||
      (volume.base && !volume.base.folder) ||
      isLayerFile(volume.file)
    ) {
      throw new RyokanError(
        'parameter',
        msg`[storage.dirVolumeName] unable to parse directory volume name '${name}'`,
      );
    }
    return { volume, path: this.imagePath(volume) };
  }

  /**
   * Resolves the backing file of a linked clone, such as `../100/base-100-disk-0.raw`, to its base image.
   * Returns undefined unless it is a base image in a sibling image directory.
   */
  baseOfBackingFile(backing: string): ImageLocation | undefined {
    const match = /^\.\.\/([1-9]\d{2,8}\/[^/]+)$/.exec(backing);
    if (!match) return undefined;
    try {
      const { volume } = this.locate(match[1] as string);
      return volume.kind === 'image' && volume.isBase ? volume : undefined;
    } catch {
      return undefined;
    }
  }

  /**
   * Returns the backing file name for a clone of `base`. It is relative, so that the storage can be moved.
   */
  backingFileOf(base: ImageLocation): string {
    return `../${base.vmid}/${base.file}`;
  }
}
