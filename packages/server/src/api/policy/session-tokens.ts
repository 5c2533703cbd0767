/** The API tokens that sessions have created, as far as a caller may see and remove them. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text, withTexts } from '@ryokan/api/text.ts';
import { readTokenOrigins, readUserConfig } from '../../access/access-documents.ts';
import { removeToken } from '../../access/auth/api-token.ts';
import type { TokenOrigin } from '../../access/auth/token-origins.ts';
import { splitTokenId } from '../../access/user-config.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { type Call, Reply } from '../handler-table.ts';
import { visibleUsers } from './visible-users.ts';

type Selection = (origin: TokenOrigin) => boolean;

/** Returns a function that lists the full IDs of the tokens from the selected sessions. */
export function sessionTokens(store: ConfigStore): (isSelected: Selection) => string[] {
  const origins = [...readTokenOrigins(store)];
  return (isSelected) => origins.flatMap(([id, origin]) => (isSelected(origin) ? id : []));
}

const warning = (text: Text): Reply => new Reply(null, withTexts({ warnings: [text] }));

/** Returns the reply of a call that has ended sessions and left their tokens. */
export const offerRemoval = (tokens: readonly string[], command: string): Reply | null =>
  tokens.length === 0
    ? null
    : warning(
        msg`[access.tokensStay] the API tokens that these sessions created stay valid: ${tokens.join(', ')}. To remove them, run '${command}'`,
      );

export const offerUserTokens = (store: ConfigStore, userid: string): Reply | null =>
  offerRemoval(
    sessionTokens(store)(({ user }) => user === userid),
    `pveum session end-all ${userid} --tokens 1`,
  );

/** A session can create tokens for other users. Those that the caller may not remove are named in a warning. */
export async function removeTokens(
  store: ConfigStore,
  call: Call,
  tokens: readonly string[],
): Promise<Reply | null> {
  const isManaged = visibleUsers(readUserConfig(store), call, ['User.Modify']);
  const kept: string[] = [];
  for (const id of tokens) {
    const { user = '', token = '' } = splitTokenId(id) ?? {};
    try {
      if (isManaged(user)) await removeToken(store, user, token, call.user);
      else kept.push(id);
    } catch (error) {
      if (!(error instanceof RyokanError) || !['forbidden', 'not-found'].includes(error.code)) throw error;
      if (error.code === 'forbidden') kept.push(id);
    }
  }
  if (kept.length === 0) return null;
  return warning(
    msg`[access.tokensNotManaged] the API tokens ${kept.join(', ')} were not removed, because you do not manage their users. Ask an administrator to remove them`,
  );
}
