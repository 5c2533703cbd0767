/** Real storages without a node. */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { approveFolders } from '../../../packages/server/src/config-store/documents/approvals.ts';
import type { GuestServices } from '../../../packages/server/src/guests/core/guest-services.ts';
import { dataPaths } from '../../../packages/server/src/host/paths.ts';
import { testServices } from '../../../packages/server/src/node/testing/services.ts';
import { authorizeStorageFolders } from '../../../packages/server/src/storage/core/config/allowed-directories.ts';
import { parseStorageConfig } from '../../../packages/server/src/storage/core/config/storage-config.ts';
import { createStorageManager } from '../../../packages/server/src/storage/core/configured-storages.ts';

/** `text` is the content of storage.cfg, `folder` is a scratch directory, and `documents` holds the storage secrets. */
export async function servicesWithStorages(
  text: string,
  folder: string,
  documents: Readonly<Record<string, string>> = {},
): Promise<GuestServices> {
  const paths = {
    ...dataPaths(join(folder, 'data')),
    run: join(folder, 'run'),
    spool: join(folder, 'spool'),
  };
  for (const path of [paths.run, paths.spool]) await mkdir(path, { recursive: true });
  const services = testServices({ paths, settings: { node: 'test' } });
  const { store, log } = services;
  const secrets = Object.entries(documents).map(([path, secret]) => ({ path, text: secret }));
  await store.commit([], [{ path: 'storage.cfg', text }, ...secrets]);
  for (const config of parseStorageConfig(text).storages)
    await approveFolders(
      store,
      'root@pam',
      'storageFolders',
      await authorizeStorageFolders({ store, paths }, config, 'root@pam'),
    );
  return { ...services, storage: createStorageManager({ store, paths, node: 'test', log }) };
}
