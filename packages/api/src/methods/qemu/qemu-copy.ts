/**
 * API methods for cloning VMs, converting them to templates, and moving their disks to another storage,
 * format or VM.
 */
import { defineMethod } from '../../method.ts';
import { qemuUnusedKeys, qemuVolumeKeys } from '../../schema/qemu-config.ts';
import { Bit, Enum, Format, Node, Type } from '../../schema/types.ts';
import {
  cloneParams,
  clonePermission,
  guest,
  moveParams,
  otherVmid,
  snapname,
} from '../guests/guest-copies.ts';

const Optional = Type.Optional;
const base = '/nodes/{node}/qemu/{vmid}';

const format = Optional(
  Enum(['raw', 'qcow2', 'vmdk', 'luks'], {
    description: 'Format of the new volumes if the storage supports it. Default: the current format.',
  }),
);

export const qemuClone = defineMethod({
  id: 'qemu.clone',
  assigns: 'newid',
  verb: 'POST',
  path: `${base}/clone`,
  description:
    'Clones a virtual machine or template. A linked clone shares data with the disks of the template; a full clone is independent.',
  params: Type.Object({
    ...cloneParams,
    name: Optional(Format('dns-name', { description: 'Name of the clone. Default: Copy-of-VM-…' })),
    format,
  }),
  returns: Type.String(),
  permission: clonePermission,
  proxyTo: 'node',
  task: { type: 'qmclone', id: 'vmid' },
  cli: { command: 'qm clone', args: ['vmid', 'newid'] },
});

export const qemuTemplate = defineMethod({
  id: 'qemu.template',
  verb: 'POST',
  path: `${base}/template`,
  description: 'Converts a stopped virtual machine to a template. A template can be cloned, but not started.',
  params: Type.Object({
    ...guest,
    disk: Optional(Enum(qemuVolumeKeys, { description: 'Convert only this disk to a base image.' })),
  }),
  returns: Type.String(),
  permission: { perm: '/vms/{vmid}', privs: ['VM.Allocate'] },
  proxyTo: 'node',
  task: { type: 'qmtemplate', id: 'vmid' },
  cli: { command: 'qm template', args: ['vmid'] },
});

export const qemuMoveDisk = defineMethod({
  id: 'qemu.move-disk',
  verb: 'POST',
  path: `${base}/move_disk`,
  description:
    'Moves a disk to another storage or format, or reassigns it to another virtual machine. The guest can be running, except when the disk is reassigned.',
  params: Type.Object({
    ...guest,
    disk: Enum([...qemuVolumeKeys, ...qemuUnusedKeys], { description: 'Disk to move.' }),
    format,
    ...moveParams,
    'target-disk': Optional(
      Enum([...qemuVolumeKeys, ...qemuUnusedKeys], {
        description: 'Key of the disk in the target virtual machine. Default: the current key.',
      }),
    ),
  }),
  returns: Type.String(),
  permission: { perm: '/vms/{vmid}', privs: ['VM.Config.Disk'] },
  proxyTo: 'node',
  task: { type: 'qmmove', id: 'vmid' },
  cli: {
    command: 'qm disk move',
    args: ['vmid', 'disk', 'storage'],
    aliases: ['qm move_disk', 'qm move-disk'],
  },
});

export const qemuFeature = defineMethod({
  id: 'qemu.feature',
  verb: 'GET',
  path: `${base}/feature`,
  description:
    'Reports whether the disks of a virtual machine support snapshots, linked clones or full clones.',
  params: Type.Object({
    ...guest,
    feature: Enum(['snapshot', 'clone', 'copy'], {
      description: 'clone: linked clones; copy: full clones.',
    }),
    snapname: snapname('Check the disks of this snapshot.'),
  }),
  returns: Type.Object({ hasFeature: Bit(), nodes: Type.Array(Type.String()) }),
  permission: { perm: '/vms/{vmid}', privs: ['VM.Audit'] },
  proxyTo: 'node',
});

export const qemuRescan = defineMethod({
  id: 'qemu.rescan',
  verb: 'POST',
  path: '/nodes/{node}/qemu/rescan',
  description:
    'Rescans the storages: updates the sizes of disks in the configurations, and adds volumes that no configuration refers to as unused disks.',
  params: Type.Object({
    node: Node(),
    vmid: Optional(otherVmid('Only this virtual machine. Default: all virtual machines of the node.')),
    dryrun: Optional(Type.Boolean({ default: false, description: 'Only report what would change.' })),
  }),
  returns: Type.String(),
  // The handler checks VM.Config.Disk on the VM, or on /vms when all VMs are rescanned.
  permission: { user: 'all' },
  proxyTo: 'node',
  extension: true,
  task: { type: 'qmrescan', id: 'vmid' },
  cli: { command: 'qm disk rescan', aliases: ['qm rescan'] },
});
