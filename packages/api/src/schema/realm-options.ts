/**
 * Realm settings, as stored in `domains.cfg` and accepted by /access/domains. Names and limits match the
 * Proxmox VE API, and so do the defaults except for `mode` and `verify`. `order`, `fingerprint`, `autocreate-limit` and
 * `capath` for OpenID realms are Ryokan extensions.
 */
import { msg } from '../text.ts';
import { defineFormat, notValid } from './formats.ts';
import { PropertyString } from './property-string.ts';
import { Enum, Format, Type } from './types.ts';

const Optional = Type.Optional;

export const RealmId = () => Format('pve-realm', { maxLength: 32, description: 'The realm.' });

/** Permission required to sync a realm. A sync creates, updates and removes users and groups. */
export const realmSyncPermission = {
  and: [
    { perm: '/access/realm/{realm}', privs: ['Realm.AllocateUser'] },
    { perm: '/access/groups', privs: ['User.Modify'] },
  ],
} as const;

export const realmTypes = ['ad', 'ldap', 'openid', 'pam', 'pve'] as const;
export type RealmType = (typeof realmTypes)[number];

defineFormat('ldap-simple-attr', (text) =>
  /^[a-zA-Z0-9]+$/.test(text) ? undefined : notValid(msg`[format.ldapAttribute] LDAP attribute`),
);

const text = (maxLength: number, description: string, more: Record<string, unknown> = {}) =>
  Optional(Type.String({ maxLength, description, ...more }));
const flag = (description: string, defaultValue?: boolean) =>
  Optional(Type.Boolean({ description, ...(defaultValue === undefined ? {} : { default: defaultValue }) }));
const sha256 = '(?:[A-Fa-f0-9]{2}:){31}[A-Fa-f0-9]{2}';
const plainWords = '[^\\x00-\\x1F\\x7F <>#"]*';

/** Sync options, shared by sync requests, sync jobs and `sync-defaults-options`. */
export const syncFields = {
  scope: Optional(Enum(['users', 'groups', 'both'], { description: 'Objects to synchronize.' })),
  'enable-new': Optional(
    Type.Boolean({
      default: true,
      description: 'Enable new users, unless they are disabled in the directory.',
    }),
  ),
  'remove-vanished': Optional(
    Type.String({
      pattern: '(?:(?:acl|properties|entry);){0,2}(?:acl|properties|entry)|none',
      default: 'none',
      description:
        'What to remove if users and groups no longer exist in the directory. entry: the users and groups; acl: their ' +
        'permissions; properties: user properties that the directory does not provide.',
    }),
  ),
};

const SyncDefaults = Type.Object({
  ...syncFields,
  full: Optional(Type.Boolean({ description: 'Deprecated: use remove-vanished=entry;properties.' })),
  purge: Optional(Type.Boolean({ description: 'Deprecated: use remove-vanished=acl.' })),
});

