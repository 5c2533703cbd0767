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
import { basename, resolve } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { broadContentType, storageTypeInfo } from '@ryokan/api/schema/storage-types.ts';
import { msg } from '@ryokan/api/text.ts';
import { catalog } from '../../../config-store/catalog/catalog.ts';
import {
  formatSections,
  type Section,
  type SectionSyntax,
  scanSections,
} from '../../../config-store/documents/section-document.ts';
import type { ContentType, StorageConfig } from '../driver.ts';

export const storageConfigPath = catalog.storages.path();

export interface StorageDocument {
  /** Storages in file order. */
  readonly storages: readonly StorageConfig[];
  /** Parse errors, with line numbers. The rest of the file is still valid. */
  readonly problems: readonly string[];
}

export const storageSyntax: SectionSyntax = {
  header: /^([a-zA-Z][\w-]*):\s*([a-zA-Z][a-zA-Z0-9\-_.]*[a-zA-Z0-9])\s*$/,
  property: /^\s+([a-zA-Z][a-zA-Z0-9_-]*)(?:\s(.*))?$/,
};

/** Parses storage.cfg. Never throws, so that one bad section does not make the other storages unavailable. */
export function parseStorageConfig(text: string): StorageDocument {
  const { sections, invalidLines } = scanSections(text, storageSyntax);
  const storages = new Map<string, StorageConfig>();
  const problems = invalidLines.map((line) => ({
    line,
    what: 'neither `type: storage` nor an indented property',
  }));
  for (const { section, line } of sections) {
    if (storages.has(section.id))
      problems.push({ line, what: `storage '${section.id}' is defined twice; the first one counts` });
    else storages.set(section.id, storageFrom(section));
  }
  return {
    storages: [...storages.values()],
    problems: problems
      .sort((a, b) => a.line - b.line)
      .map(({ line, what }) => `storage.cfg line ${line}: ${what}`),
  };
}

function storageFrom({ type = '', id, lines }: Section): StorageConfig {
  const properties = Object.create(null) as Record<string, string>;
  for (const [key, value] of lines) properties[key] = value || '1';
  return { storage: id, type, properties };
}

/** Formats storage.cfg. This is the inverse of `parseStorageConfig`. */
export function formatStorageConfig(storages: readonly StorageConfig[]): string {
  return formatSections(
    storages.map(({ storage, type, properties }) => ({
      type,
      id: storage,
      lines: Object.entries(properties),
    })),
  );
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
      msg`[storage.damagedConfig] storage.cfg cannot be changed before it is repaired: ${problems.join('; ')}`,
    );
  }
  return [...storages];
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
 * Returns an ID for the storage's backend. Two storages with the same ID hold the same volumes. A local storage has a
 * different ID on each node. The converse does not hold, so code that guards a deletion compares `locationId`.
 */
export function backendId(config: StorageConfig, node: string): string {
  const { type, properties } = config;
  const location = locationProperties.flatMap((key) =>
    key === 'path' && mountsItself(config) ? [] : (properties[key] ?? ''),
  );
  // IDs are stored, so a property that was added later must not change the IDs of other storages.
  if (properties['fs-name'] !== undefined) location.push(properties['fs-name']);
  if (properties.subsysnqn !== undefined) location.push(properties.subsysnqn);
  if (properties.site !== undefined) location.push(properties.site);
  return createHash('sha256')
    .update(JSON.stringify([type, isShared(config) ? '' : node, ...location]))
    .digest('hex')
    .slice(0, 32);
}

/**
 * Returns an ID that is equal for storages that may hold the same volumes, whether or not they are marked as shared.
 * It ignores the monitors of Ceph, because even two lists with nothing in common can lead to the same cluster. It also
 * ignores the name of a CephFS, which a storage may omit.
 */
export function locationId(config: StorageConfig): string {
  const { pool = 'rbd', namespace = '', subdir = '' } = config.properties;
  const idOf = (properties: StorageConfig['properties']) =>
    backendId({ ...config, properties: { ...properties, shared: '1' } }, '');
  if (config.type === 'rbd') return idOf({ pool, namespace });
  return idOf(config.type === 'cephfs' ? { subdir: resolve('/', subdir) } : config.properties);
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
  return [...new Set(splitList(text).map(broadContentType))].filter((type): type is ContentType =>
    contentTypes.includes(type),
  );
}

/**
 * Returns true if the storage is configured for this node. A storage without `nodes` applies to all nodes.
 */
export function isForNode(config: StorageConfig, node: string): boolean {
  const nodes = config.properties.nodes;
  return nodes === undefined || splitList(nodes).includes(node);
}

export const acceptsBackups = (config: StorageConfig): boolean =>
  contentOf(config, storageTypeInfo(config.type)?.defaultContent).includes('backup');
