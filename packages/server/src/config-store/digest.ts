import { createHash, createHmac } from 'node:crypto';
import { catalog } from './catalog/catalog.ts';
import type { ConfigStore } from './store.ts';

/** Returns the hex SHA-1 of the text. Clients send it back as `digest` to detect concurrent modifications. */
export function configDigest(text: string): string {
  return createHash('sha1').update(text).digest('hex');
}

/**
 * Returns the digest of a text with secrets that some of its readers may not see. They could test guesses against a
 * plain hash. The key is in the store, so all nodes compute the same digest. The cluster's CSRF key is used while
 * the upgrade step that creates the key waits for a quorum.
 */
export function keyedDigest(store: Pick<ConfigStore, 'get'>, text: string): string {
  const key = store.get(catalog.digestKey.path()) ?? store.get(catalog.csrfKey.path());
  return key ? createHmac('sha1', key.text).update(text).digest('hex') : configDigest(text);
}
