/**
 * API methods for maintaining container volumes. Proxmox VE offers these only as local commands on the node.
 */
import { defineMethod } from '../../method.ts';
import { lxcVolumeKeys } from '../../schema/lxc-config.ts';
import { Bytes, Enum, Node, Null, Type, Vmid } from '../../schema/types.ts';

const Optional = Type.Optional;
const guest = { node: Node(), vmid: Vmid() };
const guestOnly = Type.Object(guest);
const base = '/nodes/{node}/lxc/{vmid}';
const disk = { perm: '/vms/{vmid}', privs: ['VM.Config.Disk'] } as const;
/** Only node administrators may mount a container on the node or remove another task's lock. */
const administrator = { perm: '/', privs: ['Sys.Modify'] } as const;

const taskMethod = <const T extends string>(name: string, type: T) =>
  ({
    id: `lxc.${name}`,
    verb: 'POST',
    path: `${base}/${name}`,
    returns: Type.String(),
    proxyTo: 'node',
    extension: true,
    task: { type, id: 'vmid' },
    cli: { command: `pct ${name}`, args: ['vmid'] },
  }) as const;

export const lxcRescan = defineMethod({
  id: 'lxc.rescan',
  verb: 'POST',
  path: '/nodes/{node}/lxc/rescan',
  description:
    'Rescans the storages: updates the sizes of volumes in the configurations, and adds volumes that no configuration refers to as unused volumes.',
  params: Type.Object({
    node: Node(),
    vmid: Optional(
      Type.Integer({
        minimum: 100,
        maximum: 999_999_999,
        format: 'pve-vmid',
        description: 'Only this container. Default: all containers of the node.',
      }),
    ),
    dryrun: Optional(Type.Boolean({ default: false, description: 'Only report what would change.' })),
  }),
  returns: Type.String(),
  // The handler checks VM.Config.Disk on the container, or on /vms when all containers are rescanned.
  permission: { user: 'all' },
  proxyTo: 'node',
  extension: true,
  task: { type: 'vzrescan', id: 'vmid' },
  cli: { command: 'pct rescan' },
});

export const lxcTrim = defineMethod({
  ...taskMethod('fstrim', 'vzfstrim'),
  description: 'Discards unused blocks of the volumes (fstrim). The container can be running.',
  params: Type.Object({
    ...guest,
    'ignore-mountpoints': Optional(
      Type.Boolean({ default: false, description: 'Only the root file system.' }),
    ),
  }),
  permission: disk,
});

export const lxcCheck = defineMethod({
  ...taskMethod('fsck', 'vzfsck'),
  description:
    'Checks the file system of a raw volume of a stopped container and repairs errors that can be repaired safely.',
  params: Type.Object({
    ...guest,
    device: Optional(Enum(lxcVolumeKeys, { default: 'rootfs', description: 'rootfs or mp0, mp1, …' })),
    force: Optional(
      Type.Boolean({ default: false, description: 'Check even if the file system is marked clean.' }),
    ),
  }),
  permission: disk,
});

export const lxcMount = defineMethod({
  ...taskMethod('mount', 'vzmount'),
  description:
    'Mounts the volumes of a stopped container on the node. The container is locked until they are unmounted. The task log shows the path.',
  params: guestOnly,
  permission: administrator,
});

export const lxcUnmount = defineMethod({
  ...taskMethod('unmount', 'vzumount'),
  description: 'Unmounts volumes that `mount` mounted, and unlocks the container.',
  params: guestOnly,
  permission: administrator,
});

export const lxcUnlock = defineMethod({
  id: 'lxc.unlock',
  verb: 'POST',
  path: `${base}/unlock`,
  description:
    'Unlocks a container after an interrupted operation such as a backup or snapshot (root@pam only).',
  params: guestOnly,
  returns: Null(),
  permission: { user: 'all' },
  proxyTo: 'node',
  extension: true,
  cli: { command: 'pct unlock', args: ['vmid'] },
});

export const lxcDiskFree = defineMethod({
  id: 'lxc.df',
  verb: 'GET',
  path: `${base}/df`,
  description:
    'Space usage of the container volumes. For a stopped container, only their sizes are returned by default.',
  params: Type.Object({
    ...guestOnly.properties,
    measure: Optional(
      Type.Boolean({
        default: false,
        description: 'Also read the usage of a stopped container. Text output does so by default.',
      }),
    ),
  }),
  returns: Type.Array(
    Type.Object({
      key: Type.String({ description: 'rootfs or mp0, mp1, …' }),
      volume: Type.String(),
      mp: Type.String({ description: 'Path in the container.' }),
      size: Bytes(),
      used: Optional(Bytes()),
      available: Optional(Bytes()),
    }),
  ),
  permission: { perm: '/vms/{vmid}', privs: ['VM.Audit'] },
  proxyTo: 'node',
  extension: true,
  cli: { command: 'pct df', args: ['vmid'], columns: ['key', 'volume', 'size', 'used', 'available', 'mp'] },
});
