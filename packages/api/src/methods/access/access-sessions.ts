/**
 * API methods for the caller's active sessions and those of the users that the caller manages. Not part of
 * the public API.
 */
import { defineMethod } from '../../method.ts';
import { Bit, Enum, Format, Null, Type } from '../../schema/types.ts';

const Optional = Type.Optional;

export const sessionList = defineMethod({
  id: 'access.sessionList',
  verb: 'GET',
  path: '/access/sessions',
  description:
    'Lists the sessions of the caller and of users that the caller manages on this node; with Sys.Audit on /access, all ' +
    'sessions. API tokens have no sessions.',
  params: Type.Object({}),
  returns: Type.Array(
    Type.Object({
      id: Type.String(),
      userid: Type.String(),
      remote: Type.String({ description: 'IP address of the client.' }),
      agent: Type.String({ description: 'User agent of the client.' }),
      created: Type.Integer({ description: 'Time of the login, in seconds since the epoch.' }),
      renewed: Type.Integer({
        description: 'When the current ticket was issued; it is valid for two hours.',
      }),
      seen: Type.Integer({ description: 'Time of the last call.' }),
      tfa: Optional(
        Enum(['totp', 'webauthn', 'recovery'], { description: 'The second factor that was used.' }),
      ),
      tokens: Optional(
        Type.Array(Type.String(), { description: 'The API tokens that the session has created.' }),
      ),
      current: Optional(Bit('1: the session of this call.')),
    }),
  ),
  permission: { user: 'all' },
  extension: true,
  cli: {
    command: 'pveum session list',
    columns: ['id', 'userid', 'remote', 'tfa', 'created', 'seen', 'agent'],
  },
});

export const sessionRenew = defineMethod({
  id: 'access.sessionRenew',
  verb: 'PUT',
  path: '/access/sessions/{id}',
  description:
    "Renews the caller's session for two hours, for pages in a browser: the new ticket is only in the cookie PVEAuthCookie, " +
    'which scripts cannot read. Other clients renew a session by logging in with the ticket as the password.',
  params: Type.Object({
    id: Type.String({
      pattern: 'current',
      description: "'current': only the caller's own session can be renewed.",
    }),
  }),
  returns: Type.Object({
    username: Type.String(),
    CSRFPreventionToken: Type.String(),
    cap: Type.Record(Type.String(), Type.Record(Type.String(), Bit())),
  }),
  permission: { user: 'all' },
  session: true,
  allowToken: false,
  extension: true,
});

const tokens = Optional(
  Type.Boolean({
    default: false,
    description:
      'Also remove the API tokens that were created or regenerated in these sessions, or by their tokens.',
  }),
);

export const sessionEnd = defineMethod({
  id: 'access.sessionEnd',
  verb: 'DELETE',
  dryRun: 'documents',
  path: '/access/sessions/{id}',
  description:
    "Ends a session and invalidates its tickets. 'current' is the caller's own session: this logs out.",
  params: Type.Object({
    id: Type.String({ pattern: 'current|[0-9a-f]{24}', description: "Session ID, or 'current'." }),
    tokens,
  }),
  returns: Null(),
  permission: { user: 'all' },
  session: true,
  extension: true,
  cli: { command: 'pveum session end', args: ['id'] },
});

export const sessionEndAll = defineMethod({
  id: 'access.sessionEndAll',
  verb: 'DELETE',
  dryRun: 'documents',
  path: '/access/sessions',
  description: 'Ends all sessions of a user on all nodes. The option `tokens` also covers earlier sessions.',
  params: Type.Object({ userid: Format('pve-userid', { description: 'Full user ID, name@realm.' }), tokens }),
  returns: Null(),
  permission: { or: [{ self: 'userid' }, { userGroup: 'userid', privs: ['User.Modify'] }] },
  extension: true,
  cli: { command: 'pveum session end-all', args: ['userid'] },
});
