/** Maps realm fields, options and sync actions to their translation keys. */
import type { RealmField } from '@ryokan/api/schema/realm-options.ts';
import type { PlainKey } from '../../../i18n/index.ts';

type LabelKeys<K extends string> = Readonly<Record<K, PlainKey>>;

export const realmFieldLabels: Partial<LabelKeys<RealmField>> = {
  'acr-values': 'realms.field.acr-values',
  audiences: 'realms.field.audiences',
  autocreate: 'realms.field.autocreate',
  'autocreate-limit': 'realms.field.autocreate-limit',
  base_dn: 'realms.field.base_dn',
  bind_dn: 'realms.field.bind_dn',
  capath: 'realms.field.capath',
  'case-sensitive': 'realms.field.case-sensitive',
  cert: 'realms.field.cert',
  certkey: 'realms.field.certkey',
  'client-id': 'realms.field.client-id',
  'client-key': 'realms.field.client-key',
  comment: 'access.comment',
  default: 'realms.field.default',
  domain: 'word.domain',
  filter: 'realms.field.filter',
  fingerprint: 'realms.field.fingerprint',
  group_classes: 'realms.field.group_classes',
  group_dn: 'realms.field.group_dn',
  group_filter: 'realms.field.group_filter',
  group_name_attr: 'realms.field.group_name_attr',
  'groups-autocreate': 'realms.field.groups-autocreate',
  'groups-claim': 'realms.field.groups-claim',
  'groups-overwrite': 'realms.field.groups-overwrite',
  'issuer-url': 'realms.field.issuer-url',
  mode: 'realms.field.mode',
  order: 'realms.field.order',
  password: 'realms.field.password',
  port: 'word.port',
  prompt: 'realms.field.prompt',
  'query-userinfo': 'realms.field.query-userinfo',
  scopes: 'realms.field.scopes',
  server1: 'word.server',
  server2: 'realms.field.server2',
  sslversion: 'realms.field.sslversion',
  sync_attributes: 'realms.field.sync_attributes',
  tfa: 'realms.field.tfa',
  user_attr: 'realms.field.user_attr',
  user_classes: 'realms.field.user_classes',
  'username-claim': 'realms.field.username-claim',
  verify: 'word.verifyCertificate',
};

export const realmFieldHelpKeys: Partial<LabelKeys<RealmField>> = {
  autocreate: 'realms.help.autocreate',
  base_dn: 'realms.help.base_dn',
  bind_dn: 'realms.help.bind_dn',
  'groups-claim': 'realms.help.groups-claim',
  mode: 'realms.help.mode',
  sync_attributes: 'realms.help.sync_attributes',
  'username-claim': 'realms.help.username-claim',
  verify: 'realms.help.verify',
};

/** Labels for options that are not displayed as their raw API value. */
export const realmChoiceLabels: Readonly<Partial<Record<RealmField, Partial<LabelKeys<string>>>>> = {
  mode: {
    '': 'realms.choice.mode.',
    ldap: 'realms.choice.mode.ldap',
    ldaps: 'realms.choice.mode.ldaps',
    'ldap+starttls': 'realms.choice.mode.ldap+starttls',
  },
  sslversion: {
    '': 'form.automatic',
    tlsv1_2: 'realms.choice.sslversion.tlsv1_2',
    tlsv1_3: 'realms.choice.sslversion.tlsv1_3',
  },
  tfa: {
    '': 'realms.choice.tfa.',
    'type=oath': 'realms.choice.tfa.type=oath',
  },
};

export const realmSectionLabels: LabelKeys<'users' | 'groups' | 'connection' | 'login'> = {
  connection: 'realms.part.connection',
  groups: 'access.groups',
  login: 'realms.part.login',
  users: 'word.users',
};

export const syncScopeLabels: LabelKeys<'both' | 'users' | 'groups'> = {
  both: 'realms.scope.both',
  groups: 'access.groups',
  users: 'word.users',
};

export const removeVanishedLabels: LabelKeys<'entry' | 'acl' | 'properties'> = {
  acl: 'realms.vanished.acl',
  entry: 'realms.vanished.entry',
  properties: 'realms.vanished.properties',
};

type Action = 'create' | 'update' | 'disable' | 'remove' | 'remove-acl';
export const syncChangeLabels: Readonly<Record<'user' | 'group', LabelKeys<Action>>> = {
  user: {
    create: 'realms.user.create',
    disable: 'realms.user.disable',
    remove: 'realms.user.remove',
    'remove-acl': 'realms.user.remove-acl',
    update: 'realms.user.update',
  },
  group: {
    create: 'realms.group.create',
    // A sync never disables a group.
    disable: 'realms.group.update',
    remove: 'realms.group.remove',
    'remove-acl': 'realms.group.remove-acl',
    update: 'realms.group.update',
  },
};
