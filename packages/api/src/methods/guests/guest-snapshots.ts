/** The parts of the snapshot methods that VMs and containers share. */
import { Bit, Format, Null, Type } from '../../schema/types.ts';
import { guest, guestKinds } from './guest-methods.ts';

const Optional = Type.Optional;

const snapname = Format('pve-configid', { maxLength: 40, description: 'Name of the snapshot.' });
export const snapshotParams = { ...guest, snapname };
export const description = Optional(Type.String({ description: 'Notes.' }));
export const expire = Optional(
  Type.String({
    maxLength: 64,
    description:
      'When to remove the snapshot: a duration such as 12h, 7d or 4w, seconds since the epoch, or never. Any value takes the snapshot out of the retention of its job (extension).',
  }),
);

export const row = {
  name: Type.String(),
  description: Type.String(),
  parent: Optional(Type.String()),
  snaptime: Optional(Type.Integer({ description: 'Seconds since the epoch.' })),
  snapstate: Optional(Type.String()),
  job: Optional(Type.String({ description: 'ID of the job that created the snapshot (extension).' })),
  expire: Optional(
    Type.Integer({ description: 'Time of the removal, in seconds since the epoch (extension).' }),
  ),
  excluded: Optional(
    Type.String({
      description:
        'The mount points of a container that the snapshot leaves out, because they are directories or devices of the node. Separated by commas (extension).',
    }),
  ),
  running: Optional(Bit()),
  digest: Optional(Type.String()),
};

const deleteSnapshotParams = Type.Object({
  ...snapshotParams,
  force: Optional(
    Type.Boolean({ description: 'Remove the snapshot from the configuration even if the disks keep it.' }),
  ),
});

const snapshotPermission = { perm: '/vms/{vmid}', privs: ['VM.Snapshot'] } as const;
const readSnapshotPermission = {
  perm: '/vms/{vmid}',
  privs: ['VM.Snapshot', 'VM.Snapshot.Rollback', 'VM.Audit'],
  any: true,
} as const;
const rollbackPermission = {
  perm: '/vms/{vmid}',
  privs: ['VM.Snapshot', 'VM.Snapshot.Rollback'],
  any: true,
} as const;

export function snapshotMethodParts(type: keyof typeof guestKinds) {
  const { command, taskPrefix, noun } = guestKinds[type];
  const base = `/nodes/{node}/${type}/{vmid}/snapshot`;
  return {
    list: {
      id: `${type}.snapshot.list`,
      verb: 'GET',
      path: base,
      description: `Snapshots of the ${noun}, and its current state.`,
      params: Type.Object(guest),
      permission: { perm: '/vms/{vmid}', privs: ['VM.Audit'] },
      proxyTo: 'node',
    },
    create: {
      id: `${type}.snapshot.create`,
      verb: 'POST',
      path: base,
      returns: Type.String(),
      permission: snapshotPermission,
      proxyTo: 'node',
      task: { type: `${taskPrefix}snapshot`, id: 'vmid' },
      cli: { command: `${command} snapshot`, args: ['vmid', 'snapname'] },
    },
    index: {
      id: `${type}.snapshot.index`,
      verb: 'GET',
      path: `${base}/{snapname}`,
      description: 'Directory of a snapshot.',
      params: Type.Object(snapshotParams),
      returns: Type.Array(Type.Object({ cmd: Type.String() })),
      permission: { user: 'all' },
      proxyTo: 'node',
    },
    delete: {
      id: `${type}.snapshot.delete`,
      verb: 'DELETE',
      path: `${base}/{snapname}`,
      description: 'Deletes a snapshot. The current state and other snapshots are kept.',
      params: deleteSnapshotParams,
      returns: Type.String(),
      permission: snapshotPermission,
      proxyTo: 'node',
      task: { type: `${taskPrefix}delsnapshot`, id: 'vmid' },
      cli: { command: `${command} delsnapshot`, args: ['vmid', 'snapname'] },
    },
    configGet: {
      id: `${type}.snapshot.config.get`,
      verb: 'GET',
      path: `${base}/{snapname}/config`,
      description: 'The configuration stored in a snapshot.',
      params: Type.Object(snapshotParams),
      returns: Type.Object({}, { additionalProperties: true }),
      permission: readSnapshotPermission,
      proxyTo: 'node',
    },
    configSet: {
      id: `${type}.snapshot.config.set`,
      verb: 'PUT',
      dryRun: 'documents',
      path: `${base}/{snapname}/config`,
      description: 'Changes the notes or the expiry of a snapshot.',
      cli: { command: `${command} setsnapshot`, args: ['vmid', 'snapname'] },
      params: Type.Object({ ...snapshotParams, description, expire }),
      returns: Null(),
      permission: snapshotPermission,
      proxyTo: 'node',
    },
    rollback: {
      id: `${type}.snapshot.rollback`,
      verb: 'POST',
      path: `${base}/{snapname}/rollback`,
      returns: Type.String(),
      permission: rollbackPermission,
      proxyTo: 'node',
      task: { type: `${taskPrefix}rollback`, id: 'vmid' },
      cli: { command: `${command} rollback`, args: ['vmid', 'snapname'] },
    },
  } as const;
}
