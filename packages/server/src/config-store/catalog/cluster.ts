/** The members of the cluster, and the coordination between them. */
import { Type } from '@ryokan/api/schema/types.ts';
import { defineDocument } from './define.ts';
import { workingState } from './policies.ts';

const membership = { ...workingState, scope: 'membership', onLeave: 'drop' } as const;
const joinToken = Type.Object({ digest: Type.String(), until: Type.Number(), node: Type.String() });

export const clusterDocuments = {
  members: defineDocument({
    path: 'cluster.json',
    ...membership,
    inJoinPreview: true,
    file: 'read-only',
    schema: Type.Object({ nodes: Type.Record(Type.String(), Type.Object({})) }),
    onDamage: 'refuse',
    indent: 2,
  }),
  restartTurn: defineDocument({ path: 'cluster-turn', ...membership, file: 'hidden' }),
  trust: defineDocument({ path: 'cluster-trust/{node}', ...membership, file: 'hidden' }),
  sharedAuthority: defineDocument({ path: 'cluster-ca.pem', ...membership, file: 'read-only' }),
  sharedAuthorityKey: defineDocument({
    path: 'priv/cluster-ca.key',
    ...membership,
    secret: true,
    file: 'read-only',
  }),
  unconfirmedNode: defineDocument({ path: 'cluster-unconfirmed/{node}', ...membership }),
  unclaimedNode: defineDocument({ path: 'cluster-unclaimed/{node}', ...membership }),
  joinTokens: defineDocument({
    path: 'priv/join-token.json',
    ...membership,
    secret: true,
    schema: Type.Array(joinToken),
    onDamage: 'reset',
  }),
  clusterId: defineDocument({ path: 'cluster-id', ...workingState, onLeave: 'drop' }),
  formerNode: defineDocument({
    path: 'former-nodes/{node}',
    ...workingState,
    schema: Type.Object({ address: Type.String() }),
    onDamage: 'refuse',
  }),
  clusterLock: defineDocument({
    path: 'priv/lock/{name}',
    ...workingState,
    secret: true,
    onRestore: 'drop',
    schema: Type.Object({}),
    onDamage: 'reset',
  }),
  restoreTime: defineDocument({ path: 'restore-time', ...workingState }),
  /** The data upgrades that have been applied to this config. See upgrade/README.md. */
  upgradeSteps: defineDocument({
    path: 'upgrade-steps.json',
    ...workingState,
    file: 'hidden',
    schema: Type.Array(Type.String()),
    onDamage: 'reset',
  }),
  clusterUpdate: defineDocument({
    path: 'cluster-update.json',
    ...workingState,
    schema: Type.Object({
      nodes: Type.Array(
        Type.Object({
          node: Type.String(),
          step: Type.String(),
          guests: Type.Array(Type.Object({ identity: Type.Optional(Type.Object({})) })),
        }),
      ),
    }),
    onDamage: 'refuse',
    indent: 2,
  }),
};
