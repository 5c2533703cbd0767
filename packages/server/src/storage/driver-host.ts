/**
 * What the node gives a storage driver beside its definition: a folder while the node runs, and the secrets of the storage,
 * which stand in documents of their own so that nobody who reads storage.cfg sees them.
 */
import { join } from 'node:path';
import { withClusterLock } from '../cluster/cluster-lock.ts';
import { type ConfigStore, update } from '../config-store/store.ts';
import type { DriverHost, StorageSecret } from './driver.ts';

/** Places and formats are those of Proxmox VE. */
const documents = {
  password: (storage: string) => `priv/storage/${storage}.pw`,
  keyring: (storage: string) => `priv/ceph/${storage}.keyring`,
  'encryption-key': (storage: string) => `priv/storage/${storage}.enc`,
  'master-pubkey': (storage: string) => `priv/storage/${storage}.master.pem`,
} satisfies Record<StorageSecret, unknown>;

const secrets = Object.keys(documents) as StorageSecret[];

/** New values of secrets; null removes one. */
export type SecretValues = Readonly<Partial<Record<StorageSecret, string | null>>>;

export interface HostContext {
  readonly store: ConfigStore;
  readonly paths: { readonly root: string };
  /** Name of this node. */
  readonly node: string;
}

/** `fresh`: secrets that are not stored yet. */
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

/** Takes the secrets out of the parameters of a call. */
export function withoutSecrets<Values extends object>(
  values: Values,
): { readonly plain: Omit<Values, StorageSecret>; readonly fresh: SecretValues } {
  const entries = Object.entries(values);
  const isSecret = ([key, value]: [string, unknown]) =>
    secrets.some((one) => one === key) && value !== undefined;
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

/** Changes whenever a secret does: a driver made before has the old one. */
export function secretsRevision({ store }: Pick<HostContext, 'store'>, storage: string): number {
  return Math.max(...secrets.map((name) => store.get(documents[name](storage))?.revision ?? 0));
}
