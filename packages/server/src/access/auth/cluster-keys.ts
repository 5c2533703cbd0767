/**
 * The keys of a cluster's tickets: documents that only root reads, so that a login is good on every node. They are those of the
 * node that created the cluster, whose users stay logged in. A node on its own uses its files (keys.ts).
 */
import { createPrivateKey, generateKeyPairSync, randomBytes } from 'node:crypto';
import { RyokanError } from '@ryokan/api/errors.ts';
import { readMembers } from '../../cluster/members-document.ts';
import { type ConfigStore, ConflictError } from '../../config-store/store.ts';
import type { DataPaths } from '../../host/paths.ts';
import { loadTicketKeys, type TicketKeys } from './keys.ts';

export const signingKeyPath = 'priv/authkey.key';
export const secretPath = 'priv/csrf.key';

/** The keys that count now. */
export function currentKeys(store: Pick<ConfigStore, 'get'>, paths: DataPaths): TicketKeys {
  const signing = store.get(signingKeyPath)?.text;
  const secret = store.get(secretPath)?.text;
  if (signing === undefined || secret === undefined || !readMembers(store)) return loadTicketKeys(paths);
  return { signing: createPrivateKey(signing), secret: Buffer.from(secret, 'base64') };
}

/** Makes this node's keys those of its cluster when that has none, and forgets the cluster's when the node is on its own again. */
export async function shareKeys(store: ConfigStore, paths: DataPaths): Promise<void> {
  const document = store.get(signingKeyPath);
  const isMember = readMembers(store) !== undefined;
  if (isMember === (document !== undefined)) return;
  const { signing, secret } = loadTicketKeys(paths);
  const texts = isMember
    ? [String(signing.export({ type: 'pkcs8', format: 'pem' })), `${secret.toString('base64')}\n`]
    : [null, null];
  try {
    await store.commit(
      [{ path: signingKeyPath, revision: document?.revision ?? 0 }],
      [signingKeyPath, secretPath].map((path, index) => ({ path, text: texts[index] ?? null })),
    );
  } catch (error) {
    // Another node was first, or there is no quorum: the next change of the members, or the next start, tries again.
    if (error instanceof ConflictError) return;
    if (error instanceof RyokanError && error.code === 'unavailable') return;
    throw error;
  }
}

/**
 * New keys for all nodes: one that has left the cluster knows the old ones, and could sign logins with them. Everybody has to log
 * in again.
 */
export async function renewSharedKeys(store: ConfigStore): Promise<void> {
  const signing = generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' });
  await store.commit(
    [],
    [
      { path: signingKeyPath, text: String(signing) },
      { path: secretPath, text: `${randomBytes(32).toString('base64')}\n` },
    ],
  );
}
