/**
 * API methods for login and effective permissions. Realms, users, groups, roles and ACL rules are in the
 * neighboring files.
 */
import { defineMethod } from '../../method.ts';
import { RealmId } from '../../schema/realm-options.ts';
import { Bit, Format, Null, Subdirs, Type } from '../../schema/types.ts';

export * from './access-realms.ts';
export * from './access-rules.ts';
export * from './access-sessions.ts';
export * from './access-tfa.ts';
export * from './access-users.ts';

// Exported last, so that the API reference lists the explain methods after the permission methods.

export * from './access-explain.ts';

const Optional = Type.Optional;

const Capabilities = Type.Record(Type.String(), Type.Record(Type.String(), Bit()), {
  description: 'Privileges that the user has on any path, by area of the user interface.',
});

export const accessIndex = defineMethod({
  id: 'access.index',
  verb: 'GET',
  path: '/access',
  description: 'Lists the paths below /access.',
  params: Type.Object({}),
  returns: Subdirs(),
  permission: { user: 'all' },
});

export const accessTicketPage = defineMethod({
  id: 'access.ticketPage',
  verb: 'GET',
  path: '/access/ticket',
  description: 'Does nothing; for clients that expect a login page here.',
  params: Type.Object({}),
  returns: Null(),
  permission: { user: 'world' },
});

export const accessLogin = defineMethod({
  id: 'access.login',
  verb: 'POST',
  path: '/access/ticket',
  description:
    'Logs in. Send the ticket as the cookie PVEAuthCookie and, with calls that change something, the CSRF prevention ' +
    'token as a header of the same name; both are valid for two hours. To renew a valid ticket, pass it as the ' +
    'password. With path and privs, the privileges are only checked and no ticket is returned.',
  params: Type.Object({
    username: Type.String({ maxLength: 64, description: 'User name, with or without @realm.' }),
    password: Type.String({
      secret: true,
      description:
        'The password, or a valid ticket of the same user; with tfa-challenge the second factor: totp:123456, recovery:<key> or webauthn:<JSON>.',
    }),
    realm: Optional(RealmId()),
    otp: Optional(
      Type.String({ secret: true, description: 'A TOTP code given together with the password.' }),
    ),
    'tfa-challenge': Optional(
      Type.String({ secret: true, description: 'The ticket that requested a second factor.' }),
    ),
    'new-format': Optional(
      Type.Boolean({ default: true, description: 'Ignored; accepted for older clients.' }),
    ),
    path: Optional(
      Type.String({ maxLength: 64, requires: 'privs', description: 'Check the privileges on this path.' }),
    ),
    privs: Optional(
      Format('pve-priv-list', {
        maxLength: 64,
        requires: 'path',
        description: 'Privileges to check; all are required.',
      }),
    ),
  }),
  returns: Type.Object({
    username: Type.String(),
    ticket: Optional(Type.String()),
    CSRFPreventionToken: Optional(Type.String()),
    NeedTFA: Optional(
      Bit(
        '1: a second factor is required. Pass the ticket, `PVE:!tfa!<question as JSON, percent-encoded>:…`, as tfa-challenge.',
      ),
    ),
    clustername: Optional(Type.String()),
    cap: Optional(Capabilities),
  }),
  permission: { user: 'world' },
  session: true,
  allowToken: false,
});

export const accessCheckConsoleTicket = defineMethod({
  id: 'access.checkConsoleTicket',
  verb: 'POST',
  path: '/access/vncticket',
  description: 'Verifies a console ticket and the privileges of its user. The ticket remains valid.',
  params: Type.Object({
    authid: Type.String({ maxLength: 64, description: 'The user, or full id of the API token.' }),
    vncticket: Type.String({ secret: true, description: 'The console ticket.' }),
    path: Type.String({ maxLength: 64, description: 'The ACL path that the ticket is for.' }),
    privs: Format('pve-priv-list', { maxLength: 64, description: 'Privileges to check; all are required.' }),
    port: Optional(Type.Integer({ description: 'The port that the ticket is for.' })),
  }),
  returns: Null(),
  permission: { user: 'world' },
});

export const accessPassword = defineMethod({
  id: 'access.password',
  verb: 'PUT',
  dryRun: 'documents',
  path: '/access/password',
  description:
    'Changes a password. All users except root@pam confirm the change with their own current password.',
  params: Type.Object({
    userid: Format('pve-userid', { maxLength: 64, description: 'Full user ID, name@realm.' }),
    password: Type.String({ secret: true, minLength: 8, maxLength: 64, description: 'The new password.' }),
    'confirmation-password': Optional(
      Type.String({
        secret: true,
        minLength: 5,
        maxLength: 64,
        description: 'The current password of the caller.',
      }),
    ),
  }),
  returns: Null(),
  permission: {
    or: [
      { self: 'userid' },
      {
        and: [
          { realmOf: 'userid', privs: ['Realm.AllocateUser'] },
          { userGroup: 'userid', privs: ['User.Modify'] },
        ],
      },
    ],
  },
  allowToken: false,
  cli: { command: 'pveum passwd', args: ['userid'] },
  needsRecentLogin: true,
});

export const accessPermissions = defineMethod({
  id: 'access.permissions',
  verb: 'GET',
  path: '/access/permissions',
  description:
    'Returns the effective privileges of a user or API token, by path. 1: the privilege propagates.',
  params: Type.Object({
    userid: Optional(
      Type.String({
        pattern: '[^\\s:/]+@[A-Za-z][A-Za-z0-9.\\-_]+(?:![A-Za-z][A-Za-z0-9.\\-_]+)?',
        description: 'User ID or full token ID; defaults to the caller.',
      }),
    ),
    path: Optional(Type.String({ description: 'Only this path.' })),
    denied: Optional(
      Type.Boolean({
        description:
          'Add an empty entry PATH/? where an object below PATH is excluded from a wider permission (extension).',
      }),
    ),
  }),
  returns: Type.Record(Type.String(), Type.Record(Type.String(), Bit())),
  permission: { user: 'all' },
  cli: { command: 'pveum user permissions', args: ['userid'] },
});
