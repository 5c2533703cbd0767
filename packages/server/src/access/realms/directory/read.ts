/** Reads a directory's users and groups with paged searches. Never returns a partial result. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { type Entry, EqualityFilter, type Filter, FilterParser, OrFilter } from 'ldapts';
import { sanitizeNameForLog } from '../../user-name.ts';
import { allValuesOf, firstAttributeValue } from './attribute-values.ts';
import { bindService, type DirectoryConnection, directoryError, withDirectory } from './connection.ts';
import { type DirectorySettings, type SyncedProperty, syncedProperties } from './settings.ts';

export interface DirectoryUser {
  readonly dn: string;
  /** The value of user_attr. */
  readonly name: string;
  /** Values of the properties listed in sync_attributes. Properties that the entry lacks are omitted. */
  readonly properties: ReadonlyMap<SyncedProperty, string>;
}

export interface DirectoryGroup {
  readonly name: string;
  /** Members are listed by DN (`memberDns`) or by name (`memberNames`, from memberUid). */
  readonly memberDns: readonly string[];
  readonly memberNames: readonly string[];
}

export interface DirectoryContent {
  /** URL of the server that was queried. */
  readonly url: string;
  readonly users: readonly DirectoryUser[];
  readonly groups: readonly DirectoryGroup[];
  /** The known names that the directory does not have, even outside the filter of the sync. */
  readonly deletedNames: readonly string[];
  /** Describes which entries were skipped and why. */
  readonly warnings: readonly AnyText[];
}

interface ReadRequest {
  readonly groups: boolean;
  /** Names of local users to check for deletion. */
  readonly knownNames?: readonly string[];
  readonly signal?: AbortSignal;
}

/** Timeouts in ms. A page from a large directory can be slow to arrive. */
const limits = { connect: 10_000, answer: 120_000 } as const;
/** Without paging, Active Directory returns at most 1000 entries and OpenLDAP at most 500. */
const pageSize = 500;
/** Maximum number of entries per search. A larger result almost certainly means that base_dn is wrong. */
const maxEntries = 200_000;
const memberAttributes = ['member', 'uniqueMember', 'memberUid'] as const;

/**
 * Reads all users and, if requested, all groups. Users are always needed because groups list their members by
 * DN. Throws RyokanError 'failed' on error.
 */
export function readDirectory(settings: DirectorySettings, want: ReadRequest): Promise<DirectoryContent> {
  return withDirectory(settings, limits, async (connection) => {
    await bindService(connection, settings);
    try {
      return await readAll(connection, settings, want);
    } catch (error) {
      throw directoryError(settings, connection.url, error);
    }
  });
}

/**
 * Tests that connecting, binding and searching work with these settings. Throws RyokanError 'failed' if not.
 */
export function checkDirectory(settings: DirectorySettings): Promise<void> {
  return withDirectory(settings, { ...limits, answer: 15_000 }, async (connection) => {
    await bindService(connection, settings);
    try {
      const base = await searchBase(connection, settings);
      await connection.client.search(base, { scope: 'base', attributes: ['1.1'] });
    } catch (error) {
      throw directoryError(settings, connection.url, error);
    }
  });
}

/**
 * Returns base_dn or, if it is not set, the default naming context that Active Directory reports. Throws
 * RyokanError 'failed' if there is neither.
 */
export async function searchBase(
  { client }: DirectoryConnection,
  { baseDn, realm }: DirectorySettings,
): Promise<string> {
  if (baseDn !== '') return baseDn;
  const attribute = 'defaultNamingContext';
  const { searchEntries } = await client.search('', { scope: 'base', attributes: [attribute] });
  const base = searchEntries[0] && firstAttributeValue(searchEntries[0], attribute);
  if (base) return base;
  throw new RyokanError(
    'failed',
    msg`[access.baseDnMissing] realm '${realm}': set base_dn; the directory does not report its root`,
  );
}

async function readAll(
  connection: DirectoryConnection,
  settings: DirectorySettings,
  want: ReadRequest,
): Promise<DirectoryContent> {
  const base = await searchBase(connection, settings);
  const warnings: AnyText[] = [];
  const userFilter = filterOf(settings, 'filter', settings.userClasses, settings.filter);
  const userAttributes = [settings.userAttr, ...settings.attributes.values()];
  const users: DirectoryUser[] = [];
  for await (const entry of entries(connection, base, userFilter, userAttributes, want.signal)) {
    const name = firstAttributeValue(entry, settings.userAttr);
    if (name === undefined)
      warnings.push(
        msg`[access.syncNoAttribute] '${sanitizeNameForLog(entry.dn)}' was skipped because it has no ${settings.userAttr}`,
      );
    else users.push({ dn: entry.dn, name, properties: propertiesOf(entry, settings) });
  }
  const groups = want.groups ? await readGroups(connection, settings, base, want.signal) : [];
  const found = new Set(users.map(({ name }) => name));
  const missing = users.length === 0 ? [] : (want.knownNames ?? []).filter((name) => !found.has(name));
  const deletedNames = await findDeleted(connection, settings, missing, want.signal);
  return { url: connection.url, users, groups, deletedNames, warnings };
}

const namesPerSearch = 100;

/**
 * Returns the names that no login can find. The filter and the classes of a sync do not limit logins, and in Active
 * Directory base_dn does not either, so a user who is missing from a sync may still exist.
 */
