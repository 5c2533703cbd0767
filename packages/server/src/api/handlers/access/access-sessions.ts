/** Handlers for sessions. */

import { RyokanError } from '@ryokan/api/errors.ts';
import {
  sessionEnd,
  sessionEndAll,
  sessionList,
  sessionRenew,
} from '@ryokan/api/methods/access/access-sessions.ts';
import { msg } from '@ryokan/api/text.ts';
import { readTokenOrigins, readUserConfig } from '../../../access/access-documents.ts';
import { authorizeManageSubject } from '../../../access/delegation.ts';
import type { Services } from '../../../node/services.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { offerRemoval, offerUserTokens, removeTokens, sessionTokens } from '../../policy/session-tokens.ts';
import { visibleUsers } from '../../policy/visible-users.ts';
import { cookieReply, logoutReply } from '../../session-cookie.ts';

export function sessionHandlers(table: HandlerTable, { access, store, clusterLog }: Services): void {
  const isVisible = (call: Call) => visibleUsers(readUserConfig(store), call, ['User.Modify', 'Sys.Audit']);
  const isManaged = (call: Call) => visibleUsers(readUserConfig(store), call, ['User.Modify']);

  table.on(sessionList, (_params, call) => {
    const visible = isVisible(call);
    const tokensOf = sessionTokens(store);
    return access.sessions
      .list()
      .filter(({ user }) => visible(user))
      .map(({ id, user, remote, agent, factor, created, renewed, seen }) => ({
        id,
        userid: user,
        remote,
        agent,
        created,
        renewed,
        seen,
        tokens: tokensOf(({ session }) => session === id),
        ...(isFactor(factor) ? { tfa: factor } : {}),
        ...(id === call.session ? { current: 1 as const } : {}),
      }));
  });
  table.on(sessionRenew, (_params, call) => {
    const { user, remote, agent = '' } = call;
    const session = ownSession(call);
    if (!call.isStillValid())
      throw new RyokanError('unauthenticated', msg`[access.invalidTicket] invalid PVE ticket`);
    const result = access.renewSession(user, session, { remote, agent });
    clusterLog.add(user, `successful auth for user '${user}'`);
    return cookieReply(result);
  });
  const authorizeEnd = (call: Call, user: string) => {
    if (!isManaged(call)(user))
      throw new RyokanError('forbidden', msg`[access.permissionCheckFailed] Permission check failed`);
    authorizeManageSubject(readUserConfig(store), call.user, user);
  };
  // Sessions end first, so that they cannot create a token after the list was read.
  table.on(sessionEnd, async ({ id, tokens }, call) => {
    const session = id === 'current' ? ownSession(call) : id;
    const created = () => sessionTokens(store)((origin) => origin.session === session);
    if (id === 'current') {
      await access.sessions.end(session, call.user);
      if (tokens) await removeTokens(store, call, created());
      return logoutReply(call);
    }
    // A session that has ended, or that runs on another node, is known only from its tokens.
    const origin = [...readTokenOrigins(store).values()].find(
      (candidate) => candidate.session === id && isVisible(call)(candidate.user),
    );
    authorizeEnd(call, (origin ?? access.sessions.require(id, isVisible(call))).user);
    await access.sessions.end(id, call.user);
    return tokens
      ? removeTokens(store, call, created())
      : offerRemoval(created(), `pveum session end ${id} --tokens 1`);
  });
  table.on(sessionEndAll, async ({ userid, tokens }, call) => {
    authorizeEnd(call, userid);
    const hasTokens = sessionTokens(store)(({ user }) => user === userid).length > 0;
    if (!hasTokens && !access.userExists(userid))
      throw new RyokanError('not-found', msg`[access.noUser] no such user ('${userid}')`);
    await access.sessions.endAll(userid, call.user);
    if (!tokens) return offerUserTokens(store, userid);
    return removeTokens(
      store,
      call,
      sessionTokens(store)(({ user }) => user === userid),
    );
  });
}

function ownSession({ session }: Call): string {
  if (session !== undefined) return session;
  throw new RyokanError(
    'state',
    msg`[access.withoutSession] this call has no session: it was made with an API token or on the command line of the node`,
  );
}

type Factor = 'totp' | 'webauthn' | 'recovery';
const isFactor = (text: string): text is Factor => ['totp', 'webauthn', 'recovery'].includes(text);
