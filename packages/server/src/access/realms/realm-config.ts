/**
 * `domains.cfg` defines the realms in the Proxmox VE section format (`<type>: <realm>`, followed by indented
 * `<key> <value>` lines). The pam and pve realms always exist, even without this document. Secrets are stored
 * separately: the bind_dn password in `priv/realm/<realm>.pw` and the client key in `priv/realm/<realm>.key`.
 */
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { checkFormat } from '@ryokan/api/schema/formats.ts';
import { isRealmType, type RealmField, realmFieldsByType } from '@ryokan/api/schema/realm-options.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import {
  changeSections,
  parseSections,
  type Section,
  sectionsDigest,
  sectionValue,
  withValues,
} from '../../config-store/documents/section-document.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import type { EgressPolicy } from '../../host/net/egress-policy.ts';
import { readUserConfig } from '../access-documents.ts';
import { authorizeManageRealm } from '../delegation.ts';
import { rootUser } from '../user-config.ts';
import { withRequiredTls, withVerifiedServer } from './required-tls.ts';

export const domainsCfg = catalog.realms.path();

export interface RealmConfig {
  readonly realm: string;
  /** One of pam, pve, ldap, ad or openid. */
  readonly type: string;
  /** The section's key-value lines, in file order. */
  readonly options: ReadonlyMap<string, string>;
}

const builtin: readonly RealmConfig[] = [
  { realm: 'pam', type: 'pam', options: new Map([['comment', 'Linux PAM standard authentication']]) },
  { realm: 'pve', type: 'pve', options: new Map([['comment', 'Ryokan authentication server']]) },
];
const isBuiltin = (realm: string): boolean => builtin.some((config) => config.realm === realm);

/**
 * Returns all realms sorted by `order`. Within the same order, pam and pve come first, followed by the others
 * by name.
 */
export function realms(store: Pick<ConfigStore, 'get'>): RealmConfig[] {
  return readRealms(parseSections(store.get(domainsCfg)?.text ?? ''));
}

export function findRealm(store: ConfigStore, realm: string): RealmConfig | undefined {
  return realms(store).find((config) => config.realm === realm);
}

/** Like `findRealm`, but throws RyokanError 'not-found' if the realm does not exist. */
export function requireRealm(store: ConfigStore, realm: string): RealmConfig {
  const found = findRealm(store, realm);
  if (!found) throw unknownRealm(realm);
  return found;
}

/** Returns the document's digest, which clients use to detect concurrent changes. */
export const realmsDigest = (store: ConfigStore): string => sectionsDigest(store, domainsCfg);

/** Realm settings as received in API parameters, excluding secrets. */
export type RealmValues = Readonly<Record<string, string | number | boolean | undefined>>;

/**
 * Ryokan-specific key that limits the addresses a realm may connect to. It is set when the realm's addresses
 * were entered by a user who is subject to such a limit. The limit is enforced on every later connection,
 * because DNS may resolve the name differently by then.
 */
const reachKey = 'url-reach';

export function realmReach({ options }: RealmConfig): EgressPolicy {
  const reach = options.get(reachKey);
  return reach === 'network' || reach === 'public' ? reach : 'any';
}

/** Settings that determine where the node connects. */
const addressKeys: readonly string[] = ['server1', 'server2', 'port', 'mode', 'secure', 'issuer-url'];

/**
 * Returns the section `next`. If any address setting differs from `before`, the egress policy `reach` is
 * recorded in the result.
 */
function withReach(next: Section, before: Section | undefined, reach: EgressPolicy): Section {
  const differs = (key: string) => sectionValue(next, key) !== (before && sectionValue(before, key));
  if (!addressKeys.some(differs)) return next;
  return withValues(next, { [reachKey]: reach === 'any' ? undefined : [reach] });
}

/**
 * Throws RyokanError 'exists' if the realm exists, or ParameterError if a setting is missing or invalid for
 * the type.
 */
export async function createRealm(
  store: ConfigStore,
  realm: string,
  type: string,
  values: RealmValues,
  author: string,
  reach: EgressPolicy = 'any',
): Promise<void> {
  if (isBuiltin(realm) || type === 'pam' || type === 'pve') {
    throw new RyokanError(
      'exists',
      msg`[access.builtinRealm] domain '${isBuiltin(realm) ? realm : type}' already exists: there is one realm of type pam and one of type pve`,
    );
  }
  // Users and groups of a deleted realm with the same name may still exist.
  authorizeManageRealm(readUserConfig(store), author, realm);
  const section = newSection(realm, type, values, reach);
  await changeSections(store, domainsCfg, { author }, (sections) => {
    if (sections.some((existing) => existing.id === realm)) {
      throw new RyokanError('exists', msg`[access.realmExists] domain '${realm}' already exists`);
    }
    return ensureSingleDefault([...sections, section], realm, values);
  });
}