async function findDeleted(
  connection: DirectoryConnection,
  settings: DirectorySettings,
  names: readonly string[],
  signal: AbortSignal | undefined,
): Promise<string[]> {
  if (names.length === 0) return [];
  const { type, userAttr, domain, baseDn } = settings;
  const isAd = type === 'ad';
  const base = await searchBase(connection, isAd ? { ...settings, baseDn: '' } : settings).catch(
    (error: unknown) => {
      if (baseDn === '' || !(error instanceof RyokanError)) throw error;
      return baseDn;
    },
  );
  const attributes = isAd ? [...new Set([userAttr, 'sAMAccountName', 'userPrincipalName'])] : [userAttr];
  const spellings = (name: string) => (isAd ? [name, `${name}@${domain}`] : [name]);
  const present = new Set<string>();
  for (let start = 0; start < names.length; start += namesPerSearch) {
    const values = names.slice(start, start + namesPerSearch).flatMap(spellings);
    const filters = attributes.flatMap((attribute) =>
      values.map((value) => new EqualityFilter({ attribute, value })),
    );
    for await (const { dn: _, ...entry } of entries(
      connection,
      base,
      new OrFilter({ filters }),
      attributes,
      signal,
    ))
      for (const value of Object.values(entry).flat()) present.add(String(value).toLowerCase());
  }
  return names.filter((name) => !spellings(name).some((value) => present.has(value.toLowerCase())));
}

async function readGroups(
  connection: DirectoryConnection,
  settings: DirectorySettings,
  base: string,
  signal: AbortSignal | undefined,
): Promise<DirectoryGroup[]> {
  const { groupNameAttr, groupClasses, groupFilter, groupDn } = settings;
  const filter = filterOf(settings, 'group_filter', groupClasses, groupFilter);
  const attributes = [...(groupNameAttr ? [groupNameAttr] : []), ...memberAttributes];
  const groups: DirectoryGroup[] = [];
  const found: Entry[] = [];
  for await (const entry of entries(connection, groupDn ?? base, filter, attributes, signal))
    found.push(entry);
  // Fetch the remaining ranges of long member lists only after the paged search has finished. Some servers
  // keep paging state for only one search at a time.
  for (const entry of found) {
    const name = (groupNameAttr && firstAttributeValue(entry, groupNameAttr)) || firstValueOfDn(entry.dn);
    const values = (attribute: (typeof memberAttributes)[number]) =>
      allValuesOf(connection, entry, attribute, signal);
    const memberDns = [...(await values('member')), ...(await values('uniqueMember'))];
    groups.push({ name, memberDns, memberNames: await values('memberUid') });
  }
  return groups;
}

async function* entries(
  { client, url }: DirectoryConnection,
  base: string,
  filter: Filter,
  attributes: string[],
  signal: AbortSignal | undefined,
): AsyncGenerator<Entry> {
  let count = 0;
  const options = { scope: 'sub', filter, attributes, paged: { pageSize } } as const;
  for await (const page of client.searchPaginated(base, options)) {
    signal?.throwIfAborted();
    count += page.searchEntries.length;
    if (count > maxEntries) {
      throw new RyokanError(
        'failed',
        msg`[access.directoryTooLarge] ${url} has more than ${maxEntries} entries below '${base}'; use a more specific base_dn or filter`,
      );
    }
    yield* page.searchEntries;
  }
}

/**
 * Builds a filter that matches any of the object classes and also the realm's filter. Throws RyokanError
 * 'failed' if the filter is invalid.
 */
function filterOf(
  { realm }: DirectorySettings,
  setting: string,
  classes: readonly string[],
  realmFilter: string | undefined,
): Filter {
  const anyClass = `(|${classes.map((objectClass) => `(objectClass=${objectClass})`).join('')})`;
  const text = realmFilter?.trim() ?? '';
  const bracketed = text === '' || text.startsWith('(') ? text : `(${text})`;
  try {
    return FilterParser.parseString(bracketed === '' ? anyClass : `(&${anyClass}${bracketed})`);
  } catch (cause) {
    throw new RyokanError(
      'failed',
      msg`[access.invalidFilter] realm '${realm}': ${setting} is not a valid LDAP filter: ${textOf(cause)}`,
      {
        cause,
      },
    );
  }
}

function propertiesOf(entry: Entry, settings: DirectorySettings): ReadonlyMap<SyncedProperty, string> {
  const found = new Map<SyncedProperty, string>();
  for (const property of syncedProperties) {
    const attribute = settings.attributes.get(property);
    const value = attribute && firstAttributeValue(entry, attribute);
    if (value) found.set(property, value);
  }
  return found;
}

/**
 * Returns the first value of a DN, unescaped per RFC 4514. For example, `cn=staff,ou=groups,dc=corp` yields
 * `staff`.
 */
export function firstValueOfDn(dn: string): string {
  const value = /^[^=]+=((?:\\.|[^,+\\])*)/.exec(dn)?.[1] ?? '';
  // Consecutive hex pairs are the bytes of UTF-8 characters.
  return value.replace(
    /(?:\\[0-9a-fA-F]{2})+|\\(.)/g,
    (pairs, character: string | undefined) =>
      character ?? Buffer.from(pairs.replaceAll('\\', ''), 'hex').toString(),
  );
}
