/** API methods for storage definitions, status and content. */

import { defineMethod } from '../../method.ts';
import { storageFixedOptions, storageOptions, storageServerOptions } from '../../schema/storage-options.ts';
import {
  Bit,
  Bytes,
  Digest,
  Enum,
  Format,
  Node,
  Null,
  StorageId,
  Subdirs,
  Texts,
  Type,
  Vmid,
} from '../../schema/types.ts';
import { permanent } from './trash.ts';

const Optional = Type.Optional;
const storageParams = { node: Node(), storage: StorageId() };
const base = '/nodes/{node}/storage/{storage}';
const readPermission = {
  perm: '/storage/{storage}',
  privs: ['Datastore.Audit', 'Datastore.AllocateSpace'],
  any: true,
} as const;
const allocatePermission = { perm: '/storage', privs: ['Datastore.Allocate'] } as const;
const storageType = { description: 'Type of the storage. The available types depend on the node.' };

/** Storage definition in a response. Type-specific properties appear next to the name, type and digest. */
const Definition = Type.Object(
  {
    storage: Type.String(),
    type: Type.String(),
    content: Optional(Type.String()),
    digest: Optional(Type.String()),
  },
  { additionalProperties: true },
);
const SaveResult = Type.Object({
  storage: Type.String(),
  type: Type.String(),
  config: Optional(Type.Object({}, { additionalProperties: true })),
});

export const storageList = defineMethod({
  id: 'storage.list',
  verb: 'GET',
  path: '/storage',
  description: 'Definitions of the storages that the caller may view or use.',
  params: Type.Object({ type: Optional(Type.String({ description: 'Only storages of this type.' })) }),
  returns: Type.Array(Definition),
  permission: { user: 'all' },
});

export const storageCreate = defineMethod({
  id: 'storage.create',
  verb: 'POST',
  dryRun: 'documents',
  path: '/storage',
  description: 'Adds a storage and activates it on this node.',
  params: Type.Object({
    type: Type.String(storageType),
    storage: StorageId(),
    ...storageFixedOptions,
    ...storageServerOptions,
    ...storageOptions,
  }),
  returns: SaveResult,
  permission: allocatePermission,
  cli: { command: 'pvesm add', args: ['type', 'storage'] },
});

export const storageRead = defineMethod({
  id: 'storage.read',
  verb: 'GET',
  path: '/storage/{storage}',
  description: 'The definition of a storage.',
  params: Type.Object({ storage: StorageId() }),
  returns: Definition,
  permission: { perm: '/storage/{storage}', privs: ['Datastore.Allocate'] },
});

export const storageUpdate = defineMethod({
  id: 'storage.update',
  verb: 'PUT',
  dryRun: 'documents',
  path: '/storage/{storage}',
  description: 'Changes the definition of a storage.',
  params: Type.Object({
    storage: StorageId(),
    ...storageServerOptions,
    ...storageOptions,
    delete: Optional(Format('pve-configid-list', { maxLength: 4096, description: 'Properties to remove.' })),
    digest: Optional(Digest()),
  }),
  returns: SaveResult,
  permission: allocatePermission,
  cli: { command: 'pvesm set', args: ['storage'] },
});

export const storageDelete = defineMethod({
  id: 'storage.delete',
  verb: 'DELETE',
  dryRun: 'documents',
  path: '/storage/{storage}',
  description: 'Removes the definition of a storage. Its content is kept.',
  params: Type.Object({ storage: StorageId(), digest: Optional(Digest()) }),
  returns: Null(),
  permission: allocatePermission,
  cli: { command: 'pvesm remove', args: ['storage'] },
});

const state = {
  type: Type.String(),
  content: Type.String({ description: 'Comma-separated content types.' }),
  active: Optional(Bit('The storage is online on this node.')),
  enabled: Optional(Bit()),
  shared: Optional(Bit()),
  total: Optional(Bytes()),
  used: Optional(Bytes()),
  avail: Optional(Bytes()),
};

export const nodeStorageList = defineMethod({
  id: 'storage.node.list',
  verb: 'GET',
  path: '/nodes/{node}/storage',
  description: 'Storages of a node with their usage.',
  params: Type.Object({
    node: Node(),
    storage: Optional(StorageId('Only this storage.')),
    content: Optional(
      Format('pve-storage-content-list', {
        description: 'Only storages that support one of these content types.',
      }),
    ),
    enabled: Optional(Type.Boolean({ default: false, description: 'Only storages that are not disabled.' })),
    format: Optional(Type.Boolean({ default: false, description: 'Include the supported image formats.' })),
    target: Optional(
      Format('pve-node', {
        description: 'Only shared storages that are also available on this other node.',
      }),
    ),
  }),
  returns: Type.Array(
    Type.Object({
      storage: Type.String(),
      ...state,
      used_fraction: Optional(Type.Number({ description: '0..1' })),
      formats: Optional(Type.Object({ default: Type.String(), supported: Type.Array(Type.String()) })),
      format: Optional(
        Type.Array(Type.Union([Type.Record(Type.String(), Bit()), Type.String()]), {
          description: 'The older form of formats: the set of supported formats, followed by the default.',
        }),
      ),
      select_existing: Optional(Bit('Guests can only use existing volumes.')),
      'backup-target': Optional(
        Bit('A backup job writes to this storage, and it is not `local` (extension).'),
      ),
    }),
  ),
  permission: { user: 'all' },
  proxyTo: 'node',
  cli: {
    command: 'pvesm status',
    columns: ['storage', 'type', 'active', 'total', 'used', 'avail', 'used_fraction'],
  },
});

