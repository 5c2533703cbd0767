/** Creates, updates and deletes storage definitions. Implements POST, PUT and DELETE /storage. */
import { resolve } from 'node:path';
import { digestMismatch, ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import {
  allStorageOptions,
  broadContentType,
  newStorageContent,
  storageTypeInfo,
} from '@ryokan/api/schema/storage-types.ts';
import type { TSchema } from '@ryokan/api/schema/types.ts';
import { msg } from '@ryokan/api/text.ts';
import { configDigest } from '../../../config-store/digest.ts';
import { folderApprovalWrites } from '../../../config-store/documents/approvals.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import { type ConfigStore, update, type Write } from '../../../config-store/store.ts';
import { parseKeyFile, parseMasterKey } from '../../datastore/data-key.ts';
import { reservationOption, usesReservations } from '../../hardware/san/reservations.ts';
import { kernelHasNfs } from '../../tools/nfs/kernel-client.ts';
import { followMountOption, prepareNewFolder } from '../activation/accept-disk.ts';
import { isDiskAbsent } from '../activation/own-file-system.ts';
import type { StorageConfig } from '../driver.ts';
import {
  driverHost,
  noSecrets,
  type SecretValues,
  secretWrites,
  withoutSecrets,
  withProbeHost,
} from '../driver-host.ts';
import { findStorageType, requireStorageType, type StorageType, storageTypes } from '../registry.ts';
import { authorizeStorageFolders } from './allowed-directories.ts';
import { isWithin, readStorageConfig, withAbsolutePath, withStoredPath } from './relative-paths.ts';
import {
  defaultStorageConfig,
  formatStorageConfig,
  isForNode,
  isOn,
  mountsItself,
  parseStorageConfigStrict,
  storageConfigPath,
} from './storage-config.ts';

const schemas: Readonly<Record<string, TSchema>> = allStorageOptions;

/** Property values as they appear in API parameters. */
export type PropertyValues = Readonly<Record<string, string | number | boolean | undefined>>;

export interface DefinitionContext {
  readonly store: ConfigStore;
  readonly node: string;
  readonly paths: { readonly root: string; readonly storage: string };
  /** User who makes the change, recorded in the config history. */
  readonly author: string;
}

/** Returns the text of the storage config, or the default config if none is stored. */
function currentText({ store, paths }: Pick<DefinitionContext, 'store' | 'paths'>): string {
  return store.get(storageConfigPath)?.text ?? defaultStorageConfig(paths);
}

/** Returns all storage definitions and the digest of the whole config. */
export function listDefinitions(context: Pick<DefinitionContext, 'store' | 'paths'>): {
  definitions: StorageConfig[];
  digest: string;
} {
  const text = currentText(context);
  return {
    definitions: [...readStorageConfig(context.store, context.paths).storages],
    digest: configDigest(text),
  };
}

export interface ShownDefinition {
  storage: string;
  type: string;
  digest: string;
  [property: string]: unknown;
}

/**
 * Formats a definition for an API response. Booleans become 0 or 1, integers become numbers, and other values
 * stay strings.
 */
export function showDefinition(config: StorageConfig, digest: string): ShownDefinition {
  const shown: ShownDefinition = { storage: config.storage, type: config.type, digest };
  for (const [key, text] of Object.entries(config.properties)) {
    const schema = Object.hasOwn(schemas, key) ? schemas[key] : undefined;
    if (schema?.type === 'boolean') shown[key] = isOn(text) ? 1 : 0;
    else shown[key] = schema?.type === 'integer' && /^-?\d+$/.test(text) ? Number(text) : text;
  }
  const content = findStorageType(storageTypes, config.type)?.defaultContent;
  shown.content ??= content?.join(',');
  return shown;
}

/**
 * Separates secrets from the other values. In the returned non-secret values, the backup encryption key is
 * replaced by its fingerprint, and the master key is replaced by a flag.
 */
function extractSecrets(values: PropertyValues): ReturnType<typeof withoutSecrets<PropertyValues>> {
  const { plain, fresh } = withoutSecrets(values);
  const [key, master] = [fresh['encryption-key'], fresh['master-pubkey']];
  return {
    plain: {
      ...plain,
      ...(key ? { 'encryption-key': parseKeyFile(key).fingerprint } : {}),
      ...(master ? { 'master-pubkey': 1 } : {}),
    },
    fresh: { ...fresh, ...(master ? { 'master-pubkey': parseMasterKey(master) } : {}) },
  };
}

function assertNoReservations(config: StorageConfig): void {
  if (!usesReservations(config)) return;
  throw new ParameterError({
    [reservationOption]: msg`[san.arrayUntested] the array must pass a test first. 'pvesm san test-reservations ${config.storage}' runs it and sets this option`,
  });
}

function assertMasterKeyHasEncryptionKey({ properties }: StorageConfig): void {
  if (properties['master-pubkey'] === undefined || properties['encryption-key'] !== undefined) return;
  throw new ParameterError({
    'master-pubkey': msg`[storage.masterWithoutKey] 'master-pubkey' can only be used together with 'encryption-key'`,
  });
}

/** Like `newStorageContent`. Without the kernel's NFS client, QEMU's is used, which cannot store backups. */
export const newContentOnThisNode = (typeName: string): string[] =>
  typeName === 'nfs' && !kernelHasNfs()
    ? ['images']
    : newStorageContent(requireStorageType(storageTypes, typeName));

/**
 * Creates a storage definition. If the storage is enabled on this node, first checks that it works.
 * `prepareBackend` runs before that check, once the definition is known to be valid.
 */
export async function createDefinition(
  context: DefinitionContext,
  typeName: string,
  storage: string,
  values: PropertyValues,
  prepareBackend?: () => Promise<void>,
): Promise<StorageConfig> {
  const type = requireStorageType(storageTypes, typeName);
  assertSupportedOptions(typeName, type, values);
  const { plain, fresh } = extractSecrets(values);
  const properties = toProperties(plain);
  for (const key of type.required) {
    if (properties[key] === undefined) {
      throw new ParameterError({
        [key]: msg`[parameter.missing] property is missing and it is not optional`,
      });
    }
  }
  properties.content ??= newContentOnThisNode(typeName).join(',') || 'none';
  const config: StorageConfig = { storage, type: typeName, properties };
  assertSafePath(config);
  assertNoReservations(config);
  assertDeduplicationEnabled(config);
  assertMasterKeyHasEncryptionKey(config);
  assertStorageIdUnused(parseStorageConfigStrict(currentText(context)), storage);
  assertSubsystemUnused(parseStorageConfigStrict(currentText(context)), config);
  const folders = await authorizeStorageFolders(context, config, context.author);
  await prepareBackend?.();
  await prepareNewFolder(context, config);
  await probeStorage(context, type, config, fresh);
  await change(
    context,
    (configs) => {
      assertStorageIdUnused(configs, storage);
      return [...configs, config];
    },
    relatedWritesOf(context, storage, { ...noSecrets, ...fresh }, folders),
  );
  return config;
}

export interface DefinitionChange {
  readonly values: PropertyValues;
  /** Properties to remove. */
  readonly remove: readonly string[];
  readonly digest?: string;
  /** Allows turning on persistent reservations. */
  readonly isArrayTested?: boolean;
}

export async function updateDefinition(
  context: DefinitionContext,
  storage: string,
  { values, remove: named, digest, isArrayTested }: DefinitionChange,
): Promise<StorageConfig> {
  const { plain, fresh } = extractSecrets(values);
  const set = toProperties(plain);
  const emptied = Object.keys(plain).filter((key) => plain[key] !== undefined && !Object.hasOwn(set, key));
  const remove = [...named, ...emptied];
  for (const key of named) assertRemovable(key, set);
  const keys = (['encryption-key', 'master-pubkey'] as const).filter((key) => remove.includes(key));
  const secrets = { ...fresh, ...Object.fromEntries(keys.map((key) => [key, null])) };
  const apply = (config: StorageConfig): StorageConfig => {
    const type = requireStorageType(storageTypes, config.type);
    for (const key of remove) {
      if (type.required.includes(key) || type.fixed.includes(key)) {
        throw new ParameterError({
          delete: msg`[storage.requiredOption] unable to delete required option '${key}'`,
        });
      }
    }
    assertSupportedOptions(config.type, type, values);
    if (!isArrayTested && !usesReservations(config)) assertNoReservations({ ...config, properties: set });
    const kept = Object.entries(config.properties).filter(([key]) => !remove.includes(key));
    return { ...config, properties: { ...Object.fromEntries(kept), ...set } };
  };
  const assertDigestMatches = (text: string) => {
    if (digest !== undefined && digest !== configDigest(text)) throw digestMismatch();
  };
  // The probe creates directories and mounts, so a stale request must not reach it.
  assertDigestMatches(currentText(context));
  const current = withAbsolutePath(
    find(parseStorageConfigStrict(currentText(context)), storage),
    context.paths,
  );
  const wanted = apply(current);
  assertDeduplicationEnabled(wanted);
  assertMasterKeyHasEncryptionKey(wanted);
  const folders = await authorizeStorageFolders(context, wanted, context.author);
  await followMountOption(context, current, wanted);
  await probeStorage(context, requireStorageType(storageTypes, wanted.type), wanted, secrets).catch(
    (error: unknown) => {
      // An unplugged disk is no fault of the change, unless the change is what requires the mount.
      if (!isDiskAbsent(error) || wanted.properties.is_mountpoint !== current.properties.is_mountpoint)
        throw error;
    },
  );
  let changed = wanted;
  await change(
    context,
    (configs, text) => {
      assertDigestMatches(text);
      changed = apply(find(configs, storage));
      return configs.map((config) => (config.storage === storage ? changed : config));
    },
    relatedWritesOf(context, storage, secrets, folders),
  );
  return changed;
}

export async function removeDefinition(
  context: DefinitionContext,
  storage: string,
  digest?: string,
): Promise<void> {
  let removed: StorageConfig | undefined;
  await change(
    context,
    (configs, text) => {
      if (digest !== undefined && digest !== configDigest(text)) throw digestMismatch();
      removed = find(configs, storage);
      const dependent = configs.find(({ properties }) => properties.base?.startsWith(`${storage}:`));
      if (dependent)
        throw new RyokanError(
          'state',
          msg`[storage.isBase] can't remove storage - storage is used as base of another storage. Remove '${dependent.storage}' first`,
        );
      return configs.filter((config) => config.storage !== storage);
    },
    relatedWritesOf(context, storage, noSecrets, []),
  );
  // The storage stays mounted if a guest still uses disks on it.
  if (removed && mountsItself(removed) && !skipInDryRun(`unmounts '${storage}'`))
    await findStorageType(storageTypes, removed.type)
      ?.create(removed, driverHost(context, storage))
      .deactivate()
      .catch(() => {});
}

/**
 * Removes this node from the storage definitions that match `uses`. Call this after the device behind those
 * storages has been removed from the node. A definition is deleted if it applies to no other node. One
 * without a node list applies to all `clusterNodes`. Returns the affected storage IDs.
 */
export async function removeFromNode(
  context: DefinitionContext,
  uses: (config: StorageConfig) => boolean,
  clusterNodes: readonly string[],
): Promise<string[]> {
  const affected: string[] = [];
  await change(context, (configs) => {
    affected.length = 0;
    return configs.flatMap((config) => {
      if (!uses(config) || !isForNode(config, context.node)) return [config];
      affected.push(config.storage);
      const nodes = config.properties.nodes ?? clusterNodes.join(',');
      const others = splitList(nodes).filter((node) => node !== context.node);
      if (others.length === 0) return [];
      return [{ ...config, properties: { ...config.properties, nodes: others.join(',') } }];
    });
  });
  return affected;
}

/** Secrets and folder approvals are saved in the transaction of the definition, so a refusal changes nothing. */
const relatedWritesOf =
  ({ store }: DefinitionContext, storage: string, secrets: SecretValues, folders: readonly string[]) =>
  (): Write[] => [
    ...secretWrites(store, storage, secrets),
    ...folderApprovalWrites(store, 'storageFolders', folders),
  ];

async function change(
  { store, paths, author }: DefinitionContext,
  edit: (configs: StorageConfig[], text: string) => StorageConfig[],
  relatedWrites: () => Write[] = () => [],
): Promise<void> {
  const empty = defaultStorageConfig(paths);
  await update(
    store,
    storageConfigPath,
    (text = empty) => {
      const current = parseStorageConfigStrict(text).map((config) => withAbsolutePath(config, paths));
      return formatStorageConfig(edit(current, text).map((config) => withStoredPath(config, paths)));
    },
    { author, relatedWrites },
  );
}

function find(configs: readonly StorageConfig[], storage: string): StorageConfig {
  const config = configs.find((candidate) => candidate.storage === storage);
  if (!config) throw new RyokanError('not-found', msg`[storage.missing] storage '${storage}' does not exist`);
  return config;
}

function assertStorageIdUnused(configs: readonly StorageConfig[], storage: string): void {
  if (configs.some((config) => config.storage === storage)) {
    throw new RyokanError('exists', msg`[storage.exists] storage ID '${storage}' already defined`);
  }
}

/** Two storages would share the controllers of the subsystem, and keep resetting each other's timeouts. */
function assertSubsystemUnused(configs: readonly StorageConfig[], { properties }: StorageConfig): void {
  const other = configs.find(
    (config) => properties.subsysnqn && config.properties.subsysnqn === properties.subsysnqn,
  );
  if (other)
    throw new ParameterError({
      subsysnqn: msg`[san.subsystemTaken] storage '${other.storage}' already connects to this subsystem`,
    });
}

/** Throws if an option or content type is not supported by the storage type. */
export function assertSupportedOptions(
  name: string,
  { options, content }: StorageType,
  values: PropertyValues,
): void {
  for (const [key, value] of Object.entries(values))
    if (value !== undefined && !options.includes(key))
      throw new ParameterError({
        [key]: msg`[storage.foreignOption] storages of type '${name}' do not have this option`,
      });
  const wanted = splitList(String(values.content ?? '')).map(broadContentType);
  const other = wanted.find(
    (contentType) => contentType !== 'none' && !content.some((known) => known === contentType),
  );
  if (other !== undefined)
    throw new ParameterError({
      content: msg`[storage.foreignContent] storages of type '${name}' cannot hold the content type '${other}'; possible: ${content.join(', ')}`,
    });
  if (wanted.includes('none') && wanted.length > 1)
    throw new ParameterError({
      content: msg`[storage.noneAlone] unable to combine 'none' with other content types`,
    });
}

function assertRemovable(key: string, set: Readonly<Record<string, string>>): void {
  if (Object.hasOwn(set, key)) {
    throw new ParameterError({
      delete: msg`[storage.setAndDelete] cannot set and delete '${key}' at the same time`,
    });
  }
  if (!Object.hasOwn(schemas, key))
    throw new ParameterError({ delete: msg`[storage.unknownOption] unknown option '${key}'` });
}

/**
 * Converts parameter values to config properties, which are single-line strings with comma-separated lists.
 * An empty value means that the option is not set. In storage.cfg, it would read as `1`.
 */
function toProperties(values: PropertyValues): Record<string, string> {
  const properties: Record<string, string> = {};
  for (const [key, value] of Object.entries(values)) {
    if (value === undefined) continue;
    const list = String(schemas[key]?.format ?? '').endsWith('-list');
    const text = typeof value === 'boolean' ? String(Number(value)) : String(value);
    const stored = list ? splitList(text).join(',') : text;
    if (stored.trim() === '') continue;
    properties[key] = stored;
    // biome-ignore lint/suspicious/noControlCharactersInRegex: a line break would start another property
    if (/[\x00-\x1f]/.test(stored))
      throw new ParameterError({
        [key]: msg`[storage.controlCharacters] the value must not contain control characters`,
      });
  }
  return properties;
}

/**
 * Activates the storage on this node before its definition is saved, so that a broken definition is rejected
 * immediately.
 */
async function probeStorage(
  context: DefinitionContext,
  type: StorageType,
  config: StorageConfig,
  secrets: SecretValues,
): Promise<void> {
  if (isOn(config.properties.disable) || !isForNode(config, context.node)) return;
  if (
    skipInDryRun(
      `tries out whether '${config.storage}' works on this node, and makes folders of it that are missing`,
    )
  )
    return;
  await withProbeHost(context, config.storage, secrets, async (host) => {
    const driver = type.create(config, host);
    await driver.activate();
    await driver.checkCredentials?.();
    await driver.status();
  });
}

/**
 * Directories that must not be used for storage. Root may choose almost any path, but a typo should not fill
 * a system directory with files.
 */
const systemFolders = [
  '/bin',
  '/boot',
  '/dev',
  '/etc',
  '/lib',
  '/lib64',
  '/proc',
  '/run',
  '/sbin',
  '/sys',
  '/usr',
];

/**
 * Rejects encryption and immutability options unless deduplication is enabled. They have no effect on
 * archives, and users would wrongly rely on them.
 */
function assertDeduplicationEnabled({ type, properties }: StorageConfig): void {
  const isOptional = storageTypeInfo(type)?.options.includes('deduplicate');
  if (!isOptional || isOn(properties.deduplicate)) return;
  for (const key of ['encryption-key', 'immutable-days'])
    if (properties[key] !== undefined)
      throw new ParameterError({
        [key]: msg`[storage.needsDeduplicate] only applies to deduplicated backups; also set 'deduplicate'`,
      });
}

function assertSafePath(config: StorageConfig): void {
  const { path, is_mountpoint: mount } = config.properties;
  if (path === undefined) return;
  const clean = resolve(path);
  if (mountsItself(config) && !/^\/(mnt|media|srv)\/./.test(clean))
    throw new ParameterError({
      path: msg`[storage.mountFolder] network storages are mounted below /mnt, /media or /srv`,
    });
  if (clean === '/' || systemFolders.some((folder) => isWithin(clean, folder)))
    throw new ParameterError({
      path: msg`[storage.systemFolder] '${path}' is a system directory. Choose another path`,
    });
  if (mount?.startsWith('/') && !isWithin(clean, resolve(mount)))
    throw new ParameterError({
      is_mountpoint: msg`[storage.outsideMount] the path of the storage must be below '${mount}'`,
    });
}
