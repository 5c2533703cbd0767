/** API methods for creating, joining and leaving a cluster. */
import { defineMethod } from '../../method.ts';
import { PropertyString } from '../../schema/property-string.ts';
import { Bit, Enum, Format, Node, Null, Subdirs, Type } from '../../schema/types.ts';
import { CephOverride } from '../ceph/override.ts';

const Optional = Type.Optional;

const fingerprint = (description: string) =>
  Type.String({ pattern: '([A-Fa-f0-9]{2}:){31}[A-Fa-f0-9]{2}', description });
const linkFields = Type.Object({
  address: Format('address', { defaultKey: true }),
  priority: Optional(Type.Integer({ minimum: 0, maximum: 255, default: 0 })),
});
const links = {
  link0: Optional(
    PropertyString(linkFields, {
      description: 'Address at which the other nodes reach this node. Default: the address of its API.',
    }),
  ),
  link1: Optional(
    PropertyString(linkFields, {
      description:
        'Second address of this node, in another network. The nodes use it when the first one fails, so that the failure of one switch does not split the cluster.',
    }),
  ),
};
const ignoredCorosyncParams = {
  nodeid: Optional(
    Type.Integer({
      minimum: 1,
      description: 'Accepted for compatibility; node IDs are assigned automatically.',
    }),
  ),
  votes: Optional(
    Type.Integer({ minimum: 0, description: 'Accepted for compatibility; each voting node has one vote.' }),
  ),
};

export const clusterConfigIndex = defineMethod({
  id: 'cluster.config.index',
  verb: 'GET',
  path: '/cluster/config',
  description: 'Lists the paths below /cluster/config.',
  params: Type.Object({}),
  returns: Subdirs(),
  permission: { perm: '/', privs: ['Sys.Audit'] },
});

const Message = Type.Object({
  text: Type.String(),
  message: Optional(
    Type.Unknown({ description: 'The text with its ID and values, for translation by clients.' }),
  ),
});
const Checks = Type.Array(Type.Object({ state: Enum(['ok', 'warning', 'error']), ...Message.properties }));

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

export const clusterApiVersion = defineMethod({
  id: 'cluster.config.apiversion',
  verb: 'GET',
  path: '/cluster/config/apiversion',
  description: 'Version of the cluster join API of this node.',
  params: Type.Object({}),
  returns: Type.Integer(),
  permission: { perm: '/', privs: ['Sys.Audit'] },
  cli: { command: 'pvecm apiver' },
});

export const clusterJoinInfo = defineMethod({
  id: 'cluster.config.join-info',
  verb: 'GET',
  path: '/cluster/config/join',
  description: 'Information that a node needs to join this cluster.',
  params: Type.Object({ node: Optional(Node()) }),
  returns: Type.Object({
    config_digest: Type.String(),
    preferred_node: Type.String(),
    nodelist: Type.Array(
      Type.Object({
        name: Type.String(),
        nodeid: Type.Integer(),
        pve_addr: Type.String(),
        pve_fp: Type.String(),
        quorum_votes: Type.Integer(),
        ring0_addr: Type.String(),
      }),
    ),
    totem: Type.Object({ cluster_name: Type.String(), config_version: Type.String() }),
  }),
  permission: { perm: '/', privs: ['Sys.Audit'] },
});

/** Parameters that identify an existing cluster node and authenticate the joining node to it. */
const joinTarget = {
  hostname: Type.String({
    description: 'Host name or address of a cluster node, followed by :PORT if its port is not 8006.',
  }),
  fingerprint: Optional(fingerprint('SHA-256 fingerprint of the certificate of that node.')),
  password: Optional(
    Type.String({ maxLength: 128, secret: true, description: 'Password of root@pam on that node.' }),
  ),
  otp: Optional(
    Type.String({
      maxLength: 64,
      secret: true,
      description: 'One-time code or recovery key, if root@pam has two-factor authentication there.',
    }),
  ),
  'join-token': Optional(
    Type.String({
      maxLength: 512,
      secret: true,
      description: "Join token from 'pvecm token', as an alternative to the password.",
    }),
  ),
};

export const clusterJoinCheck = defineMethod({
  id: 'cluster.config.join-check',
  verb: 'POST',
  path: '/cluster/config/join-check',
  description:
    'Checks whether this node can join a cluster, and lists what would change. Nothing is changed. Takes a few seconds.',
  params: Type.Object({ ...joinTarget, ...links }),
  returns: Type.Object({
    cluster: Type.String({ description: 'Name of the cluster.' }),
    checks: Checks,
    blockers: Type.Array(Message, { description: 'What has to be changed before this node can join.' }),
    conflicts: Type.Array(Message, {
      description: "Conflicts, and how the parameter 'resolve' of the join resolves them.",
    }),
    notes: Type.Array(Message, { description: 'What else changes.' }),
    files: Type.Object({
      keep: Type.Array(Type.String(), { description: 'Files in /etc/pve that move into the cluster.' }),
      merge: Type.Array(Type.String(), { description: "Files that are combined with the cluster's." }),
      replace: Type.Array(Type.String(), {
        description: "Files that give way to the cluster's. The join saves them in the data folder.",
      }),
    }),
    token: Type.String({ description: 'Join token for the join that follows; no other login is needed.' }),
  }),
  permission: { user: 'root' },
  extension: true,
  cli: { command: 'pvecm join-check', args: ['hostname'] },
});

