/** API methods for users and their API tokens. */
import { defineMethod, type Permission } from '../../method.ts';
import { Bit, Format, Null, Type } from '../../schema/types.ts';

const Optional = Type.Optional;

const userId = () => Format('pve-userid', { maxLength: 64, description: 'Full user ID, name@realm.' });
const tokenId = () =>
  Type.String({
    pattern: '[A-Za-z][A-Za-z0-9.\\-_]+',
    description: 'Name of the token, without the user.',
  });
const expire = () =>
  Type.Integer({ minimum: 0, description: 'Expiration date in seconds since the epoch. 0: never.' });
const groupList = () => Format('pve-groupid-list', { description: 'Groups.' });

/** User properties accepted by both create and update. */
const settings = {
  enable: Optional(
    Type.Boolean({ default: true, description: 'Off: neither the user nor their API tokens can log in.' }),
  ),
  expire: Optional(expire()),
  firstname: Optional(Type.String({ maxLength: 1024 })),
  lastname: Optional(Type.String({ maxLength: 1024 })),
  email: Optional(Format('email-opt', { maxLength: 254 })),
  comment: Optional(Type.String({ maxLength: 2048 })),
  keys: Optional(
    Type.String({
      secret: true,
      pattern: '[0-9a-zA-Z!=]{0,4096}',
      description: 'Keys for two-factor authentication with hardware.',
    }),
  ),
  groups: Optional(groupList()),
};

/** User properties as returned in results. */
const UserInfo = {
  enable: Optional(Bit()),
  expire: Optional(Type.Integer()),
  firstname: Optional(Type.String()),
  lastname: Optional(Type.String()),
  email: Optional(Type.String()),
  comment: Optional(Type.String()),
  keys: Optional(Type.String()),
};

const TokenInfo = {
  expire: Optional(Type.Integer({ description: 'Seconds since the epoch. 0: never.' })),
  privsep: Optional(Bit('1: own permissions, limited to those of the user. 0: all permissions of the user.')),
  comment: Optional(Type.String()),
};

const manages = (groups?: 'create' | 'update'): Permission => ({
  userGroup: 'userid',
  privs: ['User.Modify'],
  ...(groups ? { groups } : {}),
});
const allocates: Permission = { realmOf: 'userid', privs: ['Realm.AllocateUser'] };
const selfOrManages: Permission = { or: [{ self: 'userid' }, manages()] };

export const userList = defineMethod({
  id: 'access.userList',
  verb: 'GET',
  path: '/access/users',
  description:
    'Lists users. Without User.Modify or Sys.Audit on all groups, only the caller and members of groups that the caller manages.',
  params: Type.Object({
    enabled: Optional(Type.Boolean({ description: 'Only enabled, or only disabled users.' })),
    full: Optional(Type.Boolean({ default: false, description: 'Include groups and API tokens.' })),
  }),
  returns: Type.Array(
    Type.Object({
      userid: Type.String(),
      ...UserInfo,
      'realm-type': Optional(Type.String()),
      groups: Optional(Type.String({ description: 'Comma-separated.' })),
      tokens: Optional(Type.Array(Type.Object({ tokenid: Type.String(), ...TokenInfo }))),
    }),
  ),
  permission: { user: 'all' },
  cli: {
    command: 'pveum user list',
    columns: [
      'userid',
      'comment',
      'email',
      'enable',
      'expire',
      'firstname',
      'lastname',
      'groups',
      'realm-type',
    ],
  },
});

export const userCreate = defineMethod({
  id: 'access.userCreate',
  verb: 'POST',
  dryRun: 'documents',
  path: '/access/users',
  description: 'Creates a user. To log in, a user of the realm pam also needs an account on the host.',
  params: Type.Object({
    userid: userId(),
    ...settings,
    password: Optional(
      Type.String({ secret: true, minLength: 8, maxLength: 64, description: 'Initial password.' }),
    ),
  }),
  returns: Null(),
  permission: { and: [allocates, manages('create')] },
  cli: { command: 'pveum user add', args: ['userid'], aliases: ['pveum useradd'] },
  needsRecentLogin: ['password'],
});

export const userRead = defineMethod({
  id: 'access.userRead',
  verb: 'GET',
  path: '/access/users/{userid}',
  description: 'Returns a user with groups and API tokens.',
  params: Type.Object({ userid: userId() }),
  returns: Type.Object({
    ...UserInfo,
    groups: Optional(Type.Array(Type.String())),
    tokens: Optional(Type.Record(Type.String(), Type.Object(TokenInfo))),
  }),
  permission: { userGroup: 'userid', privs: ['User.Modify', 'Sys.Audit'] },
});