/** Settings that affect only the display, not who can log in. */
const displayOnlyKeys: readonly string[] = ['comment', 'default', 'order'];

export interface RealmChange {
  readonly values: RealmValues;
  readonly remove: readonly string[];
  /** Egress policy that limits the addresses the author may configure. Defaults to 'any'. */
  readonly reach?: EgressPolicy;
}

/**
 * Throws RyokanError 'not-found' for an unknown realm, 'conflict' for a stale digest, or ParameterError like
 * `createRealm`.
 */
export async function changeRealm(
  store: ConfigStore,
  realm: string,
  change: RealmChange & { readonly digest?: string | undefined },
  author: string,
): Promise<void> {
  const { values, remove } = change;
  const keys = [...Object.keys(values).filter((key) => values[key] !== undefined), ...remove];
  const edit = (sections: readonly Section[]): readonly Section[] => {
    const all = withBuiltin(sections);
    if (!all.some((section) => section.id === realm)) throw unknownRealm(realm);
    if (keys.some((key) => !displayOnlyKeys.includes(key)))
      authorizeManageRealm(readUserConfig(store), author, realm);
    const changed = all.map((section) => (section.id === realm ? changedSection(section, change) : section));
    return ensureSingleDefault(changed, realm, change.values);
  };
  await changeSections(store, domainsCfg, { author, digest: change.digest }, edit);
}

/**
 * Removes a realm and its secrets. Throws RyokanError 'not-found' for an unknown realm, or 'state' for pam
 * and pve.
 */
export async function removeRealm(store: ConfigStore, realm: string, author: string): Promise<void> {
  if (isBuiltin(realm)) {
    throw new RyokanError(
      'state',
      msg`[access.realmNotRemovable] domain '${realm}' cannot be removed: it is built in`,
    );
  }
  await changeSections(store, domainsCfg, { author }, (sections) => {
    if (!sections.some((section) => section.id === realm)) throw unknownRealm(realm);
    authorizeManageRealm(readUserConfig(store), author, realm);
    return sections.filter((section) => section.id !== realm);
  });
  const secrets = secretFields.map((field) => ({ path: secretPath(realm, field), text: null }));
  await store.commit([], secrets, { author });
}

/** Records that this host has verified `server`, which ends the fallback to a weaker connection. */
export async function recordVerifiedServer(store: ConfigStore, realm: string, server: string): Promise<void> {
  await changeSections(store, domainsCfg, { author: rootUser }, (sections) =>
    sections.map((section) => (section.id === realm ? withVerifiedServer(section, server) : section)),
  );
}

export const secretFields = ['password', 'client-key'] as const;
export type SecretField = (typeof secretFields)[number];

const secretPath = (realm: string, field: SecretField): string =>
  `priv/realm/${realm}.${field === 'password' ? 'pw' : 'key'}`;

/** Returns a realm's secret. Falls back to the value in domains.cfg, where other products store it. */
export function realmSecret(store: ConfigStore, realm: string, field: SecretField): string | undefined {
  return store.get(secretPath(realm, field))?.text ?? findRealm(store, realm)?.options.get(field);
}

/** Sets a secret, or removes it if `value` is undefined. */
export async function setRealmSecret(
  store: ConfigStore,
  realm: string,
  field: SecretField,
  value: string | undefined,
  author: string,
): Promise<void> {
  authorizeManageRealm(readUserConfig(store), author, realm);
  await store.commit([], [{ path: secretPath(realm, field), text: value ?? null }], { author });
}

/** Builds a realm config without saving it, so that the settings can be tested. */
export function draftRealm(
  realm: string,
  type: string,
  values: RealmValues,
  reach: EgressPolicy = 'any',
): RealmConfig {
  return configOf(newSection(realm, type, values, reach));
}

/**
 * Returns the config that `changeRealm` would produce, without saving it, so that the settings can be tested.
 */
export function draftChange({ realm, type, options }: RealmConfig, change: RealmChange): RealmConfig {
  return configOf(changedSection({ type, id: realm, lines: [...options] }, change));
}

