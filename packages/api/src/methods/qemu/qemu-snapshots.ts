/** API methods for VM snapshots. */

import { defineMethod } from '../../method.ts';
import { syncTimeOnResume } from '../../schema/qemu-options.ts';
import { Bit, Type } from '../../schema/types.ts';
import { description, expire, row, snapshotMethodParts, snapshotParams } from '../guests/guest-snapshots.ts';
import { permanent } from '../storage/trash.ts';

const Optional = Type.Optional;
const shared = snapshotMethodParts('qemu');

export const qemuSnapshots = defineMethod({
  ...shared.list,
  returns: Type.Array(Type.Object({ ...row, vmstate: Optional(Bit('Includes the memory.')) })),
  cli: {
    command: 'qm listsnapshot',
    args: ['vmid'],
    columns: ['name', 'parent', 'snaptime', 'vmstate', 'description'],
  },
});

export const qemuSnapshotCreate = defineMethod({
  ...shared.create,
  description: 'Takes a snapshot of all disks and the configuration.',
  params: Type.Object({
    ...snapshotParams,
    description,
    expire,
    vmstate: Optional(Type.Boolean({ description: 'Include the memory of a running guest.' })),
  }),
});

export const qemuSnapshotIndex = defineMethod(shared.index);

export const qemuSnapshotRemove = defineMethod(shared.delete);

export const qemuSnapshotConfig = defineMethod(shared.configGet);

export const qemuSnapshotUpdateConfig = defineMethod(shared.configSet);

export const qemuSnapshotRollback = defineMethod({
  ...shared.rollback,
  description: 'Rolls back disks and configuration to a snapshot. The present state goes to the trash.',
  params: Type.Object({
    ...snapshotParams,
    'sync-time-on-resume': syncTimeOnResume,
    permanent,
    start: Optional(
      Type.Boolean({
        default: false,
        description:
          'Start the virtual machine after the rollback. It always resumes if the snapshot includes its memory.',
      }),
    ),
  }),
});
