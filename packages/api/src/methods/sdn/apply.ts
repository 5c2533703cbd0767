/** Applies, locks and discards the pending SDN configuration. */
import { defineMethod } from '../../method.ts';
import { optionalFlag } from '../../schema/sdn/networks.ts';
import { Bit, Enum, Node, Null, Texts, Type, Upid } from '../../schema/types.ts';
import { allocate, anyUser, audit, lockParams } from './builders.ts';

const releaseParams = {
  ...lockParams,
  'release-lock': Type.Optional(Type.Boolean({ default: true, description: 'Release the lock on success.' })),
};

export const sdnIndex = defineMethod({
  id: 'cluster.sdn.index',
  verb: 'GET',
  path: '/cluster/sdn',
  description: 'Lists the paths below SDN.',
  params: Type.Object({}),
  returns: Type.Array(Type.Object({ id: Type.String() })),
  permission: audit('/sdn'),
});

export const sdnApply = defineMethod({
  id: 'cluster.sdn.apply',
  verb: 'PUT',
  path: '/cluster/sdn',
  description: 'Applies the pending SDN configuration on all nodes.',
  params: Type.Object({ ...releaseParams }),
  returns: Upid(),
  permission: allocate('/sdn'),
  task: { type: 'reloadnetworkall' },
  cli: { command: 'ryokan sdn apply' },
});

export const sdnDryRun = defineMethod({
  id: 'cluster.sdn.dryRun',
  verb: 'GET',
  path: '/cluster/sdn/dry-run',
  description: 'Shows what an apply would change on a node.',
  params: Type.Object({ node: Node() }),
  returns: Type.Object({
    'frr-diff': Type.Union([Type.String(), Null()]),
    'interfaces-diff': Type.Union([Type.String(), Null()]),
  }),
  permission: { perm: '/nodes/{node}', privs: ['Sys.Audit'] },
  proxyTo: 'node',
  cli: { command: 'ryokan sdn diff' },
});

export const sdnLock = defineMethod({
  id: 'cluster.sdn.lock',
  verb: 'POST',
  path: '/cluster/sdn/lock',
  description: 'Locks the SDN configuration and returns the token that changes then require.',
  params: Type.Object({ 'allow-pending': optionalFlag('Lock even if there are pending changes.') }),
  returns: Type.String(),
  permission: allocate('/sdn'),
  dryRun: 'documents',
  cli: { command: 'ryokan sdn lock' },
});

export const sdnUnlock = defineMethod({
  id: 'cluster.sdn.unlock',
  verb: 'DELETE',
  path: '/cluster/sdn/lock',
  description: 'Releases the lock of the SDN configuration.',
  params: Type.Object({ ...lockParams, force: optionalFlag('Release the lock without its token.') }),
  returns: Null(),
  permission: allocate('/sdn'),
  dryRun: 'documents',
  cli: { command: 'ryokan sdn unlock' },
});

export const sdnRollback = defineMethod({
  id: 'cluster.sdn.rollback',
  verb: 'POST',
  path: '/cluster/sdn/rollback',
  description: 'Discards the pending SDN changes.',
  params: Type.Object({ ...releaseParams }),
  returns: Null(),
  permission: allocate('/sdn'),
  dryRun: 'documents',
  cli: { command: 'ryokan sdn discard' },
});

export const sdnPending = defineMethod({
  id: 'cluster.sdn.pending',
  verb: 'GET',
  path: '/cluster/sdn/pending',
  description: 'Lists the pending changes, errors and warnings of the SDN objects that the caller may see.',
  params: Type.Object({}),
  returns: Type.Object({
    locked: Bit(),
    changes: Type.Array(
      Type.Object({ kind: Type.String(), id: Type.String(), state: Enum(['new', 'changed', 'deleted']) }),
    ),
    problems: Type.Array(
      Type.Object({
        kind: Type.String(),
        id: Type.String(),
        option: Type.String(),
        message: Type.String(),
        severity: Enum(['error', 'warning']),
        texts: Texts(),
      }),
    ),
  }),
  permission: anyUser,
  extension: true,
  cli: { command: 'ryokan sdn status' },
});
