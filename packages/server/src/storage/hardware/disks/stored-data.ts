/** Finds what guests and backups would lose with a file system that is about to be removed. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { errorCode } from '../../../host/files.ts';
import { resolveRealPath } from '../../core/config/allowed-directories.ts';
import { isWithin } from '../../core/config/relative-paths.ts';
import type { StorageConfig } from '../../core/driver.ts';
import { contentFoldersOf } from '../../core/registry.ts';
import { configLines } from '../../deletion/volume-users.ts';

export interface StoredDataContext {
  readonly store: Pick<ConfigStore, 'list'>;
  readonly storage: { configs(): StorageConfig[] };
  readonly settings: { readonly node: string };
}

/** Names the first few items, because a storage may have thousands. */
export const firstNames = (names: readonly string[]): string =>
  [...names.slice(0, 5), ...(names.length > 5 ? ['…'] : [])].join(', ');

/** Throws if the folder cannot be read, because its content is then unknown. */
function namesIn(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch (error) {
    if (['ENOENT', 'ENOTDIR'].includes(errorCode(error))) return [];
    throw error;
  }
}

export const entriesByVmid = (folder: string): string[] =>
  namesIn(folder)
    .filter((vmid) => /^\d+$/.test(vmid))
    .flatMap((vmid) => namesIn(join(folder, vmid)).map((name) => join(folder, vmid, name)));

const backupsIn = (folder: string): string[] => [
  ...namesIn(folder).flatMap((name) => (/^vzdump-(?!.*\.log$)/.test(name) ? join(folder, name) : [])),
  ...['vm', 'ct'].flatMap((type) => entriesByVmid(join(folder, type))),
];

/**
 * Throws 'state' if guests' disks or folders are below a mount point, or backups if the file system `isErased`. Reads
 * the folders directly, so that disabled storages and those without a definition count too.
 */
export async function assertNoStoredData(
  { store, storage, settings }: StoredDataContext,
  point: string,
  isErased: boolean,
): Promise<void> {
  const found = new Set<string>();
  for (const config of [{ type: 'dir', properties: { path: point } }, ...storage.configs()]) {
    const folderOf = contentFoldersOf(config);
    if (!folderOf) continue;
    // A folder that cannot be resolved, as on a share that does not respond, is compared as it is written.
    const real = (folder: string) => resolveRealPath(folder).catch(() => folder);
    const [images, backups] = [await real(folderOf('images')), await real(folderOf('backup'))];
    if (isWithin(images, point)) for (const path of entriesByVmid(images)) found.add(path);
    if (isErased && isWithin(backups, point)) for (const path of backupsIn(backups)) found.add(path);
  }
  if (found.size > 0)
    throw new RyokanError(
      'state',
      msg`[disk.folderNotEmpty] ${point} still has disks or backups of guests: ${firstNames([...found])}. Move or delete them first`,
    );
  for (const { line, node, vmid } of configLines(store))
    if (node === settings.node && line.split(/[\s,="']+/).some((word) => isWithin(word, point)))
      throw new RyokanError(
        'state',
        msg`[disk.folderOfGuest] guest ${vmid} uses a path in ${point}. Remove it from the guest first`,
      );
}
