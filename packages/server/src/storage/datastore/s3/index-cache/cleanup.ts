/** Deletes the index cache of a storage that has been removed, on each node. */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { readDirOrEmpty } from '../../../../host/files.ts';
import { parseStorageConfig, storageConfigPath } from '../../../core/config/storage-config.ts';
import { type HostContext, storageStateFolder } from '../../../core/driver-host.ts';

export const indexCacheFolder = (stateFolder: string): string => join(stateFolder, 'index-cache');

/** Returns the function that stops watching. */
export function removeUnusedIndexCaches({ store, paths }: Pick<HostContext, 'store' | 'paths'>): () => void {
  const removeUnused = () => {
    const { storages } = parseStorageConfig(store.get(storageConfigPath)?.text ?? '');
    const states = storageStateFolder(paths);
    for (const name of readDirOrEmpty(states))
      if (!storages.some(({ storage, type }) => storage === name && type === 's3'))
        // The next change or start tries again.
        rm(indexCacheFolder(join(states, name)), { recursive: true, force: true }).catch(() => {});
  };
  removeUnused();
  return store.watch(storageConfigPath, removeUnused);
}