function newSection(realm: string, type: string, values: RealmValues, reach: EgressPolicy): Section {
  const section = withSettings({ type, id: realm, lines: [] }, values, []);
  checkShape(section);
  return withReach(withRequiredTls(section, undefined), undefined, reach);
}

function changedSection(before: Section, { values, remove, reach = 'any' }: RealmChange): Section {
  assertKnownSettings(remove);
  const section = withSettings(before, values, remove);
  checkShape(section);
  return withReach(withRequiredTls(section, before), before, reach);
}

function withSettings(section: Section, values: RealmValues, remove: readonly string[]): Section {
  const lines: Record<string, readonly string[] | undefined> = {};
  for (const key of remove) lines[key] = undefined;
  for (const [key, value] of Object.entries(values)) {
    if (value === undefined) continue;
    if (key === 'default' && value === false) lines[key] = undefined;
    else lines[key] = [typeof value === 'boolean' ? (value ? '1' : '0') : String(value)];
  }
  return withValues(section, lines);
}

/** Throws ParameterError with one message for each setting that is missing or invalid for the realm type. */
function checkShape(section: Section): void {
  const type = section.type ?? '';
  if (!isRealmType(type)) return;
  const { fields, required } = realmFieldsByType[type];
  const errors: Record<string, AnyText> = {};
  const names = new Set(section.lines.map(([key]) => key));
  // Unknown keys were written by other software and are preserved.
  const foreign = [...names].filter((key) => isKnown(key) && !fields.includes(key as RealmField));
  for (const key of foreign)
    errors[key] = msg`[access.foreignRealmSetting] realms of type ${type} do not have this setting`;
  for (const key of required) {
    if (!names.has(key))
      errors[key] =
        msg`[access.missingRealmSetting] property is missing and it is not optional: realms of type ${type} require it`;
  }
  if (Object.keys(errors).length > 0) throw new ParameterError(errors);
}

/** Throws ParameterError if a name is not a setting of any realm type. */
function assertKnownSettings(remove: readonly string[]): void {
  const unknown = remove.find((key) => !isKnown(key));
  if (unknown)
    throw new ParameterError({
      delete: msg`[access.unknownRealmSetting] '${unknown}' is not a realm setting`,
    });
}

const isKnown = (key: string): boolean =>
  Object.values(realmFieldsByType).some(({ fields }) => fields.includes(key as RealmField));

/** If `values` makes this realm the default, clears the default flag on all other realms. */
function ensureSingleDefault(
  sections: readonly Section[],
  realm: string,
  values: RealmValues,
): readonly Section[] {
  if (values.default !== true) return sections;
  return sections.map((section) =>
    section.id === realm ? section : withValues(section, { default: undefined }),
  );
}

/** Adds the pam and pve sections if the document omits them. */
function withBuiltin(sections: readonly Section[]): readonly Section[] {
  const missing = builtin.filter(({ realm }) => !sections.some(({ id }) => id === realm));
  return [
    ...missing.map(({ type, realm, options }) => ({ type, id: realm, lines: [...options] })),
    ...sections,
  ];
}

function readRealms(sections: readonly Section[]): RealmConfig[] {
  const byName = new Map<string, RealmConfig>();
  for (const section of sections) {
    if (section.type !== undefined && checkFormat('pve-realm', section.id) === undefined)
      byName.set(section.id, configOf(section));
  }
  const first = builtin.map((config) => ({
    ...config,
    options: byName.get(config.realm)?.options ?? config.options,
  }));
  const others = [...byName.values()].filter(({ realm }) => !isBuiltin(realm));
  others.sort((a, b) => (a.realm < b.realm ? -1 : 1));
  return [...first, ...others].sort((a, b) => orderOf(a) - orderOf(b));
}

const configOf = ({ type = '', id, lines }: Section): RealmConfig => ({
  realm: id,
  type,
  options: new Map(lines),
});

const orderOf = ({ options }: RealmConfig): number => Number(options.get('order') ?? 100);

const unknownRealm = (realm: string): RyokanError =>
  new RyokanError('not-found', msg`[access.noRealm] domain '${realm}' does not exist`);

/** Stores the secrets in `params` and deletes those that `remove` lists. */
export async function storeSecrets(
  store: ConfigStore,
  realm: string,
  params: { readonly [F in SecretField]?: string | undefined },
  remove: readonly string[],
  author: string,
): Promise<void> {
  for (const field of secretFields) {
    if (params[field] !== undefined) await setRealmSecret(store, realm, field, params[field], author);
    else if (remove.includes(field)) await setRealmSecret(store, realm, field, undefined, author);
  }
}
