/**
 * API methods for migrating guests to another cluster, including the migration tunnel on the target.
 * Compatible with Proxmox VE.
 */
import { defineMethod } from '../../method.ts';
import { Format, Node, Null, Type, Vmid } from '../../schema/types.ts';
import { restartOptions } from './lxc-migration.ts';

const Optional = Type.Optional;
const guest = { node: Node(), vmid: Vmid() };
const migratePermission = { perm: '/vms/{vmid}', privs: ['VM.Migrate'] } as const;

const common = {
  ...guest,
  'target-endpoint': Type.String({
    secret: true,
    maxLength: 4096,
    description:
      'Target cluster: host=ADDRESS,apitoken=PVEAPIToken=USER@REALM!ID=SECRET[,fingerprint=SHA-256][,port=8006]. The fingerprint is only required if this node does not trust the certificate.',
  }),
  'target-vmid': Optional({
    ...Vmid(),
    description: 'VMID on the target cluster. Default: the current VMID.',
  }),
  'target-storage': Format('storage-pair-list', {
    description: 'Target storage: one for all volumes, or pairs such as local:pool,ssd:fast.',
  }),
  'target-bridge': Type.String({
    pattern: '[\\w.:,; -]+',
    maxLength: 1024,
    description:
      'Target bridge: one for all network devices, pairs such as vmbr0:vmbr1, or 1 to keep the current names.',
  }),
  'allow-new-uid': Optional(
    Type.Boolean({
      description: 'With delete: give the guest a new uid if a guest in the target cluster has its uid.',
    }),
  ),
  delete: Optional(
    Type.Boolean({
      default: false,
      description: 'Delete the source guest after the migration. By default, it remains in stopped state.',
    }),
  ),
  bwlimit: Optional(Type.Number({ minimum: 0, description: 'Bandwidth limit in KiB/s; 0 for no limit.' })),
};

export const qemuRemoteMigrate = defineMethod({
  id: 'qemu.remoteMigrate',
  verb: 'POST',
  path: '/nodes/{node}/qemu/{vmid}/remote_migrate',
  description: 'Migrates a virtual machine to another cluster.',
  params: Type.Object({
    ...common,
    online: Optional(
      Type.Boolean({ description: 'Migrate a running virtual machine without shutting it down.' }),
    ),
  }),
  returns: Type.String(),
  permission: migratePermission,
  proxyTo: 'node',
  task: { type: 'qmigrate', id: 'vmid' },
  cli: { command: 'qm remote-migrate', args: ['vmid', 'target-vmid', 'target-endpoint'] },
});

export const lxcRemoteMigrate = defineMethod({
  id: 'lxc.remoteMigrate',
  verb: 'POST',
  path: '/nodes/{node}/lxc/{vmid}/remote_migrate',
  description: 'Migrates a container to another cluster. A running container is restarted.',
  params: Type.Object({
    ...common,
    restart: Optional(
      Type.Boolean({ description: 'Shut down a running container and start it on the target cluster.' }),
    ),
    ...restartOptions,
  }),
  returns: Type.String(),
  permission: migratePermission,
  proxyTo: 'node',
  task: { type: 'vzmigrate', id: 'vmid' },
  cli: { command: 'pct remote-migrate', args: ['vmid', 'target-vmid', 'target-endpoint'] },
});

const tunnelParams = Type.Object({
  ...guest,
  storages: Optional(Format('pve-storage-id-list', { description: 'Storages to be used.' })),
  bridges: Optional(Format('pve-bridge-id-list', { description: 'Bridges to be used.' })),
});
const Tunnel = Type.Object({ upid: Type.String(), ticket: Type.String(), socket: Type.String() });
const allocatePermission = { perm: '/vms/{vmid}', privs: ['VM.Allocate'] } as const;
const tunnelDescription = 'Reserves a VMID for the guest of another cluster and opens the migration tunnel.';

export const qemuTunnel = defineMethod({
  id: 'qemu.tunnel',
  verb: 'POST',
  path: '/nodes/{node}/qemu/{vmid}/mtunnel',
  description: tunnelDescription,
  params: tunnelParams,
  returns: Tunnel,
  permission: allocatePermission,
  task: { type: 'qmtunnel', id: 'vmid' },
});

export const lxcTunnel = defineMethod({
  id: 'lxc.tunnel',
  verb: 'POST',
  path: '/nodes/{node}/lxc/{vmid}/mtunnel',
  description: tunnelDescription,
  params: tunnelParams,
  returns: Tunnel,
  permission: allocatePermission,
  task: { type: 'vzmtunnel', id: 'vmid' },
});

const socketParams = Type.Object({
  ...guest,
  socket: Type.String({
    confidential: true,
    maxLength: 512,
    description: 'Socket returned by the tunnel.',
  }),
  ticket: Type.String({ secret: true, maxLength: 1024, description: 'Ticket for this socket.' }),
});
const socket = {
  description: 'The WebSocket of a tunnel between clusters.',
  params: socketParams,
  returns: Null(),
  permission: { user: 'all' },
  transport: 'websocket',
} as const;

export const qemuTunnelSocket = defineMethod({
  id: 'qemu.tunnelSocket',
  verb: 'GET',
  path: '/nodes/{node}/qemu/{vmid}/mtunnelwebsocket',
  ...socket,
});

export const lxcTunnelSocket = defineMethod({
  id: 'lxc.tunnelSocket',
  verb: 'GET',
  path: '/nodes/{node}/lxc/{vmid}/mtunnelwebsocket',
  ...socket,
});
