/** Locates the destination of a run on this node. */
import { backupFolder } from '../../storage/backup-folder.ts';
import type { StorageManager } from '../../storage/manager.ts';
import { type BackupSettings, usesStorage } from './options.ts';

/** Returns the folder that receives the backups, or undefined for a server or a pipe. */
export async function targetFolder(
  storages: StorageManager,
  settings: BackupSettings,
): Promise<string | undefined> {
  return usesStorage(settings) ? backupFolder(await storages.driver(settings.storage)) : settings.dumpdir;
}
