/**
 * Authenticates users against LDAP or Active Directory. For LDAP, searches for the user as bind_dn, then
 * binds as that user to check the password.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { EqualityFilter, InvalidCredentialsError, type SearchOptions, SizeLimitExceededError } from 'ldapts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { ConcurrencyLimit } from '../../../util/concurrency-limit.ts';
import type { RealmConfig } from '../realm-config.ts';
import type { Verdict } from '../verdict.ts';
import { bindService, type DirectoryConnection, directoryError, withDirectory } from './connection.ts';
import { refusalReason } from './explain.ts';
import { searchBase } from './read.ts';
import { type DirectorySettings, storedSettings } from './settings.ts';

/**
 * Timeouts in ms. They are short enough that a client with a 15 s timeout still gets a response when both
 * servers are down.
 */
const limits = { connect: 4000, answer: 6000 } as const;
/** Limits concurrent connections. Further logins are queued. */
const concurrency = new ConcurrencyLimit(8, 64);

/**
 * Checks a password using the realm's stored settings. On error, throws RyokanError 'failed' with the details
 * only in `cause`, because the client is not authenticated.
 */
export async function checkStoredDirectory(
  store: ConfigStore,
  config: RealmConfig,
  name: string,
  password: string,
): Promise<Verdict> {
  try {
    return await checkDirectoryPassword(storedSettings(store, config), name, password);
  } catch (cause) {
    throw new RyokanError(
      'failed',
      msg`[access.directoryFailed] realm '${config.realm}' cannot check passwords at the moment, because its directory did not respond as expected. Administrators find the reason in the log of the node`,
      { cause },
    );
  }
}

/** Throws RyokanError 'failed' if the directory cannot be queried. */
export async function checkDirectoryPassword(
  settings: DirectorySettings,
  name: string,
  password: string,
): Promise<Verdict> {
  // A bind with a name and an empty password succeeds as an anonymous bind (RFC 4513, 5.1.2), which would let
  // anyone log in.
  if (password === '' || password.includes('\0')) return refuse('no possible password');
  if (name === '' || name.includes('\0')) return refuse('no possible name');
  return concurrency.run(() =>
    withDirectory(settings, limits, (connection) =>
      settings.type === 'ad'
        ? bindAs(connection, settings, principal(settings, name), password)
        : searchAndBind(connection, settings, name, password),
    ),
  );
}

const refuse = (refusal: string): Verdict => ({ ok: false, refusal });
const ambiguous = ({ userAttr }: DirectorySettings): Verdict =>
  refuse(`several entries of the directory have this ${userAttr}`);

/** Returns the user principal name (`ann@corp.example`), which Active Directory accepts instead of a DN. */
const principal = ({ domain = '' }: DirectorySettings, name: string): string =>
  name.includes('@') ? name : `${name}@${domain}`;

async function searchAndBind(
  connection: DirectoryConnection,
  settings: DirectorySettings,
  name: string,
  password: string,
): Promise<Verdict> {
  await bindService(connection, settings);
  const { client, url } = connection;
  // Build the filter as an object so that the name cannot inject filter syntax.
  const filter = new EqualityFilter({ attribute: settings.userAttr, value: name });
  let dns: string[];
  try {
    const options = { scope: 'sub', filter, attributes: ['1.1'], sizeLimit: 2 } satisfies SearchOptions;
    const { searchEntries } = await client.search(await searchBase(connection, settings), options);
    dns = searchEntries.map((entry) => entry.dn);
  } catch (error) {
    if (error instanceof SizeLimitExceededError) return ambiguous(settings);
    throw directoryError(settings, url, error);
  }
  const [dn, second] = dns;
  if (!dn) return refuse('not in the directory, or not where base_dn points');
  if (second !== undefined) return ambiguous(settings);
  return bindAs(connection, settings, dn, password);
}

async function bindAs(
  { client, url }: DirectoryConnection,
  settings: DirectorySettings,
  dn: string,
  password: string,
): Promise<Verdict> {
  try {
    await client.bind(dn, password);
    return { ok: true };
  } catch (error) {
    if (error instanceof InvalidCredentialsError) return refuse(refusalReason(error));
    throw directoryError(settings, url, error);
  }
}
