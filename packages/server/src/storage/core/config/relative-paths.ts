/**
 * Storages inside the node's data directory are written to storage.cfg with a relative path, such as
 * `path storage`. A copied or moved data directory then uses its own disks instead of those of the original.
 * All other code sees absolute paths.
 */
import { access, writeFile } from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import { type ConfigStore, update } from '../../../config-store/store.ts';
import type { StorageConfig } from '../driver.ts';
import {
  defaultStorageConfig,
  parseStorageConfig,
  type StorageDocument,
  storageConfigPath,
} from './storage-config.ts';

/** `storage` is the subdirectory of the data directory that holds storages. */
export interface StorageRootPaths {
  readonly storage: string;
}

export const isWithin = (path: string, folder: string): boolean =>
  path === folder || path.startsWith(folder.endsWith('/') ? folder : `${folder}/`);

/** Returns the current storage definitions, with absolute paths. */
export function readStorageConfig(store: ConfigStore, paths: StorageRootPaths): StorageDocument {
  const document = parseStorageConfig(store.get(storageConfigPath)?.text ?? defaultStorageConfig(paths));
  return { ...document, storages: document.storages.map((config) => withAbsolutePath(config, paths)) };
}

/** Converts a stored definition to one with an absolute path. */
export function withAbsolutePath(config: StorageConfig, paths: StorageRootPaths): StorageConfig {
  const { path } = config.properties;
  if (path === undefined || path.startsWith('/')) return config;
  return withPath(config, join(dirname(paths.storage), path));
}

/** Converts a definition to its stored form, where a path inside the storage directory is relative. */
export function withStoredPath(config: StorageConfig, paths: StorageRootPaths): StorageConfig {
  const { path } = config.properties;
  return path === undefined ? config : withPath(config, storedPath(path, paths));
}

const mapPathLines = (text: string, convert: (path: string) => string): string =>
  text.replace(
    /^([ \t]+path[ \t]+)(\S(?:.*\S)?)/gm,
    (_line, head: string, path: string) => head + convert(path),
  );

/** Like `withAbsolutePath`, for the text of storage.cfg. */
export const withAbsolutePathLines = (text: string, paths: StorageRootPaths): string =>
  mapPathLines(text, (path) => (path.startsWith('/') ? path : join(dirname(paths.storage), path)));

/** Like `withStoredPath`, for the text of storage.cfg. */
export const withStoredPathLines = (text: string, paths: StorageRootPaths): string =>
  mapPathLines(text, (path) => storedPath(path, paths));

const withPath = (config: StorageConfig, path: string): StorageConfig => ({
  ...config,
  properties: { ...config.properties, path },
});

const storedPath = (path: string, { storage }: StorageRootPaths): string =>
  isWithin(path, storage) ? relative(dirname(storage), path) : path;

/**
 * Converts absolute paths in an older storage.cfg to relative paths at node startup. If the data directory
 * was copied or renamed, the absolute paths may still point to the original location. The rest of the file is
 * left unchanged.
 */
export async function migrateToRelativePaths(store: ConfigStore, paths: StorageRootPaths): Promise<void> {
  const text = store.get(storageConfigPath)?.text;
  if (text !== undefined) await convertPaths(store, text, paths);
  // A full disk must not prevent the start. The next start tries again.
  await writeFile(convertedMarker(paths), '', { flag: 'a', mode: 0o600 }).catch(() => {});
}

/** Exists once the node has started with relative paths. After that, an absolute path is the user's choice. */
const convertedMarker = ({ storage }: StorageRootPaths): string => join(dirname(storage), 'paths-converted');

async function convertPaths(store: ConfigStore, text: string, paths: StorageRootPaths): Promise<void> {
  const former = await previousStorageFolder(text, paths);
  const rewrite = (document: string) =>
    document.replace(/^([ \t]+path[ \t]+)(\/.*?)[ \t]*$/gm, (_line, head: string, path: string) => {
      const own = former && isWithin(path, former) ? join(paths.storage, relative(former, path)) : path;
      return head + storedPath(own, paths);
    });
  if (rewrite(text) !== text)
    await update(store, storageConfigPath, (now = text) => rewrite(now), { author: 'upgrade' });
}

/**
 * Returns the path of the `local` storage if that path belongs to a previous data directory. That is the case
 * if the path is next to another node's config.db, or is missing at the first conversion. Later, a missing path
 * means that a disk is not mounted. Any other path is assumed to be the user's choice.
 */
async function previousStorageFolder(text: string, paths: StorageRootPaths): Promise<string | undefined> {
  const local = parseStorageConfig(text).storages.find(({ storage }) => storage === 'local');
  const path = local?.properties.path;
  if (!path?.endsWith('/storage') || path === paths.storage) return undefined;
  const exists = (file: string) =>
    access(file).then(
      () => true,
      () => false,
    );
  const isInDataDir = await exists(join(dirname(path), 'config.db'));
  const isMoved = !(await exists(convertedMarker(paths))) && !(await exists(path));
  return isInDataDir || isMoved ? path : undefined;
}
