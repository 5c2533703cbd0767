/** Locates the destination of a run on this node. */
import { backupFolder } from '../../storage/core/backup-folder.ts';
import type { StorageManager } from '../../storage/core/manager.ts';
import type { DestinationAddress } from './options.ts';

/** Returns the folder that receives the backups, or undefined for a server or a pipe. */
export async function targetFolder(
  storages: StorageManager,
  destination: DestinationAddress,
): Promise<string | undefined> {
  if (destination.kind === 'storage') return backupFolder(await storages.driver(destination.storage));
  return destination.kind === 'folder' ? destination.path : undefined;
}
