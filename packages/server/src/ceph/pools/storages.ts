/**
 * Storage definitions that use the managed cluster. Each has a key that is limited to its pools or its file system,
 * because the unprivileged QEMU processes can read the key of an RBD storage.
 */

import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { checkFormat } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import { skipInDryRun } from '../../config-store/dry-run.ts';
import {
  createDefinition,
  type DefinitionContext,
  listDefinitions,
  type PropertyValues,
  removeDefinition,
  updateDefinition,
} from '../../storage/core/config/definitions.ts';
import { isOn } from '../../storage/core/config/storage-config.ts';
import type { StorageConfig } from '../../storage/core/driver.ts';
import { shareMonitor } from '../../storage/tools/managed-ceph.ts';
import type { CephServices, CephTask } from '../ceph-services.ts';
import { type CephOptions, cephChange, cephQuery, requestTimeoutMs } from '../command.ts';
import { fsidOf, isCephManaged, readCephConf } from '../config/documents.ts';
import { readLocalCopy } from '../config/local-files.ts';
import { inTask } from './waiting.ts';

export type CephStorageType = 'rbd' | 'cephfs';
type Login = { readonly username: string; readonly keyring: string };

const userPrefix = 'ryokan-';

/** A storage with `monhost` belongs to an external cluster, even if the name of its pool matches. */
export const managedStorages = (services: CephServices, type: CephStorageType): StorageConfig[] =>
  listDefinitions(services).definitions.filter(
    (config) => config.type === type && config.properties.monhost === undefined,
  );

/** Returns the pool for the metadata of the images, followed by the pool for their data if there is one. */
export const poolsOf = ({ pool = 'rbd', 'data-pool': dataPool }: PropertyValues): string[] =>
  [pool, ...(dataPool === undefined ? [] : [dataPool])].map(String);

/**
 * Returns the Ceph user for a storage. The name determines the capabilities, so storages can share a user.
 * `formerDataPools` may hold the data of existing images.
 */
export function storageUser(
  type: CephStorageType,
  values: PropertyValues,
  formerDataPools: readonly string[] = [],
): { name: string; caps: string[] } {
  if (type === 'cephfs') {
    const name = String(values['fs-name']);
    return {
      name: `${userPrefix}fs-${name}`,
      caps: [
        'mon',
        `allow r fsname=${name}`,
        'mds',
        `allow rw fsname=${name}`,
        'osd',
        `allow rw tag cephfs data=${name}`,
      ],
    };
  }
  const [pool = '', ...dataPools] = poolsOf(values);
  const pools = [...new Set([pool, ...[...dataPools, ...formerDataPools].sort()])];
  const poolCaps = pools.map((pool) => `profile rbd pool=${pool}`).join(', ');
  // The monitor profile lets a client blocklist the previous owner of an image, which HA recovery needs.
  return {
    name: `${userPrefix}rbd-${pools.join('+')}`,
    caps: ['mon', 'profile rbd', 'osd', poolCaps, 'mgr', poolCaps],
  };
}

/** Returns true if the login of the storage was issued here, and not chosen by the administrator. */
function hasIssuedKey({ type, properties }: StorageConfig): boolean {
  const { username, 'data-pool': _, ...rest } = properties;
  const { name } = storageUser(type === 'cephfs' ? type : 'rbd', rest);
  return username === name || (type === 'rbd' && username?.startsWith(`${name}+`) === true);
}

/**
 * An image keeps its data in the data pool with which it was created. Asking every image would take too long, so
 * this returns all data pools that still exist and that a key for `pool` has been issued with.
 */
async function readFormerDataPools(pool: string, options: CephOptions): Promise<string[]> {
  const [{ auth_dump: users }, existing] = await Promise.all([
    cephQuery<{ auth_dump: { entity: string; caps: { osd?: string } }[] }>(['auth', 'ls'], options),
    cephQuery<string[]>(['osd', 'pool', 'ls'], options),
  ]);
  return users
    .filter(({ entity }) => entity.startsWith(`client.${userPrefix}rbd-`))
    .map(({ caps }): string[] => caps.osd?.match(/(?<=pool=)[^\s,]+/g) ?? [])
    .flatMap(([first, ...dataPools]) => (first === pool ? dataPools : []))
    .filter((name) => existing.includes(name));
}

async function issueKey(type: CephStorageType, values: PropertyValues, options: CephOptions): Promise<Login> {
  const former = type === 'rbd' ? await readFormerDataPools(String(values.pool ?? 'rbd'), options) : [];
  const { name, caps } = storageUser(type, values, former);
  const { stdout } = await cephChange(['auth', 'get-or-create', `client.${name}`, ...caps], options);
  return { username: name, keyring: stdout };
}

/** Returns false for a node whose /etc/ceph belongs to another cluster. */
function usesManagedCluster({ store }: CephServices): boolean {
  const conf = isCephManaged(store) ? readCephConf(store) : undefined;
  const copy = conf && readLocalCopy();
  return conf !== undefined && copy !== undefined && fsidOf(copy) === fsidOf(conf);
}

