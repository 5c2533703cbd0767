/**
 * Marks the volumes that this node knows only from the config that `restore-node` has brought. The original node may
 * still own them, and its stopped guest leaves no trace on a storage. The marks are empty files in the data folder,
 * because a restored cluster member cannot change any config.
 */
import { existsSync } from 'node:fs';
import { mkdir, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { ConfigStore } from '../../config-store/store.ts';
import { syncFolder } from '../../host/files.ts';
import { markName, VolumeMarks } from './volume-marks.ts';
import { configLines } from './volume-users.ts';

export class InheritedVolumes extends VolumeMarks {
  constructor(private readonly paths: { readonly root: string }) {
    super(join(paths.root, 'inherited-volumes'));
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
}
