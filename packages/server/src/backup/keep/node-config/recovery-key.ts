/**
 * The node recovery key opens the copies of the node configurations. A new node issues it at its first start, so
 * that the first backup run already saves a copy, and holds it until the user claims it. From then on, only its public
 * part is stored.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { catalog } from '../../../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { newRecoveryKey, publicKeyOf } from './sealed-file.ts';

/** Printed with the login instructions of a new node. */
export const recoveryKeyHint = "Run 'vzdump recovery-key' once, and store the key outside this machine.";

export const claimedKey = catalog.recoveryKey.read;

/** Returns true if the user has received the key. Also true for a damaged record, which a backup run reports. */
export const isRecoveryKeyClaimed = (store: Pick<ConfigStore, 'get'>): boolean =>
  store.get(catalog.recoveryKey.path()) !== undefined;

/** Returns undefined if no key has been issued yet. */
export function presentPublicKey(store: ConfigStore): string | undefined {
  const key = catalog.unclaimedRecoveryKey.read(store)?.key;
  return claimedKey(store)?.publicKey ?? (key === undefined ? undefined : publicKeyOf(key));
}

/** Returns the public key for new copies, and issues a key if there is none. */
export async function sealingKey(store: ConfigStore): Promise<string> {
  const { unclaimedRecoveryKey: unclaimed } = catalog;
  for (;;) {
    const publicKey = presentPublicKey(store);
    if (publicKey !== undefined) return publicKey;
    const issued = { key: newRecoveryKey().text };
    await unclaimed.update(store, [], (stored) => stored ?? issued, { author: 'backup' });
  }
}

/** Returns the key and forgets it. Throws if it has been claimed before, unless `replace` asks for a new one. */
export async function claimRecoveryKey(store: ConfigStore, author: string, replace = false): Promise<string> {
  const [path, unclaimedPath] = [catalog.recoveryKey.path(), catalog.unclaimedRecoveryKey.path()];
  const [claimed, unclaimed] = [store.get(path), store.get(unclaimedPath)];
  if (claimed && !replace)
    throw new RyokanError(
      'exists',
      msg`[recovery.keyClaimed] the node recovery key has already been shown, and cannot be shown again. If it is lost or has leaked, create a new one with 'vzdump recovery-key --replace 1'`,
    );
  const issued = claimed ? undefined : catalog.unclaimedRecoveryKey.read(store)?.key;
  const key = issued ?? newRecoveryKey().text;
  const record = { publicKey: publicKeyOf(key), created: Math.floor(Date.now() / 1000) };
  await store.commit(
    [
      { path, revision: claimed?.revision ?? 0 },
      { path: unclaimedPath, revision: unclaimed?.revision ?? 0 },
    ],
    [
      { path, text: catalog.recoveryKey.format(record) },
      ...(unclaimed ? [{ path: unclaimedPath, text: null }] : []),
    ],
    { author },
  );
  return key;
}

/** After `restore-config`, keeps the key that the user holds. The backup may have none, or one that was replaced. */
export async function keepRecoveryKey(replaced: ConfigStore, store: ConfigStore): Promise<void> {
  const present = claimedKey(replaced);
  const path = catalog.recoveryKey.path();
  if (!present) return;
  const unclaimed = catalog.unclaimedRecoveryKey.path();
  await store.commit(
    [],
    [
      { path, text: catalog.recoveryKey.format(present) },
      ...(store.get(unclaimed) ? [{ path: unclaimed, text: null }] : []),
    ],
    { author: 'restore-config' },
  );
}
