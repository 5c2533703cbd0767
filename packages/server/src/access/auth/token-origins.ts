/** Records which session has received the secret of an API token, so that its tokens can end with a stolen session. */
import { catalog } from '../../config-store/catalog/catalog.ts';
import type { TokenSecrets } from './token-secrets.ts';

export interface TokenOrigin {
  readonly user: string;
  readonly session: string;
  /** Binds the record to one secret, because a token can be replaced without a change to this document. */
  readonly secretHash: string;
}

/** By full token ID. */
export type TokenOrigins = Map<string, TokenOrigin>;

const currentOf = (origins: Iterable<[string, TokenOrigin]>, secrets: TokenSecrets) =>
  [...origins].filter(([id, { secretHash }]) => secrets.get(id)?.toString('hex') === secretHash);

export const parseTokenOrigins = (text: string | undefined, secrets: TokenSecrets): TokenOrigins =>
  new Map(currentOf(Object.entries(catalog.tokenOrigins.parse(text || '{}') ?? {}), secrets));

export const formatTokenOrigins = (origins: TokenOrigins, secrets: TokenSecrets): string =>
  catalog.tokenOrigins.format(Object.fromEntries(currentOf(origins, secrets)));

/** Call this after the secret was set. A token passes its own origin on to the tokens that it creates. */
export function recordTokenOrigin(
  { origins, secrets }: { readonly origins: TokenOrigins; readonly secrets: TokenSecrets },
  id: string,
  author: string,
  session: string | undefined,
): void {
  const origin = session === undefined ? origins.get(author) : { user: author, session };
  if (origin) origins.set(id, { ...origin, secretHash: secrets.get(id)?.toString('hex') ?? '' });
}
