/** Validates realm settings. The LDAP and OpenID clients are loaded only for a realm that needs them. */

import { loadDirectoryModules } from './directory/load.ts';
import type { RealmConfig } from './realm-config.ts';

/**
 * Throws if the realm settings are invalid. With `check-connection`, also throws if the connection fails.
 * Runs before anything is stored.
 */
export async function validateRealm(
  params: { readonly 'check-connection'?: boolean | undefined },
  draft: RealmConfig,
  password: string | undefined,
): Promise<void> {
  const connect = params['check-connection'] === true;
  if (draft.type === 'openid') return validateOpenIdProvider(draft, connect);
  if (draft.type !== 'ldap' && draft.type !== 'ad') return;
  const { directorySettings } = await loadDirectoryModules();
  const settings = directorySettings(draft, password);
  if (!connect) return;
  const { checkDirectory } = await import('./directory/read.ts');
  await checkDirectory(settings);
}

/**
 * Validates an OpenID realm. Once the realm exists, any client can make the node contact its provider. If the
 * caller is restricted to certain addresses, discovery therefore always runs, so that a forbidden provider is
 * rejected immediately.
 */
async function validateOpenIdProvider(draft: RealmConfig, connect: boolean): Promise<void> {
  const { openIdSettings } = await import('./openid/settings.ts');
  const settings = openIdSettings(draft, undefined);
  if (!connect && settings.reach === 'any') return;
  const { discover } = await import('./openid/provider.ts');
  await discover(settings);
}