export const clusterJoin = defineMethod({
  id: 'cluster.config.join',
  verb: 'POST',
  path: '/cluster/config/join',
  description:
    'Joins this node to an existing cluster. Its guests keep running, and its storages, users, pools and jobs are added to those of the cluster. The previous configuration is kept as a backup.',
  params: Type.Object({
    ...joinTarget,
    force: Optional(
      Type.Boolean({
        description: 'Replace the entry of a node with the same name, which this machine was before.',
      }),
    ),
    resolve: Optional(
      Type.Boolean({
        description:
          'Resolve conflicts with the cluster as proposed: stopped guests get free VMIDs, storages and jobs get new names. Without it, a join with conflicts fails before anything changes and lists them.',
      }),
    ),
    ...links,
    ...ignoredCorosyncParams,
    use_ssh: Optional(
      Type.Boolean({ description: 'Accepted for compatibility, without effect; SSH is never used.' }),
    ),
  }),
  returns: Type.String(),
  permission: { user: 'root' },
  task: { type: 'clusterjoin' },
  cli: { command: 'pvecm add', args: ['hostname'] },
});

export const clusterJoinToken = defineMethod({
  id: 'cluster.config.join-token',
  verb: 'POST',
  path: '/cluster/config/join-token',
  description: 'Creates a token with which one node can join without a password. It is valid for one hour.',
  params: Type.Object({}),
  returns: Type.Object({ token: Type.String(), hostname: Type.String(), fingerprint: Type.String() }),
  permission: { user: 'root' },
  extension: true,
  cli: { command: 'pvecm token' },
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

const Admission = Type.Object({
  corosync_authkey: Type.String({ description: 'Always empty; corosync is not used.' }),
  corosync_conf: Type.String({ description: 'Always empty; corosync is not used.' }),
  warnings: Type.Array(Type.String()),
  cluster: Type.String({ description: 'Name of the cluster.' }),
  authorities: Type.String({ description: 'Certificates of the authorities to trust, in PEM format.' }),
  endpoints: Type.Array(Type.String({ description: 'URL of a member of etcd.' })),
});
const joiningNodeParams = {
  node: Node(),
  new_node_ip: Optional(Format('ip', { description: 'Address of the new node.' })),
  apiversion: Optional(Type.Integer({ description: 'Version of the join API of the new node.' })),
  'second-ip': Optional(Format('ip', { description: 'Address of link1 of the new node.' })),
  port: Optional(Type.Integer({ description: 'API port of the new node; 0 for a witness.' })),
  fingerprint: Optional(fingerprint('SHA-256 fingerprint of the certificate of the new node.')),
  authority: Optional(
    Type.String({
      maxLength: 8192,
      confidential: true,
      description: 'Certificate of the authority of the new node, in PEM format.',
    }),
  ),
  'public-key': Optional(
    Type.String({ maxLength: 8192, confidential: true, description: 'Public key of the new node.' }),
  ),
  witness: Optional(Type.Boolean({ description: 'The new member only votes and runs no guests.' })),
  force: Optional(Type.Boolean({ description: 'Replace an existing entry with the same name.' })),
};

export const clusterAddNode = defineMethod({
  id: 'cluster.config.nodes.add',
  verb: 'POST',
  path: '/cluster/config/nodes/{node}',
  description:
    'Adds a node to the cluster. Called by the joining node itself; to join a node, use POST /cluster/config/join on it.',
  params: Type.Object({ ...joiningNodeParams, ...links, ...ignoredCorosyncParams }),
  returns: Admission,
  permission: { user: 'root' },
  cli: { command: 'pvecm addnode', args: ['node'] },
});

const joinToken = Type.String({ maxLength: 512, secret: true });

export const clusterAdmit = defineMethod({
  id: 'cluster.config.admission',
  verb: 'POST',
  path: '/cluster/config/admission',
  description: 'Adds a node that authenticates with a join token. Called by the joining node itself.',
  params: Type.Object({ ...joiningNodeParams, 'join-token': joinToken }),
  returns: Admission,
  permission: { user: 'world' },
  extension: true,
});

export const clusterPreview = defineMethod({
  id: 'cluster.config.preview',
  verb: 'POST',
  path: '/cluster/config/preview',
  description:
    'Returns the cluster configuration to a node that wants to join, and whether this node can connect to it. Called by the joining node itself.',
  params: Type.Object({
    'join-token': joinToken,
    addresses: Format('ip-list', { description: 'Addresses of the new node, one for each link.' }),
    port: Optional(Type.Integer({ description: 'API port of the new node; 0 for a witness.' })),
  }),
  returns: Type.Object({
    cluster: Type.String({ description: 'Name of the cluster.' }),
    node: Type.String({ description: 'Name of the node that answers.' }),
    version: Type.String({ description: 'Version of Ryokan.' }),
    apiversion: Type.Integer({ description: 'Version of the join API.' }),
    time: Type.Number({ description: 'Clock of this node, in milliseconds since the epoch.' }),
    members: Type.String({ description: 'The document with the members of the cluster.' }),
    documents: Type.Array(Type.Object({ path: Type.String(), text: Type.String() })),
    paths: Optional(
      Type.Array(Type.String(), { description: 'Other files that a join must not overwrite.' }),
    ),
    unreachable: Type.Array(
      Type.String({ description: 'Address and port of the new node that cannot be reached from here.' }),
    ),
  }),
  permission: { user: 'world' },
  extension: true,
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
