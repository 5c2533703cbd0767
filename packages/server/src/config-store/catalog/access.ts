/** Users, realms and their credentials. */
import { Type } from '@ryokan/api/schema/types.ts';
import { defineDocument } from './define.ts';
import { ofNode, secret, setting } from './policies.ts';

const approved = Type.Optional(Type.Record(Type.String(), Type.Object({})));

export const accessDocuments = {
  users: defineDocument({
    path: 'user.cfg',
    ...setting,
    onJoin: 'merge',
    inJoinPreview: true,
    shown: { to: ['Sys.Audit', 'Pool.Audit'], everywhere: true },
  }),
  passwords: defineDocument({ path: 'priv/shadow.cfg', ...secret, onJoin: 'merge' }),
  tokenSecrets: defineDocument({ path: 'priv/token.cfg', ...secret, onJoin: 'merge' }),
  secondFactors: defineDocument({ path: 'priv/tfa.cfg', ...secret, onJoin: 'merge' }),
  sshKeys: defineDocument({ path: 'priv/ssh-keys.cfg', ...secret, onJoin: 'merge' }),
  /** A join ends all sessions, because it replaces the signing key. */
  endedSessions: defineDocument({
    path: 'priv/sessions.cfg',
    ...secret,
    onJoin: 'discard',
    schema: Type.Object({
      generations: Type.Optional(Type.Record(Type.String(), Type.Number())),
      ended: Type.Optional(Type.Record(Type.String(), Type.Number())),
    }),
    onDamage: 'reset',
    indent: 1,
  }),
  /** By full token ID, the session that has received the token's secret. */
  tokenOrigins: defineDocument({
    path: 'priv/token-origins.json',
    ...secret,
    onJoin: 'discard',
    schema: Type.Record(
      Type.String(),
      Type.Object({ user: Type.String(), session: Type.String(), secretHash: Type.String() }),
    ),
    onDamage: 'reset',
  }),
  signingKey: defineDocument({ path: 'priv/authkey.key', ...secret, onJoin: 'discard', file: 'read-only' }),
  csrfKey: defineDocument({ path: 'priv/csrf.key', ...secret, onJoin: 'discard', file: 'read-only' }),
  digestKey: defineDocument({ path: 'priv/digest.key', ...secret, onJoin: 'discard', file: 'read-only' }),
  realms: defineDocument({
    path: 'domains.cfg',
    ...setting,
    onJoin: 'merge',
    shown: { to: ['Sys.Audit'], everywhere: true, namesOnly: true },
  }),
  realmPassword: defineDocument({ path: 'priv/realm/{realm}.pw', ...secret, onJoin: 'merge' }),
  realmKey: defineDocument({ path: 'priv/realm/{realm}.key', ...secret, onJoin: 'merge' }),
  approvals: defineDocument({
    path: 'priv/approvals.json',
    ...secret,
    onJoin: 'merge',
    schema: Type.Object({
      storageFolders: approved,
      guestFolders: approved,
      hookscripts: Type.Optional(
        Type.Record(
          Type.String(),
          Type.Object({
            sha256: Type.Optional(Type.String()),
            neighbors: Type.Optional(Type.Record(Type.String(), Type.String())),
          }),
        ),
      ),
    }),
    onDamage: 'refuse',
    indent: 1,
  }),
  auditCheckpoint: defineDocument({
    path: 'nodes/{node}/audit',
    ...ofNode,
    schema: Type.Object({ seq: Type.Number(), hash: Type.String() }),
    onDamage: 'reset',
  }),
};
