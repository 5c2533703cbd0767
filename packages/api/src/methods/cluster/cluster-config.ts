/** API methods for creating, changing and leaving a cluster. */
import { defineMethod } from '../../method.ts';
import { Bit, Enum, Format, Node, Null, Subdirs, Type } from '../../schema/types.ts';
import { CephOverride } from '../ceph/override.ts';
import { Checks, ignoredCorosyncParams, links } from './cluster-schemas.ts';

const Optional = Type.Optional;

export const clusterConfigIndex = defineMethod({
  id: 'cluster.config.index',
  verb: 'GET',
  path: '/cluster/config',
  description: 'Lists the paths below /cluster/config.',
  params: Type.Object({}),
  returns: Subdirs(),
  permission: { perm: '/', privs: ['Sys.Audit'] },
});

export const clusterChangeCheck = defineMethod({
  id: 'cluster.config.check',
  verb: 'GET',
  path: '/cluster/config/check',
  description:
    'Checks whether this node can create a cluster or leave it, or whether another node can be removed, and lists the consequences. Nothing is changed. Takes a few seconds if members do not respond.',
  params: Type.Object({
    change: Enum(['create', 'leave', 'remove']),
    node: Optional(Node()),
    ...links,
    override: CephOverride('Report Ceph daemons on the node as a warning instead of an error.'),
  }),
  returns: Type.Object({ checks: Checks }),
  permission: { user: 'root' },
  extension: true,
});

export const clusterCreate = defineMethod({
  id: 'cluster.config.create',
  verb: 'POST',
  path: '/cluster/config',
  description: 'Creates a cluster with this node as its first member. Running guests are not affected.',
  params: Type.Object({
    clustername: Format('pve-node', { maxLength: 15, description: 'Name of the cluster.' }),
    ...links,
    ...ignoredCorosyncParams,
    'token-coefficient': Optional(
      Type.Integer({ minimum: 0, default: 125, description: 'Accepted for compatibility, without effect.' }),
    ),
  }),
  returns: Type.String(),
  permission: { user: 'root' },
  task: { type: 'clustercreate', id: 'clustername' },
  cli: { command: 'pvecm create', args: ['clustername'] },
});

export const clusterNodes = defineMethod({
  id: 'cluster.config.nodes',
  verb: 'GET',
  path: '/cluster/config/nodes',
  description: 'Nodes of the cluster.',
  params: Type.Object({}),
  returns: Type.Array(
    Type.Object({
      node: Type.String(),
      name: Type.String(),
      nodeid: Type.String(),
      quorum_votes: Type.String(),
      ring0_addr: Type.String(),
    }),
  ),
  permission: { perm: '/', privs: ['Sys.Audit'] },
});

export const clusterIsRemovedNode = defineMethod({
  id: 'cluster.config.former',
  verb: 'GET',
  path: '/cluster/config/former',
  description:
    'Returns whether a node was removed from this cluster. Called by a node whose requests are rejected by the others.',
  params: Type.Object({
    authority: Type.String({
      pattern: '[0-9a-f]{64}',
      description: 'SHA-256 fingerprint of the authority of that node.',
    }),
    'with-guests': Type.Optional(
      Type.Boolean({ description: 'Return 1 only if the node has left together with its guests.' }),
    ),
  }),
  returns: Bit('1: the node was removed.'),
  permission: { user: 'world' },
  extension: true,
});

export const clusterMembershipState = defineMethod({
  id: 'cluster.config.standing',
  verb: 'GET',
  path: '/cluster/config/standing',
  description: 'Returns whether this node runs alone, is a member of a cluster, or was removed from one.',
  params: Type.Object({}),
  returns: Type.Object({
    state: Enum(['alone', 'member', 'removed']),
    cluster: Optional(Type.String({ description: 'Name of the cluster.' })),
    removed: Optional(
      Type.Integer({
        description: 'When this node learned that it was removed, in seconds since the epoch.',
      }),
    ),
    witness: Optional(
      Type.Object({
        name: Type.String(),
        address: Type.String(),
        votes: Type.Integer({ description: '0 while the number of nodes is odd.' }),
        online: Bit('1: the witness responds.'),
      }),
    ),
    behind: Type.Array(
      Type.String({ description: 'Member that may accept a removed node until it is online again.' }),
    ),
  }),
  permission: { perm: '/', privs: ['Sys.Audit'] },
  extension: true,
});

