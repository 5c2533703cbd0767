/** API methods for the volumes that were kept because nothing justified deleting them. */
import { defineMethod } from '../../method.ts';
import { Bytes, Node, StorageId, Texts, Type, Vmid } from '../../schema/types.ts';

const Optional = Type.Optional;
const base = '/nodes/{node}/storage/{storage}/set-aside';
const permission = { perm: '/storage/{storage}', privs: ['Datastore.Allocate'] } as const;

export const setAsideList = defineMethod({
  id: 'storage.set-aside.list',
  verb: 'GET',
  path: base,
  description: 'Disks that were set aside instead of deleted, and other disks that no guest uses.',
  params: Type.Object({ node: Node(), storage: StorageId() }),
  returns: Type.Array(
    Type.Object({
      volid: Type.String(),
      format: Type.String(),
      size: Bytes('Virtual size.'),
      used: Bytes('Used space.'),
      reason: Type.String({ description: 'Why the volume was kept.' }),
      time: Optional(Type.Integer({ renderer: 'timestamp', description: 'When it was set aside.' })),
      trash: Optional(Type.String({ description: 'ID of its entry, if the volume is in the trash.' })),
      expires: Optional(Type.Integer({ renderer: 'timestamp', description: 'When the trash deletes it.' })),
      vmid: Optional(Type.Integer({ description: 'VMID that its guest had.' })),
      'guest-type': Optional(Type.String({ description: 'qemu or lxc.' })),
      'guest-name': Optional(Type.String()),
      'guest-uid': Optional(Type.String()),
      texts: Texts(),
    }),
  ),
  permission,
  proxyTo: 'node',
  extension: true,
  cli: {
    command: 'pvesm set-aside',
    args: ['storage'],
    columns: ['volid', 'size', 'used', 'time', 'reason'],
  },
});

export const setAsideRecover = defineMethod({
  id: 'storage.set-aside.recover',
  verb: 'POST',
  path: base,
  description:
    'Adds a set-aside or unused volume to a guest on this node as an unused disk. Also requires VM.Config.Disk on the guest.',
  params: Type.Object({
    node: Node(),
    storage: StorageId(),
    volume: Type.String({ maxLength: 1024, description: 'Volume ID or name.' }),
    vmid: Vmid(),
  }),
  returns: Type.String(),
  permission,
  proxyTo: 'node',
  extension: true,
  task: { type: 'imgrecover', id: 'vmid' },
  cli: { command: 'pvesm recover', args: ['storage', 'volume', 'vmid'] },
});
