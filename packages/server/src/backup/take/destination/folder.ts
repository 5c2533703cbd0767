/** The folder of `vzdump --dumpdir` as the destination of a run. Its backups are not recorded in the backup state. */
import { existsSync } from 'node:fs';
import { readdir, rename, rm, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { formatVolumeId, tryParseFileName } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../../guests/core/guest-services.ts';
import { syncFolder } from '../../../host/files.ts';
import { backupLogOf } from '../../../storage/core/backup-log.ts';
import { jobRules } from '../../core/job-rules.ts';
import type { BackupSettings } from '../../core/options.ts';
import { pruneRecords } from '../../core/ownership.ts';
import { pruneBackups } from '../../keep/prune.ts';
import type { Destination } from './destination.ts';
import { assertBelowRetentionLimit } from './retention-limit.ts';
import { type ArchiveFolder, archivePath, writeArchive } from './write-archive.ts';

export function folderDestination(
  services: GuestServices,
  path: string,
  settings: BackupSettings,
): Destination {
  const { store } = services;
  const name = 'dumpdir';
  const storages = dumpFolder(path);
  const folder = { storages, storage: name, path, isUserFolder: true };
  return {
    name,
    isUsableOnOtherNodes: true,
    assertBelowLimits: (guest, signal) =>
      assertBelowRetentionLimit({ storage: storages, store }, name, guest, settings, signal),
    plan: async (guest, begin) => ({
      target: await archivePath(folder, guest, settings, begin),
      isDeduplicated: false,
    }),
    write: (request, task) => writeArchive(services, folder, request, task),
    async complete(_guest, volid) {
      const target = await storages.path(volid);
      return { target, size: (await stat(target)).size };
    },
    prune: ({ type, vmid }, sameGuestAs, task) =>
      pruneBackups(
        storages,
        name,
        settings.retention,
        {
          type,
          vmid,
          sameGuestAs,
          cause: { kind: 'backup', job: settings.origin.job },
          ...pruneRecords(services),
          jobRulesOf: () => jobRules(services, { kind: 'folder', path }, vmid),
        },
        task,
      ),
  };
}

/** Presents the folder as a storage, so that the same retention code applies to it. */
function dumpFolder(folder: string): ArchiveFolder['storages'] {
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
        throw new RyokanError('exists', msg`[backup.archiveExists] the archive '${path}' already exists`);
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
