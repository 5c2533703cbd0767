/**
 * API methods that discover storage backends visible to a node: exports, shares, targets, volume groups and
 * pools.
 */
import { defineMethod } from '../../method.ts';
import { Format, Node, Type } from '../../schema/types.ts';

const Optional = Type.Optional;
const base = '/nodes/{node}/scan';
const allocatePermission = { perm: '/storage', privs: ['Datastore.Allocate'] } as const;
const server = Format('pve-storage-server', { description: 'Server name or IP address.' });
const user = {
  username: Optional(Type.String({ maxLength: 256, description: 'User name on the server.' })),
  password: Optional(Type.String({ secret: true, maxLength: 256, description: 'Password of the user.' })),
};

export const scanIndex = defineMethod({
  id: 'nodes.scan.index',
  verb: 'GET',
  path: base,
  description: 'Lists what the node can scan for.',
  params: Type.Object({ node: Node() }),
  returns: Type.Array(Type.Object({ method: Type.String() })),
  permission: { user: 'all' },
});

export const scanNfs = defineMethod({
  id: 'nodes.scan.nfs',
  verb: 'GET',
  path: `${base}/nfs`,
  description: 'Exports of an NFS server. Servers that only support NFSv4 do not list their exports.',
  params: Type.Object({ node: Node(), server }),
  returns: Type.Array(
    Type.Object({
      path: Type.String({ description: 'The exported directory.' }),
      options: Type.String({ description: 'Clients that can mount the export.' }),
    }),
  ),
  permission: allocatePermission,
  proxyTo: 'node',
  cli: {
    command: 'pvesm scan nfs',
    aliases: ['pvesm nfsscan'],
    args: ['server'],
    columns: ['path', 'options'],
  },
});

export const scanCifs = defineMethod({
  id: 'nodes.scan.cifs',
  verb: 'GET',
  path: `${base}/cifs`,
  description: 'Shares of an SMB server that the user can view.',
  params: Type.Object({
    node: Node(),
    server,
    ...user,
    domain: Optional(Type.String({ pattern: '[A-Za-z0-9_.-]+', description: 'Domain of the user.' })),
  }),
  returns: Type.Array(Type.Object({ share: Type.String(), description: Type.String() })),
  permission: allocatePermission,
  proxyTo: 'node',
  cli: {
    command: 'pvesm scan cifs',
    aliases: ['pvesm cifsscan'],
    args: ['server'],
    columns: ['share', 'description'],
  },
});

export const scanPbs = defineMethod({
  id: 'nodes.scan.pbs',
  verb: 'GET',
  path: `${base}/pbs`,
  description: 'Datastores of a Proxmox Backup Server that the user can view.',
  params: Type.Object({
    node: Node(),
    server,
    username: Type.String({ maxLength: 256, description: 'User with realm, or an API token: `backup@pbs`.' }),
    password: Type.String({ secret: true, maxLength: 256, description: 'Password, or secret of the token.' }),
    port: Optional(Type.Integer({ minimum: 1, maximum: 65535, default: 8007, description: 'Port.' })),
    fingerprint: Optional(
      Type.String({
        pattern: '([A-Fa-f0-9]{2}:){31}[A-Fa-f0-9]{2}',
        description:
          'SHA-256 fingerprint of the certificate. Only required if the node does not trust the certificate.',
      }),
    ),
  }),
  returns: Type.Array(Type.Object({ store: Type.String(), comment: Optional(Type.String()) })),
  permission: allocatePermission,
  proxyTo: 'node',
  cli: {
    command: 'pvesm scan pbs',
    args: ['server', 'username'],
    columns: ['store', 'comment'],
  },
});

export const scanIscsi = defineMethod({
  id: 'nodes.scan.iscsi',
  verb: 'GET',
  path: `${base}/iscsi`,
  description: 'Targets of an iSCSI portal.',
  params: Type.Object({
    node: Node(),
    portal: Format('pve-storage-portal-dns', { description: 'Address with an optional port.' }),
  }),
  returns: Type.Array(
    Type.Object({
      target: Type.String(),
      portal: Type.String({ description: 'Comma-separated portals of the target.' }),
    }),
  ),
  permission: allocatePermission,
  proxyTo: 'node',
  cli: {
    command: 'pvesm scan iscsi',
    aliases: ['pvesm iscsiscan'],
    args: ['portal'],
    columns: ['target', 'portal'],
  },
});

export const scanNvme = defineMethod({
  id: 'nodes.scan.nvmeof',
  verb: 'GET',
  path: `${base}/nvmeof`,
  description: 'Subsystems of an NVMe over TCP portal.',
  params: Type.Object({
    node: Node(),
    portal: Format('pve-storage-portal-dns', { description: 'Address with an optional port.' }),
  }),
  returns: Type.Array(
    Type.Object({
      subsysnqn: Type.String(),
      portals: Type.String({ description: 'Comma-separated portals of the subsystem.' }),
    }),
  ),
  permission: allocatePermission,
  proxyTo: 'node',
  cli: { command: 'pvesm scan nvmeof', args: ['portal'], columns: ['subsysnqn', 'portals'] },
});

export const scanLvm = defineMethod({
  id: 'nodes.scan.lvm',
  verb: 'GET',
  path: `${base}/lvm`,
  description: 'Volume groups of the node.',
  params: Type.Object({ node: Node() }),
  returns: Type.Array(Type.Object({ vg: Type.String() })),
  permission: allocatePermission,
  proxyTo: 'node',
  cli: { command: 'pvesm scan lvm', aliases: ['pvesm lvmscan'], columns: ['vg'] },
});

export const scanLvmThin = defineMethod({
  id: 'nodes.scan.lvmthin',
  verb: 'GET',
  path: `${base}/lvmthin`,
  description: 'Thin pools of a volume group.',
  params: Type.Object({
    node: Node(),
    vg: Type.String({
      pattern: '[a-zA-Z0-9.+_][a-zA-Z0-9.+_-]+',
      maxLength: 100,
      description: 'The volume group.',
    }),
  }),
  returns: Type.Array(Type.Object({ lv: Type.String() })),
  permission: allocatePermission,
  proxyTo: 'node',
  cli: { command: 'pvesm scan lvmthin', aliases: ['pvesm lvmthinscan'], args: ['vg'], columns: ['lv'] },
});

export const scanZfs = defineMethod({
  id: 'nodes.scan.zfs',
  verb: 'GET',
  path: `${base}/zfs`,
  description: 'ZFS pools and datasets of the node.',
  params: Type.Object({ node: Node() }),
  returns: Type.Array(Type.Object({ pool: Type.String() })),
  permission: allocatePermission,
  proxyTo: 'node',
  cli: { command: 'pvesm scan zfs', aliases: ['pvesm zfsscan'], columns: ['pool'] },
});
