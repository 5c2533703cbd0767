/** Refuses a change of users, permissions, realms or second factors after which no administrator could log in or use an API token. */
import { readFileSync } from 'node:fs';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { StoreView, TransactionHook } from '../../config-store/hooks/transaction-hooks.ts';
import { parseShadow, shadowCfg, tfaCfg, userCfg } from '../access-documents.ts';
import { privilegesOnPath } from '../permissions.ts';
import { splitUserId } from '../realms/realm.ts';
import { domainsCfg, type RealmConfig, realms } from '../realms/realm-config.ts';
import { requiresSecondFactor } from '../second-factor/second-factors.ts';
import { factorsOf, parseTfaConfig } from '../second-factor/tfa-config.ts';
import { rootUser, type UserConfigView, viewOfUserConfig } from '../user-config.ts';

const documents = [userCfg, domainsCfg, shadowCfg, tfaCfg];

/** Permissions.Modify on these paths lets a user grant every other privilege again. */
const topPaths = [
  '/',
  '/access',
  '/access/groups',
  '/nodes',
  '/vms',
  '/storage',
  '/pool',
  '/sdn',
  '/mapping',
];

/** A wrong value in one of these settings fails every login of the realm, and only a login would show that. */
const loginSettings = [
  ...['server1', 'port', 'mode', 'secure', 'base_dn', 'user_attr', 'domain', 'bind_dn', 'filter'],
  ...['issuer-url', 'client-id', 'username-claim'],
];

/** Returns whether the host has this account with a password that is neither locked nor expired. */
export function hasHostPassword(name: string, shadowFile = '/etc/shadow'): boolean {
  let text: string;
  try {
    text = readFileSync(shadowFile, 'utf8');
  } catch {
    // An account that cannot be checked must not count as the way back in.
    return false;
  }
  const line = text.split('\n').find((entry) => entry.startsWith(`${name}:`)) ?? '';
  const [, hash = '', changedDay, , , , , expiryDay] = line.split(':');
  const isExpired =
    changedDay === '0' || (Boolean(expiryDay) && Number(expiryDay) * 86_400_000 <= Date.now());
  return /^[^!*]/.test(hash) && !isExpired;
}

/**
 * root@pam is exempt as the author, because it is evidently logged in. That includes scheduled realm syncs, which must
 * be able to revoke the access of anyone.
 */
export const keepLastAdministrator =
  (canLogInToHost: (name: string) => boolean = hasHostPassword): TransactionHook =>
  ({ options: { author = '', recordsFact }, writes, before, after, dependOn }) => {
    if (recordsFact || !author.includes('@') || author === rootUser) return;
    if (!writes.some(({ path }) => documents.includes(path))) return;
    for (const path of documents) dependOn(path);
    if (canLogInToHost('root') && isRootEnabled(after)) return;
    // The author may be a host account from another source than /etc/shadow, such as SSSD.
    const isHostAccount = (name: string) => author === `${name}@pam` || canLogInToHost(name);
    const earlierRealms = realms(before);
    const remaining = administeredUntil(after, earlierRealms, isHostAccount);
    if (remaining.login === Infinity) return;
    const earlier = administeredUntil(before, earlierRealms, isHostAccount);
    // A token does not replace a login, because its secret may be lost or known only to a program.
    if (remaining.login >= earlier.login && remaining.loginOrToken >= earlier.loginOrToken) return;
    throw new RyokanError(
      'state',
      msg`[access.lastAdministrator] this change would lock out the last administrator, and root@pam has no password to log in with. First give another user the role Administrator on '/', or set a password for root on the node`,
    );
  };

/** The API cannot disable root@pam, but an edit of user.cfg can. */
const isRootEnabled = (view: StoreView): boolean => !/^user:root@pam:0:/m.test(view.get(userCfg)?.text ?? '');

/** Returns when the last administrator's access expires, in seconds since the epoch, or 0 if none has access now. */
function administeredUntil(
  view: StoreView,
  earlierRealms: readonly RealmConfig[],
  isHostAccount: (name: string) => boolean,
): { readonly login: number; readonly loginOrToken: number } {
  const textOf = (path: string) => view.get(path)?.text ?? '';
  const config = viewOfUserConfig(textOf(userCfg));
  const [passwords, allRealms] = [parseShadow(textOf(shadowCfg)), realms(view)];
  const canLogIn = (id: string) => {
    const { name, realm: realmId } = splitUserId(id);
    const [realm, earlier] = [allRealms, earlierRealms].map((list) =>
      list.find((candidate) => candidate.realm === realmId),
    );
    if (!realm || loginSettings.some((key) => realm.options.get(key) !== earlier?.options.get(key)))
      return false;
    if (realm.type === 'pve' ? !passwords.has(name) : realm.type === 'pam' && !isHostAccount(name))
      return false;
    if (!realm.options.has('tfa')) return true;
    const factors = factorsOf(parseTfaConfig(textOf(tfaCfg)), id);
    return factors !== undefined && requiresSecondFactor(factors);
  };
  const extendsAccess = (id: string, end: number, until: number) =>
    end > until && end * 1000 > Date.now() && isAdministrator(config, id);
  let [login, token] = [0, 0];
  for (const [id, { enable, expire, tokens }] of config.users) {
    if (!enable) continue;
    const end = expire || Infinity;
    if (id !== rootUser && extendsAccess(id, end, login) && canLogIn(id)) login = end;
    for (const [name, info] of tokens) {
      const tokenEnd = Math.min(end, info.expire || Infinity);
      if (extendsAccess(`${id}!${name}`, tokenEnd, token)) token = tokenEnd;
    }
  }
  return { login, loginOrToken: Math.max(login, token) };
}

const isAdministrator = (config: UserConfigView, user: string): boolean =>
  topPaths.every((path) => privilegesOnPath(config, user, path).propagate.get('Permissions.Modify') === true);
