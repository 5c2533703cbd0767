/** API methods for groups, roles and the access control list. */
import { defineMethod } from '../../method.ts';
import { Bit, Enum, Format, Null, Type } from '../../schema/types.ts';

const Optional = Type.Optional;

const groupId = () => Format('pve-groupid', { description: 'The group.' });
const roleId = () => Format('pve-roleid', { description: 'The role.' });
const comment = () => Type.String({ description: 'Comment.' });
const privs = () => Format('pve-priv-list', { description: 'Comma-separated privileges.' });
const allocatesGroups = { perm: '/access/groups', privs: ['Group.Allocate'] } as const;
const changesRoles = { perm: '/access', privs: ['Sys.Modify'] } as const;

export const groupList = defineMethod({
  id: 'access.groupList',
  verb: 'GET',
  path: '/access/groups',
  description: 'Lists groups that the caller can view or change.',
  params: Type.Object({}),
  returns: Type.Array(
    Type.Object({
      groupid: Type.String(),
      comment: Optional(Type.String()),
      users: Optional(Type.String({ description: 'Comma-separated members.' })),
    }),
  ),
  permission: { user: 'all' },
  cli: { command: 'pveum group list', columns: ['groupid', 'comment', 'users'] },
});

export const groupCreate = defineMethod({
  id: 'access.groupCreate',
  verb: 'POST',
  dryRun: 'documents',
  path: '/access/groups',
  description: 'Creates a group.',
  params: Type.Object({ groupid: groupId(), comment: Optional(comment()) }),
  returns: Null(),
  permission: allocatesGroups,
  cli: { command: 'pveum group add', args: ['groupid'], aliases: ['pveum groupadd'] },
});

export const groupRead = defineMethod({
  id: 'access.groupRead',
  verb: 'GET',
  path: '/access/groups/{groupid}',
  description: 'Returns a group with its members.',
  params: Type.Object({ groupid: groupId() }),
  returns: Type.Object({ comment: Optional(Type.String()), members: Type.Array(Type.String()) }),
  permission: { perm: '/access/groups', privs: ['Sys.Audit', 'Group.Allocate'], any: true },
});

export const groupUpdate = defineMethod({
  id: 'access.groupUpdate',
  verb: 'PUT',
  dryRun: 'documents',
  path: '/access/groups/{groupid}',
  description: 'Changes a group. To change its members, edit the users.',
  params: Type.Object({ groupid: groupId(), comment: Optional(comment()) }),
  returns: Null(),
  permission: allocatesGroups,
  cli: { command: 'pveum group modify', args: ['groupid'], aliases: ['pveum groupmod'] },
});

export const groupDelete = defineMethod({
  id: 'access.groupDelete',
  verb: 'DELETE',
  dryRun: 'documents',
  path: '/access/groups/{groupid}',
  description: 'Deletes a group and its permissions. Its members remain.',
  params: Type.Object({ groupid: groupId() }),
  returns: Null(),
  permission: allocatesGroups,
  cli: { command: 'pveum group delete', args: ['groupid'], aliases: ['pveum groupdel'] },
});

export const roleList = defineMethod({
  id: 'access.roleList',
  verb: 'GET',
  path: '/access/roles',
  description: 'Lists built-in and custom roles.',
  params: Type.Object({}),
  returns: Type.Array(
    Type.Object({
      roleid: Type.String(),
      privs: Optional(Type.String({ description: 'Comma-separated.' })),
      special: Optional(Bit('1: built-in role, cannot be changed.')),
    }),
  ),
  permission: { user: 'all' },
  cli: { command: 'pveum role list', columns: ['roleid', 'privs', 'special'] },
});

export const roleCreate = defineMethod({
  id: 'access.roleCreate',
  verb: 'POST',
  dryRun: 'documents',
  path: '/access/roles',
  description: 'Creates a role.',
  params: Type.Object({ roleid: roleId(), privs: Optional(privs()) }),
  returns: Null(),
  permission: changesRoles,
  cli: { command: 'pveum role add', args: ['roleid'], aliases: ['pveum roleadd'] },
});

export const roleRead = defineMethod({
  id: 'access.roleRead',
  verb: 'GET',
  path: '/access/roles/{roleid}',
  description: 'Returns the privileges of a role.',
  params: Type.Object({ roleid: roleId() }),
  returns: Type.Record(Type.String(), Bit()),
  permission: { user: 'all' },
});

export const roleUpdate = defineMethod({
  id: 'access.roleUpdate',
  verb: 'PUT',
  dryRun: 'documents',
  path: '/access/roles/{roleid}',
  description: 'Changes the privileges of a custom role.',
  params: Type.Object({
    roleid: roleId(),
    privs: Optional(privs()),
    append: Optional(
      Type.Boolean({
        requires: 'privs',
        description: 'Add to the existing privileges instead of replacing them.',
      }),
    ),
  }),
  returns: Null(),
  permission: changesRoles,
  cli: { command: 'pveum role modify', args: ['roleid'], aliases: ['pveum rolemod'] },
});

export const roleDelete = defineMethod({
  id: 'access.roleDelete',
  verb: 'DELETE',
  dryRun: 'documents',
  path: '/access/roles/{roleid}',
  description: 'Deletes a custom role and the permissions that assign it.',
  params: Type.Object({ roleid: roleId() }),
  returns: Null(),
  permission: changesRoles,
  cli: { command: 'pveum role delete', args: ['roleid'], aliases: ['pveum roledel'] },
});

export const aclList = defineMethod({
  id: 'access.aclList',
  verb: 'GET',
  path: '/access/acl',
  description:
    'Lists permissions. Without Sys.Audit on /access, only those on paths where the caller can grant permissions.',
  params: Type.Object({}),
  returns: Type.Array(
    Type.Object({
      path: Type.String(),
      type: Enum(['user', 'group', 'token']),
      ugid: Type.String({ description: 'User, group or full token ID.' }),
      roleid: Type.String(),
      propagate: Bit('1: propagates to paths below.'),
    }),
  ),
  permission: { user: 'all' },
  cli: { command: 'pveum acl list', columns: ['path', 'propagate', 'roleid', 'type', 'ugid'] },
});

export const aclUpdate = defineMethod({
  id: 'access.aclUpdate',
  verb: 'PUT',
  dryRun: 'documents',
  path: '/access/acl',
  description: 'Grants or revokes roles on a path for users, groups and API tokens.',
  params: Type.Object({
    path: Type.String({ description: 'For example /, /vms/100, /storage/local, /nodes/pve1.' }),
    roles: Format('pve-roleid-list', { description: 'Roles.' }),
    users: Optional(Format('pve-userid-list', { description: 'Users.' })),
    groups: Optional(Format('pve-groupid-list', { description: 'Groups.' })),
    tokens: Optional(Format('pve-tokenid-list', { description: 'Full IDs of API tokens.' })),
    propagate: Optional(Type.Boolean({ default: true, description: 'Propagate to paths below.' })),
    delete: Optional(Type.Boolean({ description: 'Revoke the roles instead of granting them.' })),
  }),
  returns: Null(),
  permission: { modifyPath: '{path}' },
  cli: { command: 'pveum acl modify', args: ['path'], aliases: ['pveum aclmod'] },
});
