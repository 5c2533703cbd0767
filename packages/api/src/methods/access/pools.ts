/**
 * API methods for pools, which group guests and storages so that permissions can be granted on all of them at
 * once.
 */
import { defineMethod } from '../../method.ts';
import { Enum, Format, Null, Type } from '../../schema/types.ts';

const Optional = Type.Optional;

const poolId = () =>
  Format('pve-poolid', { description: 'Pool ID. `a/b` is a pool nested in `a`; at most three levels.' });
const comment = () => Optional(Type.String({ description: 'Comment.' }));
const memberType = { enum: ['qemu', 'lxc', 'storage'] as const, description: 'Only members of this type.' };

/**
 * A guest member has `vmid`, and a storage member has `storage`. The other fields match /cluster/resources.
 */
const Members = Type.Array(
  Type.Object(
    {
      id: Type.String(),
      node: Type.String(),
      type: Enum(['qemu', 'lxc', 'openvz', 'storage']),
      vmid: Optional(Type.Integer()),
      storage: Optional(Type.String()),
    },
    { additionalProperties: true },
  ),
);

const networks = Optional(Type.Array(Type.String(), { description: 'Networks in the pool (extension).' }));

const changes = {
  comment: comment(),
  vms: Optional(Format('pve-vmid-list', { description: 'VMIDs of guests to add.' })),
  storage: Optional(Format('pve-storage-id-list', { description: 'Storages to add.' })),
  network: Optional(
    Format('pve-pool-network-list', {
      description:
        'Networks to add: `vnet/ZONE/VNET`, followed by `/TAG` for one VLAN or `/*` for all VLANs.',
    }),
  ),
  delete: Optional(
    Type.Boolean({
      default: false,
      description: 'Remove the given members instead of adding them.',
    }),
  ),
  'allow-move': Optional(
    Type.Boolean({
      default: false,
      description: 'Move guests from their current pool. Requires Pool.Allocate on that pool.',
    }),
  ),
};

const allocates = { perm: '/pool/{poolid}', privs: ['Pool.Allocate'] } as const;

export const poolList = defineMethod({
  id: 'pools.list',
  verb: 'GET',
  path: '/pools',
  description: 'Lists the pools that the caller can view. With poolid, returns this pool with its members.',
  params: Type.Object({
    poolid: Optional(poolId()),
    type: Optional(Enum(memberType.enum, { requires: 'poolid', description: memberType.description })),
  }),
  returns: Type.Array(
    Type.Object({
      poolid: Type.String(),
      comment: Optional(Type.String()),
      members: Optional(Members),
      networks,
    }),
  ),
  permission: { user: 'all' },
  cli: { command: 'pveum pool list', columns: ['poolid', 'comment'] },
});

export const poolCreate = defineMethod({
  id: 'pools.create',
  verb: 'POST',
  dryRun: 'documents',
  path: '/pools',
  description: 'Creates a pool. The parent of a nested pool must exist.',
  params: Type.Object({ poolid: poolId(), comment: comment() }),
  returns: Null(),
  permission: allocates,
  cli: { command: 'pveum pool add', args: ['poolid'] },
});

export const poolUpdate = defineMethod({
  id: 'pools.update',
  verb: 'PUT',
  dryRun: 'documents',
  path: '/pools',
  description:
    'Changes the comment and the members of a pool. Requires permission to modify access on each guest and storage.',
  params: Type.Object({ poolid: poolId(), ...changes }),
  returns: Null(),
  permission: allocates,
  cli: { command: 'pveum pool modify', args: ['poolid'] },
});

export const poolDelete = defineMethod({
  id: 'pools.delete',
  verb: 'DELETE',
  dryRun: 'documents',
  path: '/pools',
  description: 'Removes an empty pool and its permissions.',
  params: Type.Object({ poolid: poolId() }),
  returns: Null(),
  permission: allocates,
  cli: { command: 'pveum pool delete', args: ['poolid'] },
});

export const poolRead = defineMethod({
  id: 'pools.read',
  verb: 'GET',
  path: '/pools/{poolid}',
  description: 'Returns a pool with its members. For nested pools, use GET /pools with poolid.',
  params: Type.Object({
    poolid: poolId(),
    type: Optional(Enum(memberType.enum, { description: memberType.description })),
  }),
  returns: Type.Object({ comment: Optional(Type.String()), members: Members, networks }),
  permission: { perm: '/pool/{poolid}', privs: ['Pool.Audit'] },
});

export const poolUpdateByPath = defineMethod({
  id: 'pools.updateByPath',
  verb: 'PUT',
  dryRun: 'documents',
  path: '/pools/{poolid}',
  description: 'Changes a pool that is not nested. For nested pools, use PUT /pools.',
  params: Type.Object({ poolid: poolId(), ...changes }),
  returns: Null(),
  permission: allocates,
});

export const poolDeleteByPath = defineMethod({
  id: 'pools.deleteByPath',
  verb: 'DELETE',
  dryRun: 'documents',
  path: '/pools/{poolid}',
  description: 'Removes a pool that is not nested. For nested pools, use DELETE /pools.',
  params: Type.Object({ poolid: poolId() }),
  returns: Null(),
  permission: allocates,
});
