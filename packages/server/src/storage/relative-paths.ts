/**
 * Storages inside the node's own data folder stand in storage.cfg by their path from there, `path storage`: a data folder
 * that is copied or moved has its own disks and not those of the original. Everybody else sees the absolute path.
 */
import { access } from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import { type ConfigStore, update } from '../config-store/store.ts';
import type { StorageConfig } from './driver.ts';
import {
  defaultStorageConfig,
  parseStorageConfig,
  type StorageDocument,
  storageConfigPath,
} from './storage-config.ts';

/** `storage` is the folder for storages in the data folder. */
export interface OwnFolder {
  readonly storage: string;
}

export const isWithin = (path: string, folder: string): boolean =>
  path === folder || path.startsWith(folder.endsWith('/') ? folder : `${folder}/`);

/** The definitions as they count now. */
export function readStorageConfig(store: ConfigStore, paths: OwnFolder): StorageDocument {
  const document = parseStorageConfig(store.get(storageConfigPath)?.text ?? defaultStorageConfig(paths));
  return { ...document, storages: document.storages.map((config) => located(config, paths)) };
}

/** A definition of the document with its absolute path. */
export function located(config: StorageConfig, paths: OwnFolder): StorageConfig {
  const { path } = config.properties;
  if (path === undefined || path.startsWith('/')) return config;
  return withPath(config, join(dirname(paths.storage), path));
}

/** A definition as the document has it. */
export function movable(config: StorageConfig, paths: OwnFolder): StorageConfig {
  const { path } = config.properties;
  return path === undefined ? config : withPath(config, storedPath(path, paths));
}

const withPath = (config: StorageConfig, path: string): StorageConfig => ({
  ...config,
  properties: { ...config.properties, path },
});

const storedPath = (path: string, { storage }: OwnFolder): string =>
  isWithin(path, storage) ? relative(dirname(storage), path) : path;

/**
 * At the start of a node: older documents have absolute paths, perhaps those of the data folder that this one was copied
 * from or had the name of. Everything else in the document stays as it is.
 */
export async function takeOverPaths(store: ConfigStore, paths: OwnFolder): Promise<void> {
  const text = store.get(storageConfigPath)?.text;
  if (text === undefined) return;
  const former = await formerFolder(text, paths);
  const rewrite = (document: string) =>
    document.replace(/^([ \t]+path[ \t]+)(\/.*?)[ \t]*$/gm, (_line, head: string, path: string) => {
      const own = former && isWithin(path, former) ? join(paths.storage, relative(former, path)) : path;
      return head + storedPath(own, paths);
    });
  if (rewrite(text) !== text)
    await update(store, storageConfigPath, (now = text) => rewrite(now), { author: 'upgrade' });
}

/**
 * The folder for storages that the storage `local` has in another data folder: beside the store of another node, or gone.
 * Any other folder is one that somebody has chosen.
 */
async function formerFolder(text: string, paths: OwnFolder): Promise<string | undefined> {
  const local = parseStorageConfig(text).storages.find(({ storage }) => storage === 'local');
  const path = local?.properties.path;
  if (!path?.endsWith('/storage') || path === paths.storage) return undefined;
  const isThere = (one: string) =>
    access(one).then(
      () => true,
      () => false,
    );
  const isOfNode = await isThere(join(dirname(path), 'config.db'));
  return isOfNode || !(await isThere(path)) ? path : undefined;
}
