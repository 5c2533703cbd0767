/** Gives new and renamed images of a `dir` storage their names, without overwriting a file of another process or host. */

import { lstat, rm, rmdir } from 'node:fs/promises';
import type { ImageFormat } from '@ryokan/api/schema/volume-id.ts';
import { errorCode, type Owner } from '../../../host/files.ts';
import type { OwnFileSystem } from '../../core/activation/own-file-system.ts';
import type { Naming } from '../../images/image-names.ts';
import { removeStaleStagingFiles, stagingPath } from '../../sources/uploads/staging.ts';
import { claim, finalizeFile, makeFolder, takeImageName } from './dir-files.ts';
import { type DirLayout, folderMode } from './dir-layout.ts';

export class ImagePlacement {
  private readonly layout: DirLayout;
  private readonly fileSystem: OwnFileSystem;
  private readonly owner: Owner | undefined;

  constructor(layout: DirLayout, fileSystem: OwnFileSystem, owner: Owner | undefined) {
    this.layout = layout;
    this.fileSystem = fileSystem;
    this.owner = owner;
  }

  /** Creates an image under a staging name, then claims the requested name or the next free one. */
  async create(
    vmid: number,
    format: ImageFormat,
    naming: Naming,
    make: (path: string) => Promise<void>,
    onPlaced?: (name: string) => void,
  ): Promise<string> {
    await this.fileSystem.assertPresent();
    const folder = this.layout.imageFolder(vmid);
    for (let attempt = 1; ; attempt++) {
      await makeFolder(this.layout.root, folder, folderMode('images'));
      await removeStaleStagingFiles(folder);
      const staged = stagingPath(folder, `.${format}`);
      try {
        await make(staged);
        await finalizeFile(staged, 0o600, this.owner);
        const move = (to: string, placed: () => void) => claim(staged, to, placed);
        return `${vmid}/${await this.claimName(vmid, format, naming, move, onPlaced)}`;
      } catch (error) {
        // Retry if the directory is gone. A concurrent removal of the guest's last image may have deleted it.
        if (attempt >= 3 || (await pathExists(folder))) throw error;
      } finally {
        await rm(staged, { force: true });
        await rmdir(folder).catch(() => {});
      }
    }
  }

  async claimName(
    vmid: number,
    format: ImageFormat,
    naming: Naming,
    move: (path: string, onPlaced: () => void) => Promise<boolean>,
    onPlaced?: (name: string) => void,
  ): Promise<string> {
    const take = (file: string) => move(pathOf(file), () => onPlaced?.(`${vmid}/${file}`));
    const pathOf = (file: string) => this.layout.imagePath({ vmid, file, format, folder: true });
    return takeImageName(this.layout, { ...naming, vmid, format }, take);
  }
}

async function pathExists(path: string): Promise<boolean> {
  try {
    await lstat(path);
    return true;
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return false;
    throw error;
  }
}
