/**
 * Storages inside the node's data directory are written to storage.cfg with a relative path, such as
 * `path storage`. A copied or moved data directory then uses its own disks instead of those of the original.
 * All other code sees absolute paths.
 */
import { dirname, join, relative } from 'node:path';
import type { ConfigStore } from '../../../config-store/store.ts';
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
