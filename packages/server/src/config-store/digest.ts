import { createHash } from 'node:crypto';

/** Returns the hex SHA-1 of the text. Clients send it back as `digest` to detect concurrent modifications. */
export function configDigest(text: string): string {
  return createHash('sha1').update(text).digest('hex');
}
