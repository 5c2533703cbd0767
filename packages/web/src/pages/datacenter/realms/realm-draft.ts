/** Holds the state of the realm form and converts it to API parameters. */
import type { ParamsOf, ResultOf } from '@ryokan/api/method.ts';
import type {
  accessRealm,
  accessRealmCreate,
  accessRealmPreview,
} from '@ryokan/api/methods/access/access-realms.ts';
import {
  fixedRealmFields,
  type RealmField,
  realmFields,
  realmFieldsByType,
} from '@ryokan/api/schema/realm-options.ts';

export type AddableType = 'ldap' | 'ad' | 'openid';
export const addableTypes: readonly AddableType[] = ['ldap', 'ad', 'openid'];
/** Display names of the realm types. Names of products and standards are not translated. */
export const typeNames: Readonly<Record<AddableType, string>> = {
  ldap: 'LDAP',
  ad: 'Active Directory',
  openid: 'OpenID Connect',
};
export const isDirectory = (type: string): type is 'ldap' | 'ad' => type === 'ldap' || type === 'ad';

export type Values = Readonly<Partial<Record<RealmField, string | boolean>>>;

export interface RealmDraft {
  readonly realm: string;
  readonly type: string;
  readonly values: Values;
}

/** Sections of the form, in display order. All sections but the first are collapsed. */
type Group = 'main' | 'users' | 'groups' | 'connection' | 'login';
const directory: readonly (readonly [Group, readonly RealmField[]])[] = [
  [
    'main',
    [
      ...(['comment', 'default', 'server1', 'server2', 'domain', 'mode', 'verify', 'base_dn'] as const),
      ...(['user_attr', 'bind_dn', 'password'] as const),
    ],
  ],
  ['users', ['sync_attributes', 'filter', 'user_classes', 'case-sensitive']],
  ['groups', ['group_dn', 'group_filter', 'group_classes', 'group_name_attr']],
  ['connection', ['port', 'fingerprint', 'capath', 'cert', 'certkey', 'sslversion', 'order', 'tfa']],
];
const openid: typeof directory = [
  [
    'main',
    [
      ...(['comment', 'default', 'issuer-url', 'client-id', 'client-key', 'username-claim'] as const),
      ...(['autocreate', 'autocreate-limit'] as const),
    ],
  ],
  ['groups', ['groups-claim', 'groups-autocreate', 'groups-overwrite']],
  ['login', ['scopes', 'prompt', 'acr-values', 'audiences', 'query-userinfo', 'capath', 'order']],
];
const builtin: typeof directory = [['main', ['comment', 'default', 'order', 'tfa']]];

export interface FieldGroup {
  readonly name: Group;
  readonly fields: readonly RealmField[];
}

/** Returns the form sections for a realm type, limited to the fields that the type supports. */
export function fieldGroups(type: string): FieldGroup[] {
  const groups = type === 'openid' ? openid : isDirectory(type) ? directory : builtin;
  const allowed = new Set<string>(
    Object.hasOwn(realmFieldsByType, type) ? realmFieldsByType[type as 'ldap'].fields : [],
  );
  return groups.map(([name, fields]) => ({ name, fields: fields.filter((field) => allowed.has(field)) }));
}

/** Returns a new draft with values that suit most servers. The connection security is left to the server's defaults. */
export function newDraft(type: AddableType): RealmDraft {
  const directory = { 'case-sensitive': true };
  const attributes = { sync_attributes: 'email=mail,firstname=givenName,lastname=sn' };
  const values: Readonly<Record<AddableType, Values>> = {
    ldap: { ...directory, ...attributes, user_attr: 'uid' },
    ad: { ...directory, ...attributes, user_attr: 'sAMAccountName', 'case-sensitive': false },
    openid: { 'query-userinfo': true },
  };
  return { realm: '', type, values: values[type] };
}

/** Returns a draft for an existing realm. The API does not return secrets, so those fields start empty. */
export function draftOf(realm: string, shown: ResultOf<typeof accessRealm>): RealmDraft {
  const fields = fieldGroups(shown.type).flatMap((group) => group.fields);
  const given = shown as Readonly<Record<string, unknown>>;
  const values = fields.flatMap((field): [RealmField, string | boolean][] => {
    const value = given[field];
    if (isFlag(field)) return [[field, value === undefined ? defaultOf(field) : value === 1]];
    return value === undefined ? [] : [[field, String(value)]];
  });
  return { realm, type: shown.type, values: Object.fromEntries(values) as Values };
}

const schemaOf = (field: RealmField) => ({ ...realmFields, ...fixedRealmFields })[field];
export const isFlag = (field: RealmField): boolean => schemaOf(field).type === 'boolean';
export const isNumber = (field: RealmField): boolean => schemaOf(field).type === 'integer';
export const isSecret = (field: RealmField): boolean => field === 'password' || field === 'client-key';
export const isFixed = (field: RealmField): boolean => Object.hasOwn(fixedRealmFields, field);
export const isRequired = (type: string, field: RealmField): boolean =>
  Object.hasOwn(realmFieldsByType, type) && realmFieldsByType[type as 'ldap'].required.includes(field);
export const defaultOf = (field: RealmField): boolean => schemaOf(field).default === true;

/** Returns true if the realm name is valid and all required fields are filled in. */
export function isComplete({ realm, type, values }: RealmDraft): boolean {
  const required = fieldGroups(type)
    .flatMap((group) => group.fields)
    .filter((field) => isRequired(type, field));
  return /^[A-Za-z][A-Za-z0-9.\-_]+$/.test(realm) && required.every((field) => textOf(values, field) !== '');
}

const textOf = (values: Values, field: RealmField): string => String(values[field] ?? '').trim();

type Settings = Readonly<Record<string, string | number | boolean>>;

/** Returns the values of the fields that the type has. The draft may still hold input for another type. */
function settings({ type, values }: RealmDraft): Settings {
  const shown = fieldGroups(type).flatMap((group) => group.fields);
  const given = Object.keys(values).flatMap((key): [RealmField, string | number | boolean][] => {
    const field = key as RealmField;
    if (!shown.includes(field)) return [];
    if (isFlag(field)) return [[field, values[field] === true]];
    // Do not trim secrets, because a password may begin or end with spaces.
    const text = isSecret(field) ? String(values[field] ?? '') : textOf(values, field);
    if (text === '') return [];
    return [[field, isNumber(field) ? Number(text) : text]];
  });
  return Object.fromEntries(given) as Settings;
}

export const createParams = (draft: RealmDraft): ParamsOf<typeof accessRealmCreate> =>
  ({ ...settings(draft), realm: draft.realm, type: draft.type }) as ParamsOf<typeof accessRealmCreate>;

export function previewParams(draft: RealmDraft): ParamsOf<typeof accessRealmPreview> {
  return { ...settings(draft), realm: draft.realm, type: draft.type } as ParamsOf<typeof accessRealmPreview>;
}
