/** API methods for container snapshots. */

import { defineMethod } from '../../method.ts';
import { Type } from '../../schema/types.ts';
import { description, expire, row, snapshotMethodParts, snapshotParams } from '../guests/guest-snapshots.ts';
import { permanent } from '../storage/trash.ts';

const shared = snapshotMethodParts('lxc');

export const lxcSnapshots = defineMethod({
  ...shared.list,
  returns: Type.Array(Type.Object(row)),
  cli: {
    command: 'pct listsnapshot',
    args: ['vmid'],
    columns: ['name', 'parent', 'snaptime', 'description'],
  },
});

export const lxcSnapshotTake = defineMethod({
  ...shared.create,
  description:
    'Takes a snapshot of all volumes and the configuration. A running container is frozen during the snapshot. Mounted directories of the node are left out.',
  params: Type.Object({ ...snapshotParams, description, expire }),
});

export const lxcSnapshotIndex = defineMethod(shared.index);

export const lxcSnapshotRemove = defineMethod(shared.delete);

export const lxcSnapshotConfig = defineMethod(shared.configGet);

export const lxcSnapshotDescribe = defineMethod(shared.configSet);

export const lxcSnapshotRollback = defineMethod({
  ...shared.rollback,
  description:
    'Stops the container and rolls back its volumes and configuration to a snapshot. The present state goes to the trash.',
  params: Type.Object({
    ...snapshotParams,
    permanent,
    start: Type.Optional(Type.Boolean({ default: false, description: 'Start the container afterwards.' })),
  }),
});