export const userUpdate = defineMethod({
  id: 'access.userUpdate',
  verb: 'PUT',
  dryRun: 'documents',
  path: '/access/users/{userid}',
  description: 'Changes a user. Omitted settings remain unchanged.',
  params: Type.Object({
    userid: userId(),
    ...settings,
    append: Optional(
      Type.Boolean({
        requires: 'groups',
        description: 'Add to the existing groups instead of replacing them.',
      }),
    ),
  }),
  returns: Null(),
  permission: manages('update'),
  cli: { command: 'pveum user modify', args: ['userid'], aliases: ['pveum usermod'] },
});

export const userDelete = defineMethod({
  id: 'access.userDelete',
  verb: 'DELETE',
  dryRun: 'documents',
  path: '/access/users/{userid}',
  description: 'Deletes a user, including API tokens, permissions and, in the realm pve, the password.',
  params: Type.Object({ userid: userId() }),
  returns: Null(),
  permission: { and: [allocates, manages()] },
  cli: { command: 'pveum user delete', args: ['userid'], aliases: ['pveum userdel'] },
});

export const tokenList = defineMethod({
  id: 'access.tokenList',
  verb: 'GET',
  path: '/access/users/{userid}/token',
  description: 'Lists the API tokens of a user, without their secrets.',
  params: Type.Object({ userid: userId() }),
  returns: Type.Array(Type.Object({ tokenid: Type.String(), ...TokenInfo })),
  permission: selfOrManages,
  cli: {
    command: 'pveum user token list',
    args: ['userid'],
    columns: ['tokenid', 'comment', 'expire', 'privsep'],
  },
});

export const tokenRead = defineMethod({
  id: 'access.tokenRead',
  verb: 'GET',
  path: '/access/users/{userid}/token/{tokenid}',
  description: 'Returns an API token, without its secret.',
  params: Type.Object({ userid: userId(), tokenid: tokenId() }),
  returns: Type.Object(TokenInfo),
  permission: selfOrManages,
});

const tokenSettings = {
  comment: Optional(Type.String()),
  expire: Optional(expire()),
  privsep: Optional(
    Type.Boolean({
      default: true,
      description:
        'On: the token has its own permissions, limited to those of the user. Off: it has all permissions of the user.',
    }),
  ),
};

export const tokenCreate = defineMethod({
  id: 'access.tokenCreate',
  verb: 'POST',
  dryRun: 'documents',
  path: '/access/users/{userid}/token/{tokenid}',
  description: 'Creates an API token. The secret is only returned in this response.',
  params: Type.Object({ userid: userId(), tokenid: tokenId(), ...tokenSettings }),
  returns: Type.Object({
    'full-tokenid': Type.String({ description: 'user@realm!token' }),
    info: Type.Object(TokenInfo),
    value: Type.String({ description: 'The secret.' }),
  }),
  permission: selfOrManages,
  cli: { command: 'pveum user token add', args: ['userid', 'tokenid'] },
  needsRecentLogin: true,
});

export const tokenUpdate = defineMethod({
  id: 'access.tokenUpdate',
  verb: 'PUT',
  dryRun: 'documents',
  path: '/access/users/{userid}/token/{tokenid}',
  description: 'Changes an API token, or regenerates its secret.',
  params: Type.Object({
    userid: userId(),
    tokenid: tokenId(),
    ...tokenSettings,
    regenerate: Optional(
      Type.Boolean({
        default: false,
        description: 'Generate a new secret; the old one becomes invalid immediately.',
      }),
    ),
    delete: Optional(
      Format('pve-configid-list', { description: 'Settings to reset: comment, expire, privsep.' }),
    ),
  }),
  returns: Type.Object({
    ...TokenInfo,
    'full-tokenid': Optional(Type.String()),
    value: Optional(Type.String({ description: 'The new secret.' })),
  }),
  permission: selfOrManages,
  cli: { command: 'pveum user token modify', args: ['userid', 'tokenid'] },
  needsRecentLogin: ['regenerate', 'expire', 'privsep', 'delete'],
});

export const tokenDelete = defineMethod({
  id: 'access.tokenDelete',
  verb: 'DELETE',
  dryRun: 'documents',
  path: '/access/users/{userid}/token/{tokenid}',
  description: 'Deletes an API token and its permissions.',
  params: Type.Object({ userid: userId(), tokenid: tokenId() }),
  returns: Null(),
  permission: selfOrManages,
  cli: {
    command: 'pveum user token remove',
    args: ['userid', 'tokenid'],
    aliases: ['pveum user token delete'],
  },
});
