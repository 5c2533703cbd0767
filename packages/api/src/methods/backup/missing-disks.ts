/** API methods that restore the missing disks of all guests of a node, as after `ryokan restore-node`. */
import { defineMethod } from '../../method.ts';
import { Bit, Enum, Format, Node, type Static, StorageId, Texts, Type } from '../../schema/types.ts';

const Optional = Type.Optional;

const selection = {
  node: Node(),
  vms: Optional(Format('pve-vmid-list', { description: 'Only these guests.' })),
  'target-storage': Optional(
    StorageId('Storage for the restored disks. Default: the one that each was backed up from.'),
  ),
};

const common = {
  path: '/nodes/{node}/vzdump/missing-disks',
  permission: { perm: '/', privs: ['Sys.Modify', 'Datastore.Allocate'] },
  proxyTo: 'node',
  extension: true,
} as const;

const Guest = Type.Object({
  vmid: Type.Integer(),
  type: Enum(['qemu', 'lxc']),
  name: Optional(Type.String()),
  template: Bit(),
  disks: Type.Array(Type.String(), { description: 'Config keys of the disks to restore.' }),
  backup: Optional(
    Type.String({ description: 'The newest usable backup. Absent if nothing can be restored.' }),
  ),
  time: Optional(Type.Integer({ renderer: 'timestamp', description: 'Time of that backup.' })),
  problem: Optional(Type.String({ description: 'Why some or all of the missing disks cannot be restored.' })),
  texts: Texts(),
});
export type GuestWithMissingDisks = Static<typeof Guest>;

const Plan = Type.Object({
  guests: Type.Array(Guest, { description: 'In the order of the restore: templates, then by start order.' }),
  warnings: Type.Array(Type.Object({ message: Type.String(), texts: Texts() })),
});
export type MissingDisksPlan = Static<typeof Plan>;

export const missingDisksPlan = defineMethod({
  ...common,
  id: 'backup.missingDisks.plan',
  verb: 'GET',
  description:
    'The guests whose disks are missing, and the backups to restore them from. Requires VM.Backup on each guest.',
  params: Type.Object(selection),
  returns: Plan,
  cli: { command: 'vzdump missing-disks' },
});

export const missingDisksRestore = defineMethod({
  ...common,
  id: 'backup.missingDisks.restore',
  verb: 'POST',
  description:
    'Restores the missing disks of all guests from their newest usable backups. Configurations and intact disks are kept. Repeat it to continue after an interruption.',
  params: Type.Object({
    ...selection,
    start: Optional(
      Type.Boolean({ default: false, description: 'Start each restored guest that has the option onboot.' }),
    ),
  }),
  returns: Type.String(),
  task: { type: 'restoremissing' },
  cli: { command: 'vzdump restore-missing' },
});
