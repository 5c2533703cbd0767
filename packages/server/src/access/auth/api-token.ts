/** Manages API tokens. A token belongs to a user and has a secret that is shown only once. */

import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { editAccess } from '../access-documents.ts';
import { authorizeManageSubject } from '../delegation.ts';
import type { Token, UserConfigView, View } from '../user-config.ts';
import { forgetToken, requireUser } from '../users.ts';
import { recordTokenOrigin } from './token-origins.ts';
import { assertTokenPolicy, newTokenExpiry, readTokenPolicy } from './token-policy.ts';
import { newSecret } from './token-secrets.ts';

export interface TokenFields {
  readonly comment?: string | undefined;
  /** Expiry time in seconds since the epoch, or 0 for never. */
  readonly expire?: number | undefined;
  readonly privsep?: boolean | undefined;
}

/**
 * Creates a token and returns its secret. If `expire` is not set, the token inherits the user's expiry time.
 */
export async function createToken(
  store: ConfigStore,
  user: string,
  token: string,
  fields: TokenFields,
  author: string,
  session?: string,
): Promise<{ readonly secret: string; readonly token: Token }> {
  return editAccess(store, author, ({ before, config, secrets, origins }) => {
    const owner = requireUser(config, user);
    authorizeManageSubject(before, author, user);
    if (owner.tokens.has(token))
      throw new ParameterError({ tokenid: msg`[access.tokenExists] Token already exists.` });
    const policy = readTokenPolicy(store);
    const created: Token = {
      expire: newTokenExpiry(policy, fields.expire, owner.expire),
      privsep: fields.privsep ?? true,
      comment: fields.comment ?? '',
    };
    assertTokenPolicy(policy, created);
    owner.tokens.set(token, created);
    const secret = newSecret(secrets, `${user}!${token}`);
    recordTokenOrigin({ origins, secrets }, `${user}!${token}`, author, session);
    return { secret, token: created };
  });
}

/** Updates a token. With `regenerate`, it returns a new secret and immediately invalidates the old one. */
export async function changeToken(
  store: ConfigStore,
  user: string,
  token: string,
  fields: TokenFields & { readonly regenerate?: boolean | undefined },
  author: string,
  session?: string,
): Promise<{ readonly secret: string | undefined; readonly token: Token }> {
  return editAccess(store, author, ({ before, config, secrets, origins }) => {
    const owner = requireUser(config, user);
    authorizeManageSubject(before, author, user);
    const found = owner.tokens.get(token);
    if (!found) throw noToken(user, token);
    const { comment = found.comment, expire = found.expire, privsep = found.privsep } = fields;
    assertTokenPolicy(readTokenPolicy(store), { expire, privsep }, found, fields.regenerate);
    Object.assign(found, { comment, expire, privsep });
    const secret = fields.regenerate ? newSecret(secrets, `${user}!${token}`) : undefined;
    if (secret) recordTokenOrigin({ origins, secrets }, `${user}!${token}`, author, session);
    return { secret, token: found };
  });
}

export async function removeToken(
  store: ConfigStore,
  user: string,
  token: string,
  author: string,
): Promise<void> {
  await editAccess(store, author, (state) => {
    const { tokens } = requireUser(state.config, user);
    authorizeManageSubject(state.before, author, user);
    if (!tokens.has(token)) throw noToken(user, token);
    forgetToken(state, user, token);
  });
}

/** Returns the token. Throws RyokanError 'not-found' if it does not exist. */
export function requireToken(config: UserConfigView, user: string, token: string): View<Token> {
  const found = config.users.get(user)?.tokens.get(token);
  if (!found) throw noToken(user, token);
  return found;
}

const noToken = (user: string, token: string): RyokanError =>
  new RyokanError('not-found', msg`[access.noToken] no such token '${token}' for user '${user}'`);
