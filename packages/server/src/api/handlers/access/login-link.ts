/** Handlers for login links. They run only in the daemon, which keeps the links in memory. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { loginLinkCreate, loginLinkRedeem } from '@ryokan/api/methods/access/login-link.ts';
import { msg } from '@ryokan/api/text.ts';
import { readUserConfig } from '../../../access/access-documents.ts';
import { loginBlockingReason } from '../../../access/auth/account-status.ts';
import { LoginLinks, loginLinkLifetimeSeconds } from '../../../access/sessions/login-links.ts';
import { rootUser } from '../../../access/user-config.ts';
import type { Services } from '../../../node/services.ts';
import type { HandlerTable } from '../../handler-table.ts';
import { loginReply } from '../../session-cookie.ts';

export function loginLinkHandlers(table: HandlerTable, { access, store, clusterLog }: Services): void {
  const links = new LoginLinks(() => access.sessions.generation(rootUser));
  table.on(loginLinkCreate, (_params, call) => {
    // A link skips the second factor, and would let a stolen session create another that survives its logout.
    if (call.remote !== 'local')
      throw new RyokanError(
        'forbidden',
        msg`[access.loginLinkNotLocal] a login link can only be created on the node itself. Run 'sudo ryokan login-link' there`,
      );
    if (loginBlockingReason(readUserConfig(store), rootUser, Date.now()) !== undefined)
      throw new RyokanError(
        'state',
        msg`[access.loginLinkRootDisabled] root@pam is disabled or has expired. Enable it with 'pveum user modify root@pam --enable 1 --expire 0'`,
      );
    return { code: links.create(), lifetime: loginLinkLifetimeSeconds };
  });
  table.on(loginLinkRedeem, ({ code }, call) => {
    if (!links.redeem(code))
      throw new RyokanError(
        'unauthenticated',
        msg`[access.loginLinkInvalid] this login link has expired, has been used, or belongs to another node. Run 'sudo ryokan login-link' for a new one`,
      );
    const result = access.loginVouched(rootUser, { remote: call.remote, agent: call.agent ?? '' });
    clusterLog.add(rootUser, `successful auth for user '${rootUser}'`);
    return loginReply(result, call);
  });
}
