/**
 * Marks the volumes that this node knows only from the config that `restore-node` has brought. The original node may
 * still own them, and its stopped guest leaves no trace on a storage. The marks are empty files in the data folder,
 * because a restored cluster member cannot change any config.
 */
import { existsSync } from 'node:fs';
import { mkdir, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { ConfigStore } from '../../config-store/store.ts';
import { syncFolder, writeFileAtomic } from '../../host/files.ts';
import { ownName, setAsideRecordId } from './set-aside-records.ts';
import { configLines } from './volume-users.ts';

function markName(volid: string): string {
  const colon = volid.indexOf(':');
  return setAsideRecordId(volid.slice(0, colon), ownName(volid.slice(colon + 1)));
}

export class InheritedVolumes {
  private readonly folder: string;

  constructor(private readonly paths: { readonly root: string }) {
    this.folder = join(paths.root, 'inherited-volumes');
  }

  /** Marks the volumes of all guests. Only the first call after `restore-node` has an effect. */
  async markAll(store: ConfigStore): Promise<void> {
    if (existsSync(this.folder)) return;
    const staged = `${this.folder}.new`;
    await mkdir(staged, { recursive: true });
    const words = new Set([...configLines(store)].flatMap(({ line }) => line.split(/[\s,=]+/)));
    for (const word of words)
      if (/^[\w.-]+:[^:]+$/.test(word)) await writeFile(join(staged, markName(word)), '');
    await syncFolder(staged);
    await rename(staged, this.folder);
    await syncFolder(this.paths.root);
  }

  has(volid: string): boolean {
    return existsSync(this.pathOf(volid));
  }

  async forget(volid: string): Promise<void> {
    if (this.has(volid)) await rm(this.pathOf(volid), { force: true });
  }

  async noteRename(from: string, to: string): Promise<void> {
    if (this.has(from)) await writeFileAtomic(this.pathOf(to), '');
  }

  private pathOf(volid: string): string {
    return join(this.folder, markName(volid));
  }
}
