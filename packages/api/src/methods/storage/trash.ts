/** API methods for the trash, which holds removed guests and disks, and the states that restores and rollbacks replace. */
import { defineMethod } from '../../method.ts';
import { Bytes, Enum, Node, Texts, Type, Vmid } from '../../schema/types.ts';

const Optional = Type.Optional;
const entry = {
  node: Node(),
  id: Type.String({ pattern: '[0-9a-z]{1,32}', description: 'ID of the entry in the trash.' }),
};

/** Option of the requests that otherwise use the trash. */
export const permanent = Optional(
  Type.Boolean({ default: false, description: 'Delete the data at once, without the trash (extension).' }),
);

export const trashKinds = ['guest', 'disk', 'restore', 'rollback'] as const;
export type TrashKind = (typeof trashKinds)[number];

export const trashList = defineMethod({
  id: 'trash.list',
  verb: 'GET',
  path: '/cluster/trash',
  description: 'Entries in the trash of all nodes that the caller may restore, newest first.',
  params: Type.Object({ vmid: Optional(Vmid()) }),
  returns: Type.Array(
    Type.Object({
      id: Type.String(),
      node: Type.String({ description: 'Node that restores or deletes the entry.' }),
      kind: Enum(trashKinds, {
        description: 'A removed guest or disk, or the state of a guest before a restore or rollback.',
      }),
      vmid: Optional(Type.Integer({ description: 'VMID of the guest. Absent for a disk without a guest.' })),
      type: Optional(Enum(['qemu', 'lxc'])),
      name: Optional(Type.String({ description: 'Name of the guest.' })),
      uid: Optional(Type.String({ description: 'Permanent identity of the guest.' })),
      text: Type.String({ description: 'What the entry holds.' }),
      user: Type.String(),
      time: Type.Integer({ renderer: 'timestamp' }),
      expires: Optional(
        Type.Integer({
          renderer: 'timestamp',
          description: 'When it is deleted at the latest. Absent after a restore of the configuration.',
        }),
      ),
      size: Bytes('Used space.'),
      volumes: Type.Array(Type.String(), { description: 'IDs that its volumes had.' }),
      upid: Optional(Type.String({ description: 'The task that made the entry, if there was one.' })),
      'restore-vmid': Optional(
        Type.Integer({ description: 'For a removed guest, the VMID that a restore would give it now.' }),
      ),
      texts: Texts(),
    }),
  ),
  permission: { user: 'all' },
  extension: true,
});

export const trashRestore = defineMethod({
  id: 'trash.restore',
  verb: 'POST',
  path: '/nodes/{node}/trash/{id}',
  description:
    'Restores an entry. A disk returns as an unused disk. To undo a restore or rollback, a running guest is shut down and started again, and its present state goes to the trash. Requires the privilege that the removal required.',
  params: Type.Object({
    ...entry,
    vmid: Optional({
      ...Vmid(),
      description:
        'For a removed guest, its new VMID. Default: its former one if that is free, or else the next free one.',
    }),
  }),
  returns: Type.String(),
  permission: { user: 'all' },
  proxyTo: 'node',
  extension: true,
  task: { type: 'trashrestore', id: 'id' },
});

export const trashDelete = defineMethod({
  id: 'trash.delete',
  verb: 'DELETE',
  path: '/nodes/{node}/trash/{id}',
  description: 'Deletes an entry permanently. Requires the privilege that the removal required.',
  params: Type.Object(entry),
  returns: Type.String(),
  permission: { user: 'all' },
  proxyTo: 'node',
  extension: true,
  task: { type: 'trashdelete', id: 'id' },
});
