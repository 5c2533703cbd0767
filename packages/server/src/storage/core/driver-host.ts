/**
 * Provides storage drivers with a runtime directory and the secrets of their storage. Secrets are kept in
 * separate documents, so that reading storage.cfg does not expose them.
 */
import { createHash, randomBytes } from 'node:crypto';
import { realpath, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { withClusterLock } from '../../cluster/cluster-lock.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import type { ConfigStore, Write } from '../../config-store/store.ts';
import { readMounts } from '../../host/mount-table.ts';
import { type DataKey, formatKeyFile, parseKeyFile } from '../datastore/data-key.ts';
import { isWithin } from './config/relative-paths.ts';
import type { DriverHost, StorageConfig, StorageSecret } from './driver.ts';

/** Config store path of each secret. Paths and formats match Proxmox VE. */
const documents = {
  password: (storage: string) => catalog.storagePassword.path(storage),
  keyring: (storage: string) => catalog.storageKeyring.path(storage),
  'encryption-key': (storage: string) => catalog.storageEncryptionKey.path(storage),
  'master-pubkey': (storage: string) => catalog.storageMasterKey.path(storage),
} satisfies Record<StorageSecret, unknown>;

/** Proxmox VE keeps the key of a CephFS storage here, and its manual has users copy the file. */
const cephFsSecretPath = (storage: string): string => catalog.storageCephFsSecret.path(storage);

const readSecret = (store: Pick<ConfigStore, 'get'>, storage: string, name: StorageSecret) =>
  store.get(documents[name](storage)) ??
  (name === 'keyring' ? store.get(cephFsSecretPath(storage)) : undefined);

export const retainedKeyFolder = 'priv/backup-keys/';

/**
 * Encryption keys are never deleted, because backups outlive both the key setting and the storage definition.
 * The path does not contain the storage ID, so that a storage added again under another ID finds its keys.
 */
export const retainedKeyPath = (fingerprint: string): string =>
  `${retainedKeyFolder}${fingerprint.replaceAll(':', '').toLowerCase()}.enc`;

/** Makes the backups that are encrypted with `key` readable on every storage. */
export async function retainKey(store: ConfigStore, key: DataKey, author: string): Promise<void> {
  const path = retainedKeyPath(key.fingerprint);
  if (!store.get(path)) await store.commit([], [{ path, text: formatKeyFile(key) }], { author });
}

const secrets = Object.keys(documents) as StorageSecret[];

/** New secret values. A null value deletes the secret. */
export type SecretValues = Readonly<Partial<Record<StorageSecret, string | null>>>;

export interface HostContext {
  readonly store: ConfigStore;
  readonly paths: { readonly root: string };
  /** Name of this node. */
  readonly node: string;
}

export const storageStateFolder = (paths: HostContext['paths']): string => join(paths.root, 'storage-state');

/** Creates the `DriverHost` for a storage. `fresh` holds secrets that have not been saved yet. */
export function driverHost(
  { store, paths, node }: HostContext,
  storage: string,
  fresh: SecretValues = {},
): DriverHost {
  return {
    runFolder: join(paths.root, 'run', 'storage', storage),
    stateFolder: join(storageStateFolder(paths), storage),
    dataFolder: paths.root,
    exclusive: (name, work) => withClusterLock(store, `storage-${name}`, work, { node }),
    secret: (name) =>
      parseSecret(name, fresh[name] === undefined ? readSecret(store, storage, name)?.text : fresh[name]),
    secretsRevision: () => secretsRevision({ store }, storage),
    retainedKey: (fingerprint) => store.get(retainedKeyPath(fingerprint))?.text,
    siteLink: (site) => catalog.siteLink.read(store, site),
  };
}

const parseSecret = (name: StorageSecret, text: string | null | undefined): string | undefined =>
  name === 'password' ? text?.replace(/^password=/, '').trimEnd() : (text ?? undefined);

/** Returns all secrets of a storage, with null for those that are not set. */
export const storedSecrets = (store: Pick<ConfigStore, 'get'>, storage: string): SecretValues =>
  Object.fromEntries(
    secrets.map((name) => [name, parseSecret(name, readSecret(store, storage, name)?.text) ?? null]),
  );

/** Splits request parameters into secrets and plain values. */
export function withoutSecrets<Values extends object>(
  values: Values,
): { readonly plain: Omit<Values, StorageSecret>; readonly fresh: SecretValues } {
  const entries = Object.entries(values);
  const isSecret = ([key, value]: [string, unknown]) =>
    secrets.some((secret) => secret === key) && value !== undefined;
  return {
    plain: Object.fromEntries(entries.filter((entry) => !isSecret(entry))) as Omit<Values, StorageSecret>,
    fresh: Object.fromEntries(entries.filter(isSecret)) as SecretValues,
  };
}

/** Returns the writes that save the secrets of a storage and retain its old and new encryption key. */
export function secretWrites(store: Pick<ConfigStore, 'get'>, storage: string, fresh: SecretValues): Write[] {
  const writes = new Map<string, string | null>();
  for (const name of secrets) {
    const value = fresh[name];
    if (value === undefined) continue;
    writes.set(
      documents[name](storage),
      name === 'password' && value !== null ? `password=${value}\n` : value,
    );
  }
  if (fresh.keyring !== undefined && store.get(cephFsSecretPath(storage)))
    writes.set(cephFsSecretPath(storage), null);
  if (fresh['encryption-key'] !== undefined)
    for (const key of [store.get(documents['encryption-key'](storage))?.text, fresh['encryption-key']])
      if (key) writes.set(retainedKeyPath(keyId(key)), key);
  return [...writes].map(([path, text]) => ({ path, text }));
}

/**
 * Call before a backup is written to a storage. storage.cfg and the key files can be edited separately in /etc/pve, so
 * this throws if the definition names a key whose file is missing, and retains a key that was added as a file.
 */
export async function prepareBackupKeys(
  store: ConfigStore,
  { storage, properties }: StorageConfig,
): Promise<void> {
  for (const name of ['encryption-key', 'master-pubkey'] as const) {
    const path = documents[name](storage);
    if (!properties[name] || properties[name] === '0' || store.get(path)) continue;
    throw new RyokanError(
      'state',
      msg`[storage.keyFileMissing] storage '${storage}' has the option '${name}', but its key file '${path}' is missing. Set the key again, or delete the option`,
    );
  }
  const text = store.get(documents['encryption-key'](storage))?.text;
  if (!text) return;
  const path = retainedKeyPath(keyId(text));
  // A copy works without quorum, where this fails. The key file is still there, and the next backup tries again.
  if (!store.get(path)) await store.commit([], [{ path, text }], { author: 'backup' }).catch(() => {});
}

/** Returns the fingerprint. A key file that cannot be parsed may still be someone's only copy, so it gets a hash. */
function keyId(keyFile: string): string {
  try {
    return parseKeyFile(keyFile).fingerprint;
  } catch {
    return `unparsed-${createHash('sha256').update(keyFile).digest('hex')}`;
  }
}

export const noSecrets: SecretValues = {
  password: null,
  keyring: null,
  'encryption-key': null,
  'master-pubkey': null,
};

/**
 * Runs `work` with a host for trying out a definition that may still be refused. The host has a temporary
 * runtime directory, because drivers write credentials and server addresses there that the storage in use reads.
 */
export async function withProbeHost(
  context: HostContext,
  storage: string,
  fresh: SecretValues,
  work: (host: DriverHost) => Promise<void>,
): Promise<void> {
  const host = driverHost(context, storage, fresh);
  const runFolder = `${host.runFolder}+${randomBytes(4).toString('hex')}`;
  try {
    await work({ ...host, runFolder });
  } finally {
    const real = await realpath(runFolder).catch(() => undefined);
    // A third-party driver may have mounted its volumes there.
    if (real && !(await readMounts()).some(({ point }) => isWithin(point, real)))
      await rm(real, { recursive: true, force: true });
  }
}

/**
 * Returns a revision that changes whenever a secret of the storage changes. Drivers created at an earlier
 * revision hold stale secrets.
 */
export function secretsRevision({ store }: Pick<HostContext, 'store'>, storage: string): number {
  return Math.max(...secrets.map((name) => readSecret(store, storage, name)?.revision ?? 0));
}
