/** Recognizes a storage that another host or program uses for its backups. */
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { readMembers } from '../../cluster/members-document.ts';
import { nodeRestoredAt } from '../../config-store/backup-files.ts';
import { backupFolder } from '../../storage/core/backup-folder.ts';
import { ChunkStore } from '../../storage/datastore/chunk-store.ts';
import { ignoreMissing } from '../../storage/datastore/damage.ts';
import { belongsToServer } from '../../storage/datastore/garbage-collection.ts';
import type { BackupServices } from '../core/services.ts';
import { withBackup } from '../core/source.ts';
import { provenanceIn } from '../keep/backup-identity.ts';
import { copyName } from '../keep/node-config/node-copy.ts';

const readTimeoutMs = 60_000;

/**
 * Returns true if the storage is a folder of a backup server, or has backups that are not known to be this cluster's.
 * They are this cluster's if Ryokan has made the oldest one, and the config copy of one of the nodes is stored with
 * them. Node names are compared, because a reinstalled node keeps nothing else. Throws if the storage is offline.
 */
export async function hasForeignBackups(services: BackupServices, storage: string): Promise<boolean> {
  const driver = await services.storage.driver(storage);
  const folder = backupFolder(driver);
  if (folder !== undefined && (await belongsToServer(new ChunkStore(folder)))) return true;
  const backups = await services.storage.list(storage, { content: 'backup' });
  const [oldest] = backups.toSorted((a, b) => (a.ctime ?? 0) - (b.ctime ?? 0));
  if (!oldest) return false;
  const hasFile = (name: string) =>
    folder === undefined
      ? driver.datastore?.hasKeptFile?.(name)
      : stat(join(folder, name)).catch(ignoreMissing);
  const copies = await Promise.all(copyNames(services).map(hasFile));
  if (!copies.some(Boolean)) return true;
  // A manual backup to a share of Proxmox VE also leaves a config copy there.
  const provenance = await withBackup(services.storage, oldest.volid, (source) =>
    provenanceIn(source, AbortSignal.timeout(readTimeoutMs)),
  ).catch(() => undefined);
  return provenance?.origin === undefined;
}

function copyNames({ store, settings, paths }: BackupServices): string[] {
  const nodes = Object.keys(readMembers(store)?.nodes ?? { [settings.node]: true });
  return [
    ...new Set([...nodes.map((node) => copyName(node)), copyName(settings.node, nodeRestoredAt(paths.root))]),
  ];
}
