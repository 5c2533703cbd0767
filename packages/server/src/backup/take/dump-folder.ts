/** Presents the folder of `vzdump --dumpdir` as a storage, so that the same retention code applies to it. */
import { existsSync } from 'node:fs';
import { readdir, rename, rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { formatVolumeId, tryParseFileName } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { syncFolder } from '../../host/files.ts';
import { backupLogOf } from '../../storage/backup-log.ts';
import type { StorageManager } from '../../storage/manager.ts';
import type { BackupSettings } from '../core/options.ts';
import type { BackupStorages } from '../keep/prune.ts';

export type ArchiveDestination = BackupStorages & Pick<StorageManager, 'adopt'>;

/** Returns what holds the backups of a run. `settings.storage` is the storage ID to pass to it. */
export const destinationOf = (storages: StorageManager, { dumpdir }: BackupSettings): ArchiveDestination =>
  dumpdir === undefined ? storages : dumpFolder(dumpdir);

export function dumpFolder(folder: string): ArchiveDestination {
  const pathOf = (volid: string) => join(folder, basename(volid));
  return {
    path: async (volid) => pathOf(volid),
    driver: () => Promise.reject(new Error(`${folder} is not a storage`)),

    async list(storage, { vmid } = {}) {
      const entries = await readdir(folder, { withFileTypes: true });
      const names = new Set(entries.map(({ name }) => name));
      const files = entries.filter((entry) => entry.isFile());
      return files.flatMap((file) => {
        const parsed = tryParseFileName('backup', file.name);
        if (parsed?.vmid === undefined || parsed.vmid !== vmid || parsed.ctime === undefined) return [];
        const name = `backup/${file.name}`;
        const isProtected = names.has(`${file.name}.protected`);
        const { format, ctime } = parsed;
        const volid = formatVolumeId(storage, name);
        return [
          { volid, name, content: 'backup', format, vmid, ctime, size: 0, used: 0, protected: isProtected },
        ];
      });
    },

    async adopt(storage, _content, file, staged) {
      const path = join(folder, file);
      if (existsSync(path))
        throw new RyokanError('exists', msg('backup.archiveExists')`The archive '${path}' already exists`);
      await rename(staged, path);
      await syncFolder(folder);
      return formatVolumeId(storage, `backup/${file}`);
    },

    async remove(volid) {
      const path = pathOf(volid);
      await rm(path);
      for (const companion of [backupLogOf(path), `${path}.notes`]) await rm(companion, { force: true });
    },
  };
}
