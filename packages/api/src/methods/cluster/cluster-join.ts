/** API methods for joining a cluster, on the new node and on the node that admits it. */
import { defineMethod } from '../../method.ts';
import { Format, Node, Type } from '../../schema/types.ts';
import { Checks, ignoredCorosyncParams, links, Message } from './cluster-schemas.ts';

const Optional = Type.Optional;

const fingerprint = (description: string) =>
  Type.String({ pattern: '([A-Fa-f0-9]{2}:){31}[A-Fa-f0-9]{2}', description });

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
  needsRecentLogin: true,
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
