/**
 * Provides storage drivers with a runtime directory and the secrets of their storage. Secrets are kept in
 * separate documents, so that reading storage.cfg does not expose them.
 */
import { join } from 'node:path';
import { withClusterLock } from '../cluster/cluster-lock.ts';
import { type ConfigStore, update } from '../config-store/store.ts';
import type { DriverHost, StorageSecret } from './driver.ts';

/** Config store path of each secret. Paths and formats match Proxmox VE. */
const documents = {
  password: (storage: string) => `priv/storage/${storage}.pw`,
  keyring: (storage: string) => `priv/ceph/${storage}.keyring`,
  'encryption-key': (storage: string) => `priv/storage/${storage}.enc`,
  'master-pubkey': (storage: string) => `priv/storage/${storage}.master.pem`,
} satisfies Record<StorageSecret, unknown>;

const secrets = Object.keys(documents) as StorageSecret[];

/** New secret values. A null value deletes the secret. */
export type SecretValues = Readonly<Partial<Record<StorageSecret, string | null>>>;

export interface HostContext {
  readonly store: ConfigStore;
  readonly paths: { readonly root: string };
  /** Name of this node. */
  readonly node: string;
}

/** Creates the `DriverHost` for a storage. `fresh` holds secrets that have not been saved yet. */
export function driverHost(
  { store, paths, node }: HostContext,
  storage: string,
  fresh: SecretValues = {},
): DriverHost {
  return {
    runFolder: join(paths.root, 'run', 'storage', storage),
    exclusive: (name, work) => withClusterLock(store, `storage-${name}`, work, { node }),
    secret(name) {
      const text = fresh[name] === undefined ? store.get(documents[name](storage))?.text : fresh[name];
      return name === 'password' ? text?.replace(/^password=/, '').trimEnd() : (text ?? undefined);
    },
  };
}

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

export async function saveSecrets(
  store: ConfigStore,
  storage: string,
  fresh: SecretValues,
  author: string,
): Promise<void> {
  for (const name of secrets) {
    const value = fresh[name];
    if (value === undefined) continue;
    const text = name === 'password' && value !== null ? `password=${value}\n` : value;
    await update(store, documents[name](storage), () => text, { author });
  }
}

export const noSecrets: SecretValues = {
  password: null,
  keyring: null,
  'encryption-key': null,
  'master-pubkey': null,
};

/**
 * Returns a revision that changes whenever a secret of the storage changes. Drivers created at an earlier
 * revision hold stale secrets.
 */
export function secretsRevision({ store }: Pick<HostContext, 'store'>, storage: string): number {
  return Math.max(...secrets.map((name) => store.get(documents[name](storage))?.revision ?? 0));
}