/** Settings of all realm types. */
export const realmFields = {
  comment: text(4096, 'Shown on the login page.'),
  default: flag('Preselected on the login page.'),
  order: Optional(
    Type.Integer({
      minimum: 0,
      maximum: 9999,
      default: 100,
      description: 'Position on the login page, in ascending order.',
    }),
  ),
  tfa: Optional(
    Type.String({
      maxLength: 128,
      pattern: 'type=oath(?:,(?:step|digits)=\\d{1,3})*',
      description: 'type=oath: users of the realm need a second factor to log in.',
    }),
  ),
  server1: Optional(Format('address', { maxLength: 256, description: 'Name or address of the server.' })),
  server2: Optional(Format('address', { maxLength: 256, description: 'Fallback server.' })),
  port: Optional(Type.Integer({ minimum: 1, maximum: 65535, description: 'Port of the server.' })),
  mode: Optional(
    Enum(['ldap', 'ldaps', 'ldap+starttls'], {
      default: 'ldap+starttls',
      description:
        'Connection mode; ldaps is the default on the ports 636 and 3269. ldap: unencrypted; passwords can be intercepted.',
    }),
  ),
  secure: flag('Deprecated: use mode=ldaps.'),
  verify: flag("Check the server's certificate.", true),
  fingerprint: Optional(
    Type.String({
      pattern: `${sha256}(?:,${sha256})*`,
      maxLength: 1024,
      description:
        'Comma-separated SHA-256 fingerprints of server certificates to accept besides the trusted ones.',
    }),
  ),
  capath: Optional(
    Type.String({
      pattern: '/.*',
      default: '/etc/ssl/certs',
      description: 'File or folder of certificate authorities on the node.',
    }),
  ),
  cert: Optional(Type.String({ pattern: '/.*', description: 'File of the client certificate.' })),
  certkey: Optional(
    Type.String({ pattern: '/.*', description: 'File of the key of the client certificate.' }),
  ),
  sslversion: Optional(
    Enum(['tlsv1', 'tlsv1_1', 'tlsv1_2', 'tlsv1_3'], { description: 'Only allow this TLS version.' }),
  ),
  base_dn: text(256, 'Base DN for the user search.'),
  user_attr: text(256, 'Attribute with the user name.', { pattern: '\\S{2,}' }),
  domain: text(256, 'Domain of the Active Directory.', { pattern: '\\S+' }),
  bind_dn: text(256, 'DN used to bind to the directory. Default: anonymous bind.'),
  password: Optional(
    Type.String({ secret: true, description: 'Password of bind_dn. Stored separately and never shown.' }),
  ),
  'case-sensitive': flag('User names are case-sensitive.', true),
  filter: text(2048, 'Filter for users to synchronize.'),
  sync_attributes: Optional(
    Type.String({
      pattern: '\\w+=[^,]+(?:,\\s*\\w+=[^,]+)*',
      description: 'Mapping of user properties to LDAP attributes: email=mail,firstname=givenName.',
    }),
  ),
  user_classes: Optional(
    Format('ldap-simple-attr-list', {
      default: 'inetorgperson, posixaccount, person, user',
      description: 'Object classes of users.',
    }),
  ),
  group_dn: text(256, 'Base DN for the group search. Default: base_dn.'),
  group_name_attr: Optional(
    Format('ldap-simple-attr', {
      maxLength: 256,
      description: 'Attribute with the group name. Default: the first value of the DN.',
    }),
  ),
  group_filter: text(2048, 'Filter for groups to synchronize.'),
  group_classes: Optional(
    Format('ldap-simple-attr-list', {
      default: 'groupOfNames, group, univentionGroup, ipausergroup',
      description: 'Object classes of groups.',
    }),
  ),
  'sync-defaults-options': Optional(
    PropertyString(SyncDefaults, { description: 'Default options for synchronization.' }),
  ),
  'issuer-url': text(256, 'URL of the provider, used for discovery.'),
  'client-id': text(256, 'Client ID of Ryokan at the OpenID provider.'),
  'client-key': text(256, 'Secret of the client. Stored separately and never shown.', { secret: true }),
  scopes: Optional(
    Type.String({ default: 'email profile', description: 'Scopes to request in addition to openid.' }),
  ),
  prompt: Optional(
    Type.String({
      pattern: '\\S+',
      description: 'Whether the provider prompts the user again: none, login, consent, …',
    }),
  ),
  'acr-values': Optional(
    Type.String({
      pattern: plainWords,
      description: 'Authentication methods to request from the provider (ACR values).',
    }),
  ),
  audiences: Optional(
    Type.String({
      pattern: plainWords,
      description: 'Audiences to accept in tokens in addition to client-id.',
    }),
  ),
  autocreate: flag('Create users at their first login, without permissions.', false),
  'autocreate-limit': Optional(
    Type.Integer({
      minimum: 0,
      maximum: 100_000,
      description: 'Maximum number of users in the realm for automatic creation.',
    }),
  ),
  'groups-claim': text(256, 'Claim with the names of groups or roles.', { pattern: '[A-Za-z0-9.\\-_]+' }),
  'groups-autocreate': flag('Create missing groups.', false),
  'groups-overwrite': flag('Remove users from groups that are not in the claim.', false),
  'query-userinfo': flag('Request additional claims from the userinfo endpoint of the provider.', true),
};

/** Settings that cannot change after the realm is created, because user identities depend on them. */
export const fixedRealmFields = {
  'username-claim': Optional(
    Type.String({
      pattern: '[A-Za-z0-9._:/-]+',
      maxLength: 256,
      description: 'Claim with the user name: subject, username, upn, email or another one.',
    }),
  ),
};

export type RealmField = keyof typeof realmFields | keyof typeof fixedRealmFields;

const common = ['comment', 'default', 'order'] as const;
const directory = [
  ...common,
  ...(['tfa'] as const),
  ...(['server1', 'server2', 'port', 'mode', 'secure', 'verify', 'capath', 'cert', 'certkey'] as const),
  ...(['sslversion', 'base_dn', 'user_attr', 'bind_dn', 'password', 'case-sensitive', 'filter'] as const),
  ...(['sync_attributes', 'user_classes', 'group_dn', 'group_name_attr', 'group_filter'] as const),
  ...(['group_classes', 'sync-defaults-options', 'fingerprint'] as const),
] as const;

/** Allowed and required settings for each realm type. */
export const realmFieldsByType: Readonly<
  Record<RealmType, { readonly fields: readonly RealmField[]; readonly required: readonly RealmField[] }>
> = {
  pam: { fields: [...common, 'tfa'], required: [] },
  pve: { fields: [...common, 'tfa'], required: [] },
  ldap: { fields: directory, required: ['server1', 'base_dn', 'user_attr'] },
  ad: { fields: [...directory, 'domain'], required: ['server1', 'domain'] },
  openid: {
    fields: [
      ...common,
      ...(['issuer-url', 'client-id', 'client-key', 'scopes', 'prompt', 'acr-values', 'audiences'] as const),
      ...(['autocreate', 'autocreate-limit', 'groups-claim', 'groups-autocreate'] as const),
      ...(['groups-overwrite', 'query-userinfo', 'username-claim', 'capath'] as const),
    ],
    required: ['issuer-url', 'client-id'],
  },
};

export const isRealmType = (type: string): type is RealmType => Object.hasOwn(realmFieldsByType, type);
