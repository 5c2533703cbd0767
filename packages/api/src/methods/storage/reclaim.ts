/** API methods for the disks, snapshots and backups that nothing removes automatically. */
import { defineMethod } from '../../method.ts';
import { Bit, Bytes, Enum, Node, type Static, StorageId, Texts, Type, Vmid } from '../../schema/types.ts';

const Optional = Type.Optional;
const base = '/nodes/{node}/storage/{storage}';
const onStorage = { node: Node(), storage: StorageId() };
const seesStorage = {
  perm: '/storage/{storage}',
  privs: ['Datastore.Audit', 'Datastore.AllocateSpace', 'Datastore.Allocate'],
  any: true,
} as const;

const Item = Type.Object({
  kind: Enum(['unused-disk', 'set-aside', 'snapshot', 'backup', 'unknown-disk']),
  name: Type.String({ description: 'Volume ID, or the name of the snapshot.' }),
  node: Type.String({ description: 'A node that can remove it.' }),
  storage: Optional(Type.String()),
  vmid: Optional(Type.Integer()),
  'guest-type': Optional(Enum(['qemu', 'lxc'])),
  used: Optional(
    Bytes(
      'Maximum space that the removal frees. For a snapshot, it is known only if the snapshot is a copy.',
    ),
  ),
  time: Optional(Type.Integer({ renderer: 'timestamp' })),
  'last-write': Optional(
    Type.Integer({ renderer: 'timestamp', description: 'Of a disk, if its storage records it.' }),
  ),
  active: Optional(Bit('The disk is open or was written recently, so it cannot be removed now.')),
  reason: Type.String({ description: 'Why nothing removes it.' }),
  last: Optional(Bit('The last usable backup of a deleted or replaced guest on this storage.')),
  adoptable: Optional(Bit('The caller can put it under the retention of the guest that has its VMID now.')),
  texts: Texts(),
});
export type ReclaimableItem = Static<typeof Item>;

const Unchecked = Type.Object({
  node: Type.String(),
  name: Optional(Type.String({ description: 'The storage, volume or VMID. Absent for a whole node.' })),
  reason: Type.String(),
  texts: Texts(),
});
export type UncheckedItem = Static<typeof Unchecked>;

const Report = Type.Object({
  items: Type.Array(Item),
  unknown: Optional(
    Type.Array(Item, {
      description: 'Disks and backups that this cluster has no record of. They may belong to another host.',
    }),
  ),
  unchecked: Type.Array(Unchecked, { description: 'What could not be checked, and may hold further items.' }),
});
export type ReclaimReport = Static<typeof Report>;

const SnapshotSize = Type.Object({
  volid: Type.String(),
  snapshot: Type.String(),
  used: Bytes('Allocated space.'),
});
export type SnapshotSize = Static<typeof SnapshotSize>;

export const reclaimable = defineMethod({
  id: 'cluster.reclaimable',
  verb: 'GET',
  path: '/cluster/reclaimable',
  description:
    'Unused and set-aside disks, old snapshots, and backups that no retention covers, on all nodes. Lists only what the caller may remove.',
  params: Type.Object({
    'snapshot-days': Optional(
      Type.Integer({ minimum: 0, default: 30, description: 'Minimum age of the listed snapshots in days.' }),
    ),
  }),
  returns: Report,
  permission: { user: 'all' },
  extension: true,
  cli: { command: 'pvesm reclaimable' },
});

export const reclaimCandidates = defineMethod({
  id: 'storage.reclaim.candidates',
  verb: 'GET',
  path: `${base}/reclaimable`,
  description:
    'Internal: the candidates on one storage. /cluster/reclaimable also considers the tasks of all nodes.',
  params: Type.Object(onStorage),
  returns: Type.Object({
    ...Report.properties,
    copies: Optional(
      Type.Array(SnapshotSize, { description: 'The snapshots that are copies of their volume.' }),
    ),
  }),
  permission: seesStorage,
  proxyTo: 'node',
  extension: true,
});

export const reclaimVolume = defineMethod({
  id: 'storage.reclaim.remove',
  verb: 'DELETE',
  path: `${base}/reclaimable`,
  description:
    'Removes a disk or backup if it is still reclaimable. Also requires the privileges to remove it directly.',
  params: Type.Object({
    ...onStorage,
    volume: Type.String({ maxLength: 1024, description: 'Volume ID or name.' }),
    'unknown-origin': Optional(
      Type.Boolean({
        default: false,
        description: 'Remove a volume of unknown origin. Confirms that no other host needs it.',
      }),
    ),
  }),
  returns: Type.String(),
  permission: seesStorage,
  proxyTo: 'node',
  extension: true,
  task: { type: 'imgreclaim', id: 'storage' },
  cli: { command: 'pvesm reclaim', args: ['storage', 'volume'] },
});

const Adoption = Type.Object({
  backups: Type.Array(
    Type.Object({
      volid: Type.String(),
      mark: Enum(['keep', 'remove'], { description: 'What the next prune does with the adopted backup.' }),
    }),
  ),
  digest: Type.String({ description: 'Identifies the guest, the backups and their marks.' }),
});
const adoption = {
  path: `${base}/backup-adoption`,
  returns: Adoption,
  permission: { perm: '/storage/{storage}', privs: ['Datastore.Allocate'] },
  proxyTo: 'node',
  extension: true,
} as const;

export const adoptionPreview = defineMethod({
  ...adoption,
  id: 'storage.adoption.preview',
  verb: 'GET',
  description:
    'The backups of earlier guests that a guest can adopt, and which of them the next prune would then remove.',
  params: Type.Object({ ...onStorage, vmid: Vmid() }),
  cli: { command: 'pvesm adoptable', args: ['storage', 'vmid'] },
});

export const adoptBackups = defineMethod({
  ...adoption,
  id: 'storage.adoption.create',
  verb: 'POST',
  description:
    'Puts the backups of earlier guests with a VMID under the retention of the guest that has it now. Also requires VM.Backup on the guest.',
  params: Type.Object({
    ...onStorage,
    vmid: Vmid(),
    digest: Optional(
      Type.String({ maxLength: 64, description: 'Refuse unless the preview still has this digest.' }),
    ),
  }),
  cli: { command: 'pvesm adopt-backups', args: ['storage', 'vmid'] },
});