/** Returns the login for a new storage that uses the managed cluster and specifies no login of its own. */
export async function managedLogin(
  services: CephServices,
  type: string,
  values: PropertyValues,
): Promise<PropertyValues> {
  if ((type !== 'rbd' && type !== 'cephfs') || !usesManagedCluster(services)) return {};
  if (values.username !== undefined || values.keyring !== undefined) return {};
  const monitors = readCephConf(services.store)?.get('global', 'mon_host') ?? '';
  if (values.monhost !== undefined && !(await shareMonitor(String(values.monhost), monitors))) return {};
  if (skipInDryRun('creates a Ceph user for the storage')) return {};
  // Each command gets the time that the request has left.
  const options = {
    get timeoutMs() {
      return requestTimeoutMs();
    },
  };
  if (type === 'rbd') return issueKey(type, values, options);
  const name = values['fs-name'] ?? (await readDefaultFilesystem(options));
  return name === undefined
    ? {}
    : { 'fs-name': name, ...(await issueKey(type, { 'fs-name': name }, options)) };
}

/** Returns a new login if an update points a storage with an issued key to another pool or file system. */
export async function renewedLogin(
  services: CephServices,
  storage: string,
  values: PropertyValues,
  removed: readonly string[],
): Promise<PropertyValues> {
  const config = listDefinitions(services).definitions.find((other) => other.storage === storage);
  if (config?.type !== 'rbd' && config?.type !== 'cephfs') return {};
  const { username, ...current } = config.properties;
  if (!hasIssuedKey(config) || removed.includes('username')) return {};
  // Some clients send the unchanged properties too.
  const ignored = values.username === username ? [...removed, 'username'] : removed;
  const wanted = Object.fromEntries(
    Object.entries({ ...current, ...values }).filter(([key]) => !ignored.includes(key)),
  );
  if (storageUser(config.type, wanted).name === storageUser(config.type, current).name) return {};
  const { 'fs-name': _, ...login } = await managedLogin(services, config.type, wanted);
  return login;
}

/** Returns the file system that a client gets if it names none. */
export async function readDefaultFilesystem(options?: CephOptions): Promise<string | undefined> {
  const { default_fscid: id, filesystems } = await cephQuery<{
    default_fscid: number;
    filesystems: { id: number; mdsmap: { fs_name: string } }[];
  }>(['fs', 'dump'], options);
  return filesystems.find((filesystem) => filesystem.id === id)?.mdsmap.fs_name;
}

/** Returns the storages that are defined for the same pools or file system. */
const matchingStorages = (services: CephServices, type: CephStorageType, values: PropertyValues) =>
  managedStorages(services, type).filter(
    ({ properties }) => storageUser(type, properties).name === storageUser(type, values).name,
  );

/** Throws unless `addStorage` can use the name. A matching storage may exist, as after the pool was recreated. */
export function assertCanAddStorage(
  services: CephServices,
  type: CephStorageType,
  storage: string,
  values: PropertyValues,
): void {
  const problem = checkFormat('pve-storage-id', storage);
  if (problem !== undefined) throw new ParameterError({ name: problem });
  const isTaken = listDefinitions(services).definitions.some((config) => config.storage === storage);
  if (isTaken && !matchingStorages(services, type, values).some((config) => config.storage === storage))
    throw new RyokanError('exists', msg`[storage.exists] storage ID '${storage}' already defined`);
}

const definitionContext = ({ store, paths, settings }: CephServices, task: CephTask): DefinitionContext => ({
  store,
  paths,
  node: settings.node,
  author: task.user,
});

export async function addStorage(
  services: CephServices,
  task: CephTask,
  type: CephStorageType,
  storage: string,
  values: PropertyValues,
): Promise<void> {
  const context = definitionContext(services, task);
  const matching = matchingStorages(services, type, values);
  const login = await issueKey(type, values, inTask(task));
  // A storage that has outlived a purge has a key of the earlier cluster. Each update also tests its storage.
  for (const config of matching.filter((other) => other.storage === storage || hasIssuedKey(other)))
    await updateDefinition(context, config.storage, {
      values: hasIssuedKey(config) ? login : {},
      remove: [],
    });
  const existing = matching.find((config) => config.storage === storage);
  if (existing && isOn(existing.properties.disable))
    task.warn(
      msg`[ceph.storageStillDisabled] storage '${storage}' already exists and is disabled. Enable it to use it`,
    );
  if (existing) return;
  await createDefinition(context, type, storage, { ...values, ...login });
  task.log(msg`[disk.storageAdded] added storage '${storage}'`);
}

export const enabledStorages = (storages: readonly StorageConfig[]): string[] =>
  storages.filter(({ properties }) => !isOn(properties.disable)).map(({ storage }) => storage);

/** Removes the definitions, and the keys that were issued for them unless another storage has the same user. */
export async function removeStorages(
  services: CephServices,
  task: CephTask,
  storages: readonly StorageConfig[],
): Promise<void> {
  for (const config of storages) {
    const { storage } = config;
    await removeDefinition(definitionContext(services, task), storage);
    task.log(msg`[ceph.storageRemoved] removed storage '${storage}'`);
    const name = config.properties.username;
    const isInUse = listDefinitions(services).definitions.some((other) => other.properties.username === name);
    if (hasIssuedKey(config) && !isInUse) await cephChange(['auth', 'rm', `client.${name}`]);
  }
}
