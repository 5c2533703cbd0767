/**
 * Parses and formats `storage.cfg`, which defines the storages. It uses the section format of Proxmox VE:
 *
 *   dir: local
 *     path /var/lib/vz
 *     content iso,vztmpl,backup
 *     shared
 *
 * A property without a value is a boolean set to true. Unknown properties are preserved.
 */
import { createHash } from 'node:crypto';
import { basename } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { storageTypeInfo } from '@ryokan/api/schema/storage-types.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ContentType, StorageConfig } from './driver.ts';

export const storageConfigPath = 'storage.cfg';

export interface StorageDocument {
  /** Storages in file order. */
  readonly storages: readonly StorageConfig[];
  /** Parse errors, with line numbers. The rest of the file is still valid. */
  readonly problems: readonly string[];
}

/** Parses storage.cfg. Never throws, so that one bad section does not make the other storages unavailable. */
export function parseStorageConfig(text: string): StorageDocument {
  const storages = new Map<string, StorageConfig>();
  const problems: string[] = [];
  let section: Record<string, string> | undefined;
  for (const [index, line] of text.split('\n').entries()) {
    const problem = (what: string) => problems.push(`storage.cfg line ${index + 1}: ${what}`);
    if (/^\s*(#.*)?$/.test(line)) {
      if (line.trim() === '') section = undefined;
      continue;
    }
    const head = /^([a-z][a-z0-9]*):\s+([a-zA-Z][a-zA-Z0-9\-_.]*[a-zA-Z0-9])\s*$/.exec(line);
    if (head) {
      const [, type, storage] = head as unknown as [string, string, string];
      section = Object.create(null) as Record<string, string>;
      if (storages.has(storage)) problem(`storage '${storage}' is defined twice; the first one counts`);
      else storages.set(storage, { storage, type, properties: section });
      continue;
    }
    const property = /^\s+([a-zA-Z][a-zA-Z0-9_-]*)(?:\s(.*))?$/.exec(line.trimEnd());
    if (!property || !section) {
      problem('neither `type: storage` nor an indented property');
      if (!property) section = undefined;
    } else section[property[1] as string] = property[2]?.trimStart() ?? '1';
  }
  return { storages: [...storages.values()], problems };
}

/** Formats storage.cfg. This is the inverse of `parseStorageConfig`. */
export function formatStorageConfig(storages: readonly StorageConfig[]): string {
  return storages
    .map(({ storage, type, properties }) => {
      const lines = Object.entries(properties).map(([key, value]) => `\t${key} ${value}\n`);
      return `${type}: ${storage}\n${lines.join('')}`;
    })
    .join('\n');
}

/**
 * Parses storage.cfg for an update. Throws on any parse error, because writing the file back would lose the
 * invalid parts.
 */
export function parseStorageConfigStrict(text: string): StorageConfig[] {
  const { storages, problems } = parseStorageConfig(text);
  if (problems.length > 0) {
    throw new RyokanError(
      'state',
      msg(
        'storage.damagedConfig',
      )`storage.cfg cannot be changed before it is repaired: ${problems.join('; ')}`,
    );
  }
  return [...storages];
}

/** Returns the SHA-1 of the file, which clients send back as `digest`. */
export function storageConfigDigest(text: string): string {
  return createHash('sha1').update(text).digest('hex');
}

/** Returns the storage.cfg of a new node, with a single storage `local` in the node's data directory. */
export function defaultStorageConfig(paths: { readonly storage: string }): string {
  return formatStorageConfig([
    {
      storage: 'local',
      type: 'dir',
      properties: {
        // The path is relative to the data directory, see relative-paths.ts.
        path: basename(paths.storage),
        content: 'images,rootdir,iso,vztmpl,backup,snippets,import',
        // Users expect their first disk to support snapshots, which a raw file in a directory does not.
        format: 'qcow2',
      },
    },
  ]);
}

/**
 * Returns true if the storage mounts its own directory. Only its driver may access that directory, because
 * the server may be down.
 */
export const mountsItself = ({ type }: StorageConfig): boolean => storageTypeInfo(type)?.mounts === true;

/** Returns the mount point of a storage that mounts its own directory. The default matches Proxmox VE. */
export const mountPointOf = ({ storage, properties }: StorageConfig): string =>
  properties.path ?? `/mnt/pve/${storage}`;

/** Returns true if all nodes that use the storage see the same volumes. */
export const isShared = ({ type, properties }: StorageConfig): boolean =>
  storageTypeInfo(type)?.shared === true || isOn(properties.shared);

/** Properties that determine where the volumes of a storage are located. */
const locationProperties = [
  'path',
  'server',
  'export',
  'share',
  'subdir',
  'monhost',
  'pool',
  'namespace',
  'vgname',
  'thinpool',
  'target',
  'datastore',
  'endpoint',
  'bucket',
  'prefix',
];

/**
 * Returns an ID that is equal for storages that hold the same volumes. A local storage has a different ID on
 * each node.
 */
export function backendId(config: StorageConfig, node: string): string {
  const { type, properties } = config;
  const location = locationProperties.flatMap((key) =>
    key === 'path' && mountsItself(config) ? [] : (properties[key] ?? ''),
  );
  return createHash('sha256')
    .update(JSON.stringify([type, isShared(config) ? '' : node, ...location]))
    .digest('hex')
    .slice(0, 32);
}

/** Parses a boolean property of storage.cfg. */
export function isOn(value: string | undefined): boolean {
  return value !== undefined && /^(1|on|yes|true)$/i.test(value);
}

const contentTypes: readonly string[] = [
  'images',
  'rootdir',
  'iso',
  'vztmpl',
  'backup',
  'snippets',
  'import',
] satisfies ContentType[];

/** Returns the content types that the storage config allows, or `fallback` if it specifies none. */
export function contentOf(
  config: StorageConfig,
  fallback: readonly ContentType[] = [],
): readonly ContentType[] {
  const text = config.properties.content;
  if (text === undefined) return fallback;
  return splitList(text).filter((type): type is ContentType => contentTypes.includes(type));
}

/**
 * Returns true if the storage is configured for this node. A storage without `nodes` applies to all nodes.
 */
export function isForNode(config: StorageConfig, node: string): boolean {
  const nodes = config.properties.nodes;
  return nodes === undefined || splitList(nodes).includes(node);
}
