/** API methods for migrating VMs to another node of the cluster. */
import { defineMethod } from '../../method.ts';
import { Bit, Bytes, Enum, Format, Node, Null, Type, Vmid } from '../../schema/types.ts';
import { MigrationBlockingReasons, MigrationNotes } from '../guests/migration-blockers.ts';

const Optional = Type.Optional;
const guest = { node: Node(), vmid: Vmid() };
const permission = { perm: '/vms/{vmid}', privs: ['VM.Migrate'] } as const;
const path = '/nodes/{node}/qemu/{vmid}/migrate';

export const qemuMigratePrecondition = defineMethod({
  id: 'qemu.migrate.check',
  verb: 'GET',
  path,
  description: 'Reports the requirements for migrating a virtual machine, and the possible target nodes.',
  params: Type.Object({
    ...guest,
    target: Optional(Format('pve-node', { description: 'Check only this node.' })),
  }),
  returns: Type.Object({
    running: Type.Boolean(),
    allowed_nodes: Type.Array(Type.String()),
    not_allowed_nodes: Type.Record(Type.String(), Type.Object(MigrationBlockingReasons)),
    ...MigrationNotes,
    local_disks: Type.Array(
      Type.Object({
        volid: Type.String(),
        size: Bytes(),
        cdrom: Type.Boolean(),
        is_unused: Type.Boolean(),
        drivename: Optional(Type.String()),
        is_attached: Optional(Bit()),
        is_cloudinit: Optional(Bit()),
        is_tpmstate: Optional(Bit()),
        is_vmstate: Optional(Bit()),
        replicate: Optional(Bit()),
        shared: Optional(Bit()),
        referenced_in_pending: Optional(Bit()),
        referenced_in_snapshot: Optional(Type.Record(Type.String(), Bit())),
      }),
    ),
    local_resources: Type.Array(Type.String()),
    'mapped-resources': Type.Array(Type.String()),
    'mapped-resource-info': Type.Record(
      Type.String(),
      Type.Object({ name: Type.String(), 'live-migration': Type.Boolean() }),
    ),
    'has-dbus-vmstate': Type.Boolean(),
  }),
  permission,
  proxyTo: 'node',
});

export const qemuMigrate = defineMethod({
  id: 'qemu.migrate',
  verb: 'POST',
  path,
  description:
    'Migrates a virtual machine to another node of the cluster. With online migration, it is only paused briefly at the end.',
  params: Type.Object({
    ...guest,
    target: Format('pve-node', { description: 'Target node.' }),
    online: Optional(Type.Boolean({ description: 'Migrate the virtual machine while it is running.' })),
    'skip-config-check': Optional(
      Type.Boolean({
        description: 'Migrate a running guest even if the target node cannot read its configuration.',
      }),
    ),
    'with-local-disks': Optional(Type.Boolean({ description: 'Also migrate disks on local storages.' })),
    targetstorage: Optional(
      Format('storage-pair-list', {
        description:
          'Storages for local disks on the target node: one for all disks, or pairs such as local:pool,ssd:fast. 1: the same storages.',
      }),
    ),
    bwlimit: Optional(Type.Integer({ minimum: 0, description: 'Limit in KiB/s; 0: no limit.' })),
    migration_network: Optional(
      Format('CIDR', {
        description: 'Network for the migration. Default: migration network of the cluster.',
      }),
    ),
    migration_type: Optional(
      Enum(['secure', 'insecure'], {
        description: 'insecure: no encryption for a running VM (root@pam only).',
      }),
    ),
    force: Optional(
      Type.Boolean({
        description:
          'Migrate a stopped virtual machine although it uses disks or devices of this node. They are not copied, and the same path may be another device on the target. Only for root@pam.',
      }),
    ),
    'with-conntrack-state': Optional(
      Type.Boolean({
        description:
          'Transfer the tracked connections of the virtual machine, so that the firewall of the target node allows them. Default: yes.',
      }),
    ),
  }),
  returns: Type.String(),
  permission,
  proxyTo: 'node',
  task: { type: 'qmigrate', id: 'vmid' },
  cli: { command: 'qm migrate', args: ['vmid', 'target'] },
});

const targetTaskPath = '/nodes/{node}/qemu/{vmid}/arrival';
/** Cluster nodes authenticate to each other as root@pam. */
const nodesOnly = { user: 'root' } as const;

export const qemuPrepareMigrationTarget = defineMethod({
  id: 'qemu.arrival',
  verb: 'POST',
  path: targetTaskPath,
  description: 'Prepares this node for an incoming migration. Called by the nodes of a cluster.',
  params: Type.Object({
    ...guest,
    offer: Type.String({
      maxLength: 65536,
      secret: true,
      description: 'Description of the virtual machine, as JSON, with the key of the migration.',
    }),
  }),
  returns: Type.String(),
  permission: nodesOnly,
  proxyTo: 'node',
  extension: true,
  task: { type: 'qmarrive', id: 'vmid' },
});

export const qemuTargetEndpoint = defineMethod({
  id: 'qemu.arrival.landing',
  verb: 'GET',
  path: targetTaskPath,
  description: 'Returns the address for an incoming migration. Called by the nodes of a cluster.',
  params: Type.Object(guest),
  returns: Type.Union([
    Type.Null(),
    Type.Object({
      host: Type.String(),
      port: Optional(Type.Integer()),
      diskPort: Optional(Type.Integer()),
      keepsReplica: Optional(Type.Boolean()),
      isTunnel: Optional(Type.Boolean()),
      channels: Optional(Type.Integer()),
      key: Optional(Type.String()),
    }),
  ]),
  permission: nodesOnly,
  proxyTo: 'node',
  extension: true,
});

export const qemuImportConntrackState = defineMethod({
  id: 'qemu.arrival.connections',
  verb: 'POST',
  path: `${targetTaskPath}/connections`,
  description: 'Adds tracked connections of an arriving virtual machine. Called by the nodes of a cluster.',
  params: Type.Object({
    ...guest,
    connections: Type.String({
      maxLength: 500_000,
      confidential: true,
      description: 'Lines as conntrack saves them.',
    }),
  }),
  returns: Null(),
  permission: nodesOnly,
  proxyTo: 'node',
  extension: true,
});

export const qemuMigrationDisksSent = defineMethod({
  id: 'qemu.arrival.sent',
  verb: 'DELETE',
  path: targetTaskPath,
  description: 'Reports that all disks have been sent. Called by the nodes of a cluster.',
  params: Type.Object(guest),
  returns: Null(),
  permission: nodesOnly,
  proxyTo: 'node',
  extension: true,
});
