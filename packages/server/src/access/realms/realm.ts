/** Dispatches password checks and changes to the driver for the user's realm. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import type { UserConfigView } from '../user-config.ts';
import { checkPamPassword, setPamPassword } from './pam.ts';
import { checkPvePassword, setPvePassword } from './pve.ts';
import { findRealm, type RealmConfig } from './realm-config.ts';
import type { Verdict } from './verdict.ts';

/** Operations of a realm type. User names exclude the realm (`root` for root@pam). */
export interface RealmDriver {
  /**
   * Returns a refusal for a wrong password, unknown user or locked account. Throws if the check cannot be
   * performed.
   */
  check(
    store: ConfigStore,
    config: RealmConfig,
    name: string,
    password: string,
    remote: string,
  ): Promise<Verdict>;
  /** Throws RyokanError on failure. */
  setPassword(store: ConfigStore, name: string, password: string, author: string): Promise<void>;
}

const directory: RealmDriver = {
  async check(store, config, name, password) {
    // Imported on first use so that workers and nodes without a directory realm never load it.
    const { checkStoredDirectory } = await import('./directory/login.ts');
    return checkStoredDirectory(store, config, name, password);
  },
  setPassword: () =>
    Promise.reject(
      new RyokanError(
        'unsupported',
        msg`[access.directoryPassword] passwords of this realm are changed in its directory`,
      ),
    ),
};

const drivers: Readonly<Record<string, RealmDriver>> = {
  pam: {
    check: (_store, _config, name, password, remote) => checkPamPassword(name, password, remote),
    setPassword: (_store, name, password) => setPamPassword(name, password),
  },
  pve: {
    check: (store, _config, name, password) => checkPvePassword(store, name, password),
    setPassword: setPvePassword,
  },
  ldap: directory,
  ad: directory,
  openid: {
    check: async () => ({
      ok: false,
      refusal: 'users of an OpenID provider log in there, not with a password',
    }),
    setPassword: () =>
      Promise.reject(
        new RyokanError(
          'unsupported',
          msg`[access.providerPassword] passwords of this realm are changed at its OpenID provider`,
        ),
      ),
  },
};

/** Returns the driver for a realm type. Throws RyokanError 'unsupported' if there is none. */
export function realmDriver(type: string): RealmDriver {
  const driver = Object.hasOwn(drivers, type) ? drivers[type] : undefined;
  if (!driver)
    throw new RyokanError(
      'unsupported',
      msg`[access.realmWithoutPasswords] realms of type '${type}' do not support passwords`,
    );
  return driver;
}

/** Splits a user ID such as `root@pam` into name and realm at the last `@`. */
export function splitUserId(user: string): { name: string; realm: string } {
  const at = user.lastIndexOf('@');
  return { name: user.slice(0, at), realm: user.slice(at + 1) };
}

/**
 * Returns the user ID as it is spelled in user.cfg. In a case-insensitive realm, this is the ID that matches
 * `user` when case is ignored. Returns `user` unchanged if it matches exactly or there is no unique match.
 */
export function canonicalUserId(store: ConfigStore, config: UserConfigView, user: string): string {
  if (config.users.has(user)) return user;
  if (findRealm(store, splitUserId(user).realm)?.options.get('case-sensitive') !== '0') return user;
  const lower = user.toLowerCase();
  const matches = [...config.users.keys()].filter((id) => id.toLowerCase() === lower);
  return matches.length === 1 ? (matches[0] as string) : user;
}
