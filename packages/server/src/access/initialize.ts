/**
 * First-start setup. Creates the key files, the users root@pam and admin@pve, and a random password for
 * admin@pve.
 */
import { randomInt } from 'node:crypto';
import { type ConfigStore, ConflictError } from '../config-store/store.ts';
import { writeFileAtomic } from '../host/files.ts';
import type { DataPaths } from '../host/paths.ts';
import { formatShadow, shadowCfg, userCfg } from './access-documents.ts';
import { ensureTicketKeys } from './auth/keys.ts';
import { hashPassword } from './auth/password.ts';
import { domainsCfg } from './realms/realm-config.ts';
import { aclNode, entriesOf, newUser, parseUserConfig } from './user-config.ts';
import { formatUserConfig } from './user-config-text.ts';

export const adminUser = 'admin@pve';

export interface InitializedAccess {
  /** True if this call created the users. `paths.initialPassword` then contains the password of admin@pve. */
  readonly created: boolean;
}

/**
 * Creates any missing keys and initial users. Idempotent and safe to call on every start. If a call is
 * interrupted, the next call completes the setup.
 */
export async function initializeAccess(store: ConfigStore, paths: DataPaths): Promise<InitializedAccess> {
  await ensureTicketKeys(paths);
  if (store.get(userCfg)) return { created: false };
  const password = readablePassword();
  // Write the file before creating the user. A power loss in between only leaves an unused password, which
  // the next start replaces.
  await writeFileAtomic(paths.initialPassword, `${password}\n`, { mode: 0o600 });
  const shadow = formatShadow(new Map([['admin', await hashPassword(password)]]));
  try {
    await store.commit(
      [{ path: userCfg, revision: 0 }],
      [
        { path: userCfg, text: initialUserConfig() },
        { path: shadowCfg, text: shadow },
        { path: domainsCfg, text: initialRealms },
      ],
      { author: 'first start' },
    );
  } catch (error) {
    if (!(error instanceof ConflictError)) throw error;
    return { created: false };
  }
  return { created: true };
}

/**
 * Makes `pve` the default realm on the login page, because new users tend to type just `admin` for admin@pve.
 */
const initialRealms = 'pve: pve\n\tcomment Ryokan authentication server\n\tdefault 1\n';

function initialUserConfig(): string {
  const config = parseUserConfig('');
  config.users.set(adminUser, newUser({ comment: 'Created at first start' }));
  entriesOf(aclNode(config, '/').users, adminUser).set('Administrator', true);
  return formatUserConfig(config);
}

/** Omits look-alike characters because users copy the password from a terminal by hand. */
const letters = 'abcdefghijkmnpqrstuvwxyzABCDEFGHJKLMNPQRSTUVWXYZ23456789';

/** Returns a random password of 20 characters (115 bits of entropy). */
function readablePassword(): string {
  return Array.from({ length: 20 }, () => letters[randomInt(letters.length)]).join('');
}
