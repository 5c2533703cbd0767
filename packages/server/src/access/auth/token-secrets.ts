/**
 * `priv/token.cfg` stores the secrets of API tokens, one `<user@realm>!<id> <secret>` per line.
 *
 * A secret is a random UUID (122 random bits), so a single SHA-256 protects it as well as a slow password
 * hash would, and is fast enough to run on every request. Secrets are written as `sha256:<hex>`. Plain UUIDs,
 * as Proxmox VE writes them, are accepted and are hashed on the next write. See
 * docs/decisions/0003-password-hashes.md.
 */
import { createHash, randomUUID, timingSafeEqual } from 'node:crypto';
import { splitTokenId } from '../user-config.ts';

/** Maps each full token ID to the SHA-256 of its secret. */
export type TokenSecrets = Map<string, Buffer>;

const prefix = 'sha256:';

export function parseTokenSecrets(text: string): TokenSecrets {
  const secrets: TokenSecrets = new Map();
  for (const line of text.split('\n')) {
    const match = /^(\S+)\s+(\S+)\s*$/.exec(line);
    if (!match) continue;
    const [, id, value] = match as unknown as [string, string, string];
    const hash = /^sha256:([0-9a-f]{64})$/.exec(value)?.[1];
    if (hash) secrets.set(id, Buffer.from(hash, 'hex'));
    // Do not treat a malformed hash as a plain secret. Its text would then be accepted as the secret.
    else if (!value.startsWith(prefix)) secrets.set(id, digest(value));
  }
  return secrets;
}

export function formatTokenSecrets(secrets: TokenSecrets): string {
  const lines = [...secrets].sort(([a], [b]) => (a < b ? -1 : 1));
  return lines.map(([id, hash]) => `${id} ${prefix}${hash.toString('hex')}\n`).join('');
}

/**
 * Generates a new secret for a token and returns it. Only its hash is stored, so it cannot be retrieved
 * later.
 */
export function newSecret(secrets: TokenSecrets, tokenId: string): string {
  const secret = randomUUID();
  secrets.set(tokenId, digest(secret));
  return secret;
}

export interface PresentedToken {
  /** `user@realm!id` */
  readonly id: string;
  readonly user: string;
  readonly token: string;
  readonly secret: string;
}

/** Parses `user@realm!id=secret`. A space is accepted instead of `=`. */
export function readApiToken(text: string): PresentedToken | undefined {
  const match = /^([^\s=]{1,256})[= ](\S{1,256})$/.exec(text.trim());
  if (!match) return undefined;
  const [, id, secret] = match as unknown as [string, string, string];
  const parts = splitTokenId(id);
  return parts && { id, ...parts, secret };
}

export function secretMatches(secrets: TokenSecrets, presented: PresentedToken): boolean {
  const hash = secrets.get(presented.id);
  return hash !== undefined && timingSafeEqual(hash, digest(presented.secret));
}

const digest = (secret: string): Buffer => createHash('sha256').update(secret).digest();