export const nodeStorageIndex = defineMethod({
  id: 'storage.node.index',
  verb: 'GET',
  path: base,
  description: 'Directory of a storage.',
  params: Type.Object(storageParams),
  returns: Subdirs(),
  permission: readPermission,
});

export const nodeStorageStatus = defineMethod({
  id: 'storage.node.status',
  verb: 'GET',
  path: `${base}/status`,
  description: 'Status and usage of a storage.',
  params: Type.Object(storageParams),
  returns: Type.Object({
    ...state,
    features: Optional(
      Type.Array(Enum(['snapshots', 'clones', 'thin', 'shared']), {
        description: 'Features for disks of virtual machines. Absent if the storage is offline.',
      }),
    ),
    provisioned: Optional(
      Type.Integer({ description: 'Total size of all disks on a thin storage, in bytes.' }),
    ),
    metadata: Optional(
      Type.Number({ description: 'Used fraction of the metadata space of a thin pool, from 0 to 1.' }),
    ),
    'nearly-full': Optional(Bit('Tasks that fill volumes of this storage are paused.')),
  }),
  permission: readPermission,
  proxyTo: 'node',
});

export const nodeStorageIdentity = defineMethod({
  id: 'storage.node.identity',
  verb: 'GET',
  path: `${base}/identity`,
  description: 'Identifies the backend of a storage: two storages with the same ID hold the same volumes.',
  params: Type.Object(storageParams),
  returns: Type.Object({ id: Type.String(), type: Type.String() }),
  permission: readPermission,
  proxyTo: 'node',
});

export const nodeStorageAcceptDisk = defineMethod({
  id: 'storage.node.acceptDisk',
  verb: 'POST',
  path: `${base}/accept-disk`,
  description:
    'Makes a folder storage use the file system that is now at its path on this node, after a move to another disk.',
  extension: true,
  params: Type.Object(storageParams),
  returns: Null(),
  permission: allocatePermission,
  proxyTo: 'node',
  cli: { command: 'pvesm accept-disk', args: ['storage'] },
});

export const volumeList = defineMethod({
  id: 'storage.content.list',
  verb: 'GET',
  path: `${base}/content`,
  description: 'Volumes of a storage that the caller can view.',
  params: Type.Object({
    ...storageParams,
    content: Optional(Format('pve-storage-content', { description: 'Only volumes of this content type.' })),
    vmid: Optional(Vmid()),
  }),
  returns: Type.Array(
    Type.Object({
      volid: Type.String(),
      content: Type.String(),
      vtype: Optional(
        Type.String({ description: 'Like content, but vm-vol, vm-state or ct-vol for a volume of a guest.' }),
      ),
      subtype: Optional(Enum(['qemu', 'lxc', 'unknown'], { description: 'Guest type of a backup.' })),
      format: Type.String(),
      size: Bytes('Virtual size of an image, or size of the file.'),
      used: Optional(Bytes('Used space.')),
      ctime: Optional(Type.Integer({ description: 'Creation time in seconds since the epoch.' })),
      vmid: Optional(Type.Integer({ description: 'Guest that owns the volume.' })),
      orphaned: Optional(Bit('No guest uses the disk (extension).')),
      parent: Optional(Type.String({ description: 'Volume that this one is a linked clone of.' })),
      notes: Optional(Type.String()),
      protected: Optional(Bit()),
      'boot-test': Optional(
        Type.Object(
          {
            time: Type.Integer({ renderer: 'timestamp' }),
            seconds: Optional(Type.Integer({ description: 'Time to boot.' })),
            problem: Optional(Type.String({ description: 'Reason of the failure.' })),
            node: Optional(
              Type.String({ description: 'Node that ran the test, if it is the last one of the guest.' }),
            ),
            texts: Texts(),
          },
          { description: 'The last boot test of the backup (extension).' },
        ),
      ),
      'immutable-until': Optional(
        Type.Integer({
          renderer: 'timestamp',
          description:
            'Time until which the backup cannot be removed, in seconds since the epoch (extension).',
        }),
      ),
      encrypted: Optional(Type.String({ description: 'Fingerprint of the key of an encrypted backup.' })),
      unreadable: Optional(
        Type.String({
          description: 'Why the backup cannot be read. Its size and attributes are then unknown (extension).',
        }),
      ),
      damaged: Optional(
        Bit(
          "The backup is incomplete, or needs a chunk that a verification found damaged. Only a guest's latest backups are checked (extension).",
        ),
      ),
      verification: Optional(
        Type.Object(
          { state: Enum(['ok', 'failed']) },
          { description: 'Result of the last verification of a deduplicated backup.' },
        ),
      ),
    }),
  ),
  permission: readPermission,
  proxyTo: 'node',
  cli: { command: 'pvesm list', args: ['storage'], columns: ['volid', 'format', 'content', 'size', 'vmid'] },
});

