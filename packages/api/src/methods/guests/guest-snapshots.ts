/** Parameters, results and permissions that the snapshot methods of VMs and containers share. */
import { Bit, Format, Node, Type, Vmid } from '../../schema/types.ts';

const Optional = Type.Optional;

export const guest = { node: Node(), vmid: Vmid() };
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
  running: Optional(Bit()),
  digest: Optional(Type.String()),
};

export const deleteSnapshotParams = Type.Object({
  ...snapshotParams,
  force: Optional(
    Type.Boolean({ description: 'Remove the snapshot from the configuration even if the disks keep it.' }),
  ),
});

export const snapshotPermission = { perm: '/vms/{vmid}', privs: ['VM.Snapshot'] } as const;
export const readSnapshotPermission = {
  perm: '/vms/{vmid}',
  privs: ['VM.Snapshot', 'VM.Snapshot.Rollback', 'VM.Audit'],
  any: true,
} as const;
export const rollbackPermission = {
  perm: '/vms/{vmid}',
  privs: ['VM.Snapshot', 'VM.Snapshot.Rollback'],
  any: true,
} as const;
