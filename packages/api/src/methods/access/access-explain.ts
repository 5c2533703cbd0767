/**
 * API methods that explain permissions. They list the ACL rules that grant or deny a privilege, and the users
 * who have privileges on a path.
 */
import { defineMethod } from '../../method.ts';
import { Bit, Enum, Format, Texts, Type } from '../../schema/types.ts';

const Optional = Type.Optional;

/** Possible effects of a rule. They are explained in the documentation of the API extensions. */
const ruleEffects = ['applies', 'denies', 'cancelled', 'replaced', 'hidden', 'not-propagated'] as const;

const ruleFields = {
  path: Type.String({ description: 'Path of the rule.' }),
  type: Enum(['user', 'group', 'token']),
  ugid: Type.String({ description: 'User, group or full token ID.' }),
  roleid: Type.String(),
  propagate: Bit('1: propagates to paths below.'),
  pool: Optional(Type.String({ description: 'The pool through which the rule applies.' })),
};

const subject = () =>
  Type.String({
    pattern: '[^\\s:/]+@[A-Za-z][A-Za-z0-9.\\-_]+(?:![A-Za-z][A-Za-z0-9.\\-_]+)?',
    description: 'User ID or full token ID; defaults to the caller.',
  });
const aclPath = () => Type.String({ description: 'For example /, /vms/100, /storage/local, /nodes/pve1.' });

const Rule = Type.Object({
  ...ruleFields,
  'has-privilege': Bit('1: the role has the privilege.'),
  effect: Enum(ruleEffects, { description: 'Effect of the rule.' }),
});

export const permissionWhy = defineMethod({
  id: 'access.permissionWhy',
  verb: 'GET',
  path: '/access/permissions/why',
  description:
    'Explains why a user or API token has or lacks a privilege on a path: the permissions considered, those that apply, ' +
    'and what is missing. For other users, requires Sys.Audit on /access or the right to grant permissions on the path.',
  params: Type.Object({
    userid: Optional(subject()),
    path: aclPath(),
    privilege: Format('pve-priv', { description: 'For example VM.PowerMgmt.' }),
  }),
  returns: Type.Object({
    userid: Type.String(),
    path: Type.String(),
    privilege: Type.String(),
    granted: Bit('1: the user has the privilege.'),
    propagate: Bit('1: it propagates to paths below.'),
    reason: Type.String({ description: 'Summary in one sentence.' }),
    obstacle: Optional(Type.String({ description: 'Reason why the user or token cannot log in.' })),
    texts: Texts(),
    checks: Type.Array(
      Type.Object({
        subject: Type.String({
          description: 'Subject of the rules: for a token, the token and its user.',
        }),
        granted: Bit(),
        rules: Type.Array(Rule),
      }),
      { description: 'Each of them must grant the privilege. Empty if no rules apply, as for root@pam.' },
    ),
    needed: Type.Array(
      Type.Object({
        action: Enum(['give', 'remove'], { description: 'Grant one of the roles, or revoke these.' }),
        subject: Type.String(),
        path: Type.String(),
        roles: Type.Array(Type.String(), {
          description: 'One of these is sufficient; the first grants the fewest other privileges.',
        }),
        keep: Type.Array(Type.String(), {
          description: 'Roles to grant as well, because a rule on this path replaces those that apply now.',
        }),
      }),
      { description: 'All of these are required to grant the privilege. Empty if it is granted.' },
    ),
  }),
  permission: { user: 'all' },
  extension: true,
  cli: { command: 'pveum why', args: ['userid', 'path', 'privilege'] },
});

export const permissionWho = defineMethod({
  id: 'access.permissionWho',
  verb: 'GET',
  path: '/access/permissions/who',
  description:
    'Lists users and API tokens with privileges on a path, and the permissions that grant them. Requires Sys.Audit on /access or the right to grant permissions on the path.',
  params: Type.Object({ path: aclPath() }),
  returns: Type.Array(
    Type.Object({
      userid: Type.String({ description: 'User ID, or full ID of an API token.' }),
      type: Enum(['user', 'token']),
      enabled: Bit('0: disabled or expired.'),
      privs: Type.String({ description: 'Comma-separated.' }),
      rules: Type.Array(Type.Object(ruleFields), {
        description:
          'Rules that apply. Empty for root@pam and for tokens with all permissions of their user.',
      }),
    }),
  ),
  permission: { user: 'all' },
  extension: true,
  cli: { command: 'pveum who', args: ['path'], columns: ['userid', 'enabled', 'privs'] },
});