export const volumeAllocate = defineMethod({
  id: 'storage.content.create',
  verb: 'POST',
  path: `${base}/content`,
  description: 'Creates an empty disk image and returns its volume ID.',
  params: Type.Object({
    ...storageParams,
    vmid: Vmid(),
    filename: Type.String({
      description: "Name of the image (vm-100-disk-1.qcow2); '' for the next free one.",
    }),
    size: Type.String({
      pattern: '\\d+[MG]?',
      description: 'Size in KiB, or with the suffix M or G in MiB or GiB.',
    }),
    format: Optional(
      Enum(['raw', 'qcow2', 'subvol', 'vmdk', 'luks'], { requires: 'size', description: 'Image format.' }),
    ),
  }),
  returns: Type.String(),
  permission: { perm: '/storage/{storage}', privs: ['Datastore.AllocateSpace'] },
  proxyTo: 'node',
  cli: { command: 'pvesm alloc', args: ['storage', 'vmid', 'filename', 'size'] },
});

const volume = {
  node: Node(),
  storage: Optional(StorageId('The storage; can also be given as the prefix of the volume.')),
  volume: Type.String({ description: 'Volume ID, or volume name in the storage.' }),
};

export const volumeInfo = defineMethod({
  id: 'storage.content.info',
  verb: 'GET',
  path: `${base}/content/{volume}`,
  description: 'Details of a volume.',
  params: Type.Object(volume),
  returns: Type.Object({
    path: Type.String(),
    size: Bytes(),
    used: Bytes(),
    format: Type.String(),
    notes: Optional(Type.String()),
    protected: Optional(Bit()),
  }),
  permission: { user: 'all' },
  proxyTo: 'node',
});

export const volumeUpdate = defineMethod({
  id: 'storage.content.update',
  verb: 'PUT',
  path: `${base}/content/{volume}`,
  description: 'Changes the notes and the protection of a volume.',
  params: Type.Object({
    ...volume,
    notes: Optional(Type.String({ confidential: true, maxLength: 64 * 1024 })),
    protected: Optional(Type.Boolean()),
  }),
  returns: Null(),
  permission: { user: 'all' },
  proxyTo: 'node',
});

export const volumeDelete = defineMethod({
  id: 'storage.content.delete',
  verb: 'DELETE',
  path: `${base}/content/{volume}`,
  description: 'Removes a volume. Returns the task, or null if it finished within the delay.',
  params: Type.Object({
    ...volume,
    delay: Optional(Type.Integer({ minimum: 1, maximum: 30, description: 'Seconds to wait for the task.' })),
    permanent,
  }),
  returns: Type.Union([Type.String(), Type.Null()]),
  permission: { user: 'all' },
  proxyTo: 'node',
  task: { type: 'imgdel', id: 'storage' },
  cli: { command: 'pvesm free', args: ['volume'] },
});

export const volumeCopy = defineMethod({
  id: 'storage.content.copy',
  verb: 'POST',
  path: `${base}/content/{volume}`,
  description:
    'Copies a volume to another volume ID, on this node or another one. Requires Datastore.Allocate on both storages; only root@pam can copy snippets.',
  params: Type.Object({
    ...volume,
    target: Type.String({ description: 'Volume ID of the copy, or its name on the same storage.' }),
    target_node: Optional(Format('pve-node', { description: 'Node of the copy. Default: this node.' })),
    delete: Optional(
      Type.Boolean({ default: false, description: 'Remove the original after the copy (extension).' }),
    ),
  }),
  returns: Type.String(),
  permission: { perm: '/storage/{storage}', privs: ['Datastore.Allocate'] },
  proxyTo: 'node',
  task: { type: 'imgcopy', id: 'storage' },
});

export const volumePath = defineMethod({
  id: 'storage.volumePath',
  verb: 'GET',
  path: '/nodes/{node}/volume-path',
  description:
    'Returns the path of a volume in the file system of the node. The volume does not need to exist.',
  params: Type.Object({ node: Node(), volume: Type.String({ description: 'Volume ID.' }) }),
  returns: Type.String(),
  permission: { user: 'all' },
  proxyTo: 'node',
  extension: true,
  cli: { command: 'pvesm path', args: ['volume'] },
});
