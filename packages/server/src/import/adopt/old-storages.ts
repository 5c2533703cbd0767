/** Finds the storages of the old host on this node, and lists their volumes without adding or activating them. */
import { checkValue } from '@ryokan/api/check-value.ts';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { AdoptionSelection } from '@ryokan/api/methods/migration/adoption.ts';
import { allStorageOptions } from '@ryokan/api/schema/storage-types.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { realPathWithoutBlocking } from '../../storage/core/activation/network-paths.ts';
import {
  isForNode,
  locationId,
  mountPointOf,
  mountsItself,
  parseStorageConfig,
} from '../../storage/core/config/storage-config.ts';
import type { StorageConfig, StorageDriver, VolumeInfo } from '../../storage/core/driver.ts';
import { driverHost } from '../../storage/core/driver-host.ts';
import { requireStorageType, storageTypes } from '../../storage/core/registry.ts';
import { indexVolumeUsers, type VolumeUser } from '../../storage/deletion/volume-users.ts';
import type { ConfigDb } from './config-db.ts';
import { parsePairs } from './old-guests.ts';
import { type Sharing, sharingOf } from './sharing.ts';

export interface FoundStorage extends Sharing {
  readonly config: StorageConfig;
  readonly isNew: boolean;
  readonly driver: StorageDriver;
  readonly volumes: readonly VolumeInfo[];
  /** Returns the guests of this cluster that referred to a volume when the storage was listed. */
  usersOf(volid: string): VolumeUser[];
}

export interface OldStorage {
  readonly found?: FoundStorage;
  readonly problem?: AnyText;
}

/** The types that an adoption can add, with the property that locates the volumes. */
export const locationKeys: ReadonlyMap<string, string> = new Map([
  ['dir', 'path'],
  ['btrfs', 'path'],
  ['zfspool', 'pool'],
  ['lvm', 'vgname'],
  ['lvmthin', 'vgname'],
]);
const keptOptions = [
  ...locationKeys.values(),
  'thinpool',
  'sparse',
  'blocksize',
  'content-dirs',
  'snapshot-as-volume-chain',
];

/** Proxmox VE has this storage even if storage.cfg lacks it. */
const localFolder = '/var/lib/vz';
const implicitLocal: StorageConfig = { storage: 'local', type: 'dir', properties: { path: localFolder } };

export async function findOldStorages(
  services: GuestServices,
  db: ConfigDb,
  ids: Iterable<string>,
  selection: AdoptionSelection,
): Promise<Map<string, OldStorage>> {
  const defined = [...parseStorageConfig(db.files.get('storage.cfg') ?? '').storages, implicitLocal];
  const existing = services.storage.configs();
  const known = [...existing];
  const storages = new Map<string, OldStorage>();
  for (const id of ids) {
    const old = defined.find(({ storage }) => storage === id);
    const mapped = parsePairs(selection['storage-map']).get(id);
    try {
      const config = mapped
        ? services.storage.config(mapped)
        : await matchOrDefine(await relocate(old, selection), known, services.settings.node);
      const isNew = !existing.some(({ storage }) => storage === config.storage);
      const found = await inspect(services, config, old, isNew);
      if (isNew) known.push(config);
      storages.set(id, { found });
    } catch (error) {
      storages.set(id, {
        problem: msg`[adopt.storageNotFound] Cannot read the old storage '${id}' (${textOf(error)}). Give its present location with --location ${id}=PLACE, or add it here and use --storage-map ${id}=STORAGE.`,
      });
    }
  }
  return storages;
}

const notAddable = () =>
  new RyokanError('unsupported', msg`[adopt.notAddable] it is not a folder, ZFS pool or volume group`);

async function relocate(
  old: StorageConfig | undefined,
  { path, location }: AdoptionSelection,
): Promise<StorageConfig> {
  if (!old) throw notAddable();
  const key = locationKeys.get(old.type);
  if (key === undefined) return old;
  const oldRoot = /^(.*)\/var\/lib\/pve-cluster\/config\.db$/.exec(path)?.[1] ?? '';
  const before = old.properties[key] ?? '';
  const place = parsePairs(location).get(old.storage) ?? (before === localFolder ? oldRoot + before : before);
  return {
    ...old,
    properties: { ...old.properties, [key]: key === 'path' ? await realPathWithoutBlocking(place) : place },
  };
}

/** Prefers a storage with the same volumes, so that a volume never has two IDs. */
async function matchOrDefine(
  old: StorageConfig,
  known: readonly StorageConfig[],
  node: string,
): Promise<StorageConfig> {
  for (const config of known) if (isForNode(config, node) && (await isSamePlace(config, old))) return config;
  if (!locationKeys.has(old.type)) throw notAddable();
  const type = requireStorageType(storageTypes, old.type);
  // Without the content type `backup`, neither retention nor reclaiming reaches the backups of the old host.
  const content = type.content.filter((name) => name !== 'backup' && name !== 'import').join(',');
  const properties: Record<string, string> = { content, nodes: node };
  for (const [key, schema] of Object.entries(allStorageOptions)) {
    const value = old.properties[key];
    if (value === undefined || !keptOptions.includes(key) || !type.options.includes(key)) continue;
    const { error } = checkValue(schema, value);
    if (error !== undefined) throw new RyokanError('parameter', msg`[backup.invalidOption] ${key}: ${error}`);
    properties[key] = value;
  }
  // After a reboot, an unmounted disk must not be replaced by an empty folder.
  if (type.options.includes('create-base-path')) properties['create-base-path'] = '0';
  const freeId = (id: string): string =>
    known.some(({ storage }) => storage === id) ? freeId(`old-${id}`) : id;
  return { storage: freeId(old.storage), type: old.type, properties };
}

async function isSamePlace(config: StorageConfig, old: StorageConfig): Promise<boolean> {
  const { path, monhost } = config.properties;
  if (locationKeys.get(old.type) !== 'path')
    return locationId(config) === locationId(old) && monhost === old.properties.monhost;
  if (mountsItself(config)) return mountPointOf(config) === old.properties.path;
  return (
    path !== undefined && (await realPathWithoutBlocking(path).catch(() => path)) === old.properties.path
  );
}

async function inspect(
  services: GuestServices,
  config: StorageConfig,
  old: StorageConfig | undefined,
  isNew: boolean,
): Promise<FoundStorage> {
  const { store, paths, settings, storage } = services;
  const type = requireStorageType(storageTypes, config.type);
  const host = driverHost({ store, paths, node: settings.node }, config.storage);
  const driver = isNew ? type.create(config, host) : await storage.driver(config.storage);
  const contents = (['images', 'iso', 'snippets'] as const).filter((content) =>
    type.content.includes(content),
  );
  return {
    config,
    isNew,
    driver,
    volumes: (await Promise.all(contents.map((content) => driver.list({ content })))).flat(),
    ...(await sharingOf(config, old, host)),
    usersOf: indexVolumeUsers(
      { store, settings, storage: { config: () => config, configs: () => storage.configs() } },
      config.storage,
    ),
  };
}