export const clusterRenewCertificate = defineMethod({
  id: 'cluster.config.renew-certificate',
  verb: 'POST',
  path: '/cluster/config/certificate',
  description:
    'Renews the certificate of this node for the cluster. This also happens automatically, a year before it expires and when the node has a new address.',
  params: Type.Object({
    force: Optional(Type.Boolean({ description: 'Accepted for compatibility, without effect.' })),
    silent: Optional(Type.Boolean({ description: 'Accepted for compatibility, without effect.' })),
    'unmerge-known-hosts': Optional(
      Type.Boolean({ description: 'Accepted for compatibility, without effect.' }),
    ),
  }),
  returns: Null(),
  permission: { user: 'root' },
  extension: true,
  cli: { command: 'pvecm updatecerts' },
});

export const clusterSetLinks = defineMethod({
  id: 'cluster.config.links',
  verb: 'POST',
  path: '/cluster/config/links',
  description:
    'Changes the addresses that the other nodes use to connect to this node, for example to add a second network. Guests keep running; the etcd member of this node restarts.',
  params: Type.Object({
    ...links,
    delete: Optional(Enum(['link1'], { description: 'Remove the second address.' })),
  }),
  returns: Null(),
  permission: { user: 'root' },
  extension: true,
  cli: { command: 'pvecm links' },
});

export const clusterRenumber = defineMethod({
  id: 'cluster.config.renumber',
  verb: 'POST',
  path: '/cluster/config/renumber',
  description:
    'Tells this node the new addresses of the cluster members. Needs no quorum. Run it on every node with the same list, after the machines have their new addresses.',
  params: Type.Object({
    addresses: Type.String({
      maxLength: 4096,
      description: 'Comma-separated pairs of IP addresses: OLD=NEW.',
    }),
  }),
  returns: Null(),
  permission: { user: 'root' },
  extension: true,
  cli: { command: 'pvecm renumber', args: ['addresses'] },
});

export const clusterLeave = defineMethod({
  id: 'cluster.config.leave',
  verb: 'POST',
  path: '/cluster/config/leave',
  description:
    'Removes this node from its cluster. The node runs alone, with its guests and the settings of the cluster. The cluster removes the node and the configuration of its guests.',
  params: Type.Object({
    force: Optional(
      Type.Boolean({
        description:
          'Leave without contacting the other nodes. Use this only if all of them are permanently lost: otherwise the cluster keeps the guests of this node in its configuration.',
      }),
    ),
    override: CephOverride('Leave even if this node still has Ceph daemons.'),
  }),
  returns: Type.String(),
  permission: { user: 'root' },
  task: { type: 'clusterleave' },
  extension: true,
  cli: { command: 'pvecm leave' },
});

export const clusterRemoveNode = defineMethod({
  id: 'cluster.config.nodes.remove',
  verb: 'DELETE',
  path: '/cluster/config/nodes/{node}',
  description:
    'Removes a node or the witness from the cluster. The other members no longer accept its certificate. When it is powered on again, it can run alone or rejoin.',
  params: Type.Object({
    node: Node(),
    'with-guests': Optional(
      Type.Boolean({
        description: 'Also remove the configuration of its guests. Used by a node that leaves the cluster.',
      }),
    ),
    override: CephOverride('Remove the node even if it still has Ceph daemons, or Ceph does not respond.'),
  }),
  returns: Null(),
  permission: { user: 'root' },
});

export const clusterVoters = defineMethod({
  id: 'cluster.config.voters',
  verb: 'GET',
  path: '/cluster/config/voters',
  description: 'Voting members of the cluster (etcd).',
  params: Type.Object({}),
  returns: Type.Array(
    Type.Object({
      name: Type.String(),
      started: Bit('1: the member has a vote. New members first synchronize the configuration.'),
    }),
  ),
  permission: { perm: '/', privs: ['Sys.Audit'] },
  extension: true,
});

export const clusterTotem = defineMethod({
  id: 'cluster.config.totem',
  verb: 'GET',
  path: '/cluster/config/totem',
  description: 'Name and version of the cluster configuration, in the format of corosync totem options.',
  params: Type.Object({}),
  returns: Type.Object({ cluster_name: Optional(Type.String()), config_version: Optional(Type.String()) }),
  permission: { perm: '/', privs: ['Sys.Audit'] },
});

export const clusterQdevice = defineMethod({
  id: 'cluster.config.qdevice',
  verb: 'GET',
  path: '/cluster/config/qdevice',
  description: 'Status of the quorum device. Always empty; etcd does not use one.',
  params: Type.Object({}),
  returns: Type.Object({}),
  permission: { perm: '/', privs: ['Sys.Audit'] },
});
