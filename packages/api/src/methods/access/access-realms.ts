/** API methods for realms, which define where users are authenticated and what is synced from directories. */
import { defineMethod } from '../../method.ts';
import {
  fixedRealmFields,
  RealmId,
  realmFields,
  realmSyncPermission,
  realmTypes,
  syncFields,
} from '../../schema/realm-options.ts';
import { Bit, Digest, Enum, Format, Null, Texts, Type } from '../../schema/types.ts';

const Optional = Type.Optional;

const allocatesRealms = { perm: '/access/realm', privs: ['Realm.Allocate'] } as const;
const checkConnection = {
  'check-connection': Optional(
    Type.Boolean({
      default: false,
      description: 'Reject the settings if the server cannot be reached with them.',
    }),
  ),
};
export const accessRealms = defineMethod({
  id: 'access.realms',
  verb: 'GET',
  path: '/access/domains',
  description: 'Lists realms in the order of the login page. Requires no login.',
  params: Type.Object({}),
  returns: Type.Array(
    Type.Object({
      realm: Type.String(),
      type: Type.String(),
      comment: Optional(Type.String()),
      default: Optional(Bit('Preselected on the login page.')),
      tfa: Optional(Type.String()),
    }),
  ),
  permission: { user: 'world' },
  cli: { command: 'pveum realm list', columns: ['realm', 'type', 'comment'] },
});

export const accessRealmCreate = defineMethod({
  id: 'access.realmCreate',
  verb: 'POST',
  dryRun: 'documents',
  path: '/access/domains',
  description: 'Creates a realm: a directory (ldap, ad) or an OpenID Connect provider (openid).',
  params: Type.Object({
    realm: RealmId(),
    type: Enum(realmTypes, { description: 'Realm type.' }),
    ...realmFields,
    ...fixedRealmFields,
    ...checkConnection,
  }),
  returns: Null(),
  permission: allocatesRealms,
  cli: { command: 'pveum realm add', args: ['realm'] },
  needsRecentLogin: true,
});

export const accessRealm = defineMethod({
  id: 'access.realm',
  verb: 'GET',
  path: '/access/domains/{realm}',
  description: 'Returns the settings of a realm, without its secrets.',
  params: Type.Object({ realm: RealmId() }),
  returns: Type.Object(
    {
      type: Type.String(),
      digest: Type.String(),
      comment: Optional(Type.String()),
      default: Optional(Bit()),
    },
    { additionalProperties: true },
  ),
  permission: { perm: '/access/realm', privs: ['Realm.Allocate', 'Sys.Audit'], any: true },
});

export const accessRealmUpdate = defineMethod({
  id: 'access.realmUpdate',
  verb: 'PUT',
  dryRun: 'documents',
  path: '/access/domains/{realm}',
  description: 'Changes a realm. Omitted settings remain unchanged.',
  params: Type.Object({
    realm: RealmId(),
    ...realmFields,
    ...checkConnection,
    delete: Optional(
      Format('pve-configid-list', {
        maxLength: 4096,
        description: 'Comma-separated settings to remove.',
      }),
    ),
    digest: Optional(Digest()),
  }),
  returns: Null(),
  permission: allocatesRealms,
  cli: { command: 'pveum realm modify', args: ['realm'] },
  needsRecentLogin: true,
});

export const accessRealmDelete = defineMethod({
  id: 'access.realmDelete',
  verb: 'DELETE',
  dryRun: 'documents',
  path: '/access/domains/{realm}',
  description: 'Deletes a realm and its secrets. Its users remain, but can no longer log in.',
  params: Type.Object({ realm: RealmId() }),
  returns: Null(),
  permission: allocatesRealms,
  cli: { command: 'pveum realm delete', args: ['realm'] },
});

export const accessRealmSync = defineMethod({
  id: 'access.realmSync',
  verb: 'POST',
  path: '/access/domains/{realm}/sync',
  description:
    'Synchronizes users and groups from a directory, as user@realm and group-realm. All changes are applied at once; if ' +
    'the directory cannot be read completely or has no users, nothing changes. Users who were deleted there are disabled.',
  params: Type.Object({
    realm: RealmId(),
    ...syncFields,
    full: Optional(Type.Boolean({ description: 'Deprecated: use remove-vanished=entry;properties.' })),
    purge: Optional(Type.Boolean({ description: 'Deprecated: use remove-vanished=acl.' })),
    'dry-run': Optional(Type.Boolean({ default: false, description: 'Only report what would change.' })),
  }),
  returns: Type.String({ description: "The task's UPID." }),
  permission: realmSyncPermission,
  task: { type: 'auth-realm-sync', id: 'realm' },
  cli: { command: 'pveum realm sync', args: ['realm'] },
});

export const accessRealmPreview = defineMethod({
  id: 'access.realmPreview',
  verb: 'POST',
  path: '/access/domains/{realm}/preview',
  description:
    'Previews the changes of a sync. With `type`, the settings of this call are used, even if the realm does not exist; ' +
    'otherwise those of the realm.',
  params: Type.Object({
    realm: RealmId(),
    type: Optional(Enum(['ad', 'ldap'], { description: 'Use the settings of this call.' })),
    ...realmFields,
    ...syncFields,
  }),
  returns: Type.Object({
    server: Type.String({ description: 'The server that responded.' }),
    users: Type.Integer({ description: 'Users found in the directory.' }),
    groups: Type.Integer({ description: 'Groups found in the directory.' }),
    changes: Type.Array(
      Type.Object({
        kind: Enum(['user', 'group']),
        action: Enum(['create', 'update', 'disable', 'remove', 'remove-acl']),
        id: Type.String(),
        detail: Optional(Type.String({ description: 'Changed properties or members.' })),
      }),
      { description: 'The first 1000 changes.' },
    ),
    total: Type.Integer({ description: 'Number of changes.' }),
    warnings: Type.Array(Type.String()),
    texts: Texts(),
  }),
  permission: { or: [allocatesRealms, realmSyncPermission] },
  extension: true,
});
