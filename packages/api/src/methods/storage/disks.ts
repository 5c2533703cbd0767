/** API methods for listing a node's disks and their usage, and for creating storages on unused disks. */
import { defineMethod } from '../../method.ts';
import { Bit, Bytes, Enum, Format, Node, StorageId, Type } from '../../schema/types.ts';

const Optional = Type.Optional;
const base = '/nodes/{node}/disks';
const audit = { perm: '/', privs: ['Sys.Audit'] } as const;
const modify = { perm: '/', privs: ['Sys.Modify'] } as const;
const device = (description: string) => Type.String({ pattern: '/dev/[a-zA-Z0-9/]+', description });
const name = StorageId('Name of the storage and of the objects created for it.');
const addStorage = Optional(
  Type.Boolean({
    default: false,
    description: 'Also add a storage that uses it. Requires Datastore.Allocate.',
  }),
);
const cleanup = {
  'cleanup-config': Optional(
    Type.Boolean({ default: false, description: 'Also remove the storages on this node that use it.' }),
  ),
  'cleanup-disks': Optional(Type.Boolean({ default: false, description: 'Also wipe its disks.' })),
};

export const disksIndex = defineMethod({
  id: 'disks.index',
  verb: 'GET',
  path: base,
  description: 'Directory of the disks of a node.',
  params: Type.Object({ node: Node() }),
  returns: Type.Array(Type.Object({ name: Type.String() })),
  permission: { user: 'all' },
});

export const disksList = defineMethod({
  id: 'disks.list',
  verb: 'GET',
  path: `${base}/list`,
  description: 'Disks of a node with model, serial number, health and usage.',
  params: Type.Object({
    node: Node(),
    'include-partitions': Optional(Type.Boolean({ default: false, description: 'Include partitions.' })),
    skipsmart: Optional(
      Type.Boolean({ default: false, description: 'Do not query the health of the disks.' }),
    ),
    type: Optional(
      Enum(['unused', 'journal_disks'], {
        description:
          '`unused`: only disks that a storage can be created on. `journal_disks`: also those that can take the database of an OSD.',
      }),
    ),
  }),
  returns: Type.Array(
    Type.Object({
      devpath: Type.String(),
      type: Type.String({ description: 'hdd, ssd, nvme, usb or partition.' }),
      size: Bytes(),
      rpm: Optional(Type.Integer({ description: '0 for an SSD, and -1 if the speed is unknown.' })),
      by_id_link: Optional(Type.String({ description: 'Stable path of the disk below /dev/disk/by-id.' })),
      gpt: Bit('The disk has a GUID partition table.'),
      mounted: Bit(),
      used: Optional(Type.String({ description: 'Usage of the disk. Absent if the disk is unused.' })),
      usage: Optional(
        Type.String({ description: 'Comma-separated mount points, volume groups and pools on the disk.' }),
      ),
      model: Optional(Type.String()),
      serial: Optional(Type.String()),
      vendor: Optional(Type.String()),
      wwn: Optional(Type.String()),
      transport: Optional(Type.String({ description: 'For example sata, nvme or iscsi.' })),
      parent: Optional(Type.String({ description: 'The disk of a partition.' })),
      health: Optional(Type.String({ description: 'PASSED, OK, FAILED or UNKNOWN.' })),
      wearout: Optional(
        Type.Union([Type.Number(), Type.String()], {
          description: 'Remaining lifetime of an SSD in percent, or N/A.',
        }),
      ),
      osdid: Type.Integer({ description: 'Ceph OSD on the disk; -1: none.' }),
      'osdid-list': Type.Union([Type.Array(Type.Integer()), Type.Null()]),
    }),
  ),
  permission: { or: [audit, { perm: '/nodes/{node}', privs: ['Sys.Audit'] }] },
  proxyTo: 'node',
});

export const disksSmart = defineMethod({
  id: 'disks.smart',
  verb: 'GET',
  path: `${base}/smart`,
  description: 'SMART health of a disk.',
  params: Type.Object({
    node: Node(),
    disk: device('The disk.'),
    healthonly: Optional(Type.Boolean({ description: 'Only the health, without attributes.' })),
  }),
  returns: Type.Object({
    health: Type.String(),
    type: Optional(Type.String({ description: '`ata` with attributes, otherwise `text`.' })),
    attributes: Optional(
      Type.Array(
        Type.Object({
          id: Type.String(),
          name: Type.String(),
          value: Type.Integer(),
          normalized: Type.Integer({ description: 'The same as value.' }),
          worst: Type.Integer(),
          threshold: Type.Integer(),
          fail: Type.String(),
          flags: Type.String(),
          raw: Type.String(),
        }),
      ),
    ),
    text: Optional(Type.String()),
    wearout: Optional(Type.Number()),
  }),
  permission: audit,
  proxyTo: 'node',
});

export const disksInitGpt = defineMethod({
  id: 'disks.initgpt',
  verb: 'POST',
  path: `${base}/initgpt`,
  description: 'Creates an empty GUID partition table on an unused disk.',
  params: Type.Object({
    node: Node(),
    disk: device('The disk.'),
    uuid: Optional(
      Type.String({ pattern: '[a-fA-F0-9-]+', maxLength: 36, description: 'UUID of the table.' }),
    ),
  }),
  returns: Type.String(),
  permission: modify,
  proxyTo: 'node',
  task: { type: 'diskinit', id: 'disk' },
});

export const disksWipe = defineMethod({
  id: 'disks.wipe',
  verb: 'PUT',
  path: `${base}/wipedisk`,
  description: 'Wipes the signatures and the first 200 MiB of a disk or partition that nothing uses.',
  params: Type.Object({
    node: Node(),
    disk: Type.String({
      pattern: '/dev/[a-zA-Z0-9/]+|/var/lib/ceph/lab-disks/[a-zA-Z0-9]+',
      description: 'The disk or partition.',
    }),
  }),
  returns: Type.String(),
  permission: { user: 'root' },
  proxyTo: 'node',
  task: { type: 'wipedisk', id: 'disk' },
});

export const disksDirectoryList = defineMethod({
  id: 'disks.directory.list',
  verb: 'GET',
  path: `${base}/directory`,
  description: 'File systems that were created on disks for storages.',
  params: Type.Object({ node: Node() }),
  returns: Type.Array(
    Type.Object({
      unitfile: Type.String(),
      path: Type.String(),
      device: Type.String(),
      type: Type.String(),
      options: Type.String(),
    }),
  ),
  permission: audit,
  proxyTo: 'node',
});

export const disksDirectoryCreate = defineMethod({
  id: 'disks.directory.create',
  verb: 'POST',
  path: `${base}/directory`,
  description: 'Creates a file system on an unused disk and mounts it at /mnt/pve/<name>.',
  params: Type.Object({
    node: Node(),
    device: device('The disk.'),
    name,
    filesystem: Optional(Enum(['ext4', 'xfs'], { default: 'ext4', description: 'The file system.' })),
    add_storage: addStorage,
  }),
  returns: Type.String(),
  permission: modify,
  proxyTo: 'node',
  task: { type: 'dircreate', id: 'name' },
});

export const disksDirectoryRemove = defineMethod({
  id: 'disks.directory.remove',
  verb: 'DELETE',
  path: `${base}/directory/{name}`,
  description: 'Unmounts the file system and removes its mount unit.',
  params: Type.Object({ node: Node(), name, ...cleanup }),
  returns: Type.String(),
  permission: modify,
  proxyTo: 'node',
  task: { type: 'dirremove', id: 'name' },
});

const Volume = Type.Object({
  name: Type.String(),
  size: Bytes(),
  free: Bytes(),
  leaf: Bit(),
});

export const disksLvmList = defineMethod({
  id: 'disks.lvm.list',
  verb: 'GET',
  path: `${base}/lvm`,
  description: 'Volume groups with their physical volumes.',
  params: Type.Object({ node: Node() }),
  returns: Type.Object({
    leaf: Bit(),
    children: Type.Array(
      Type.Object({
        name: Type.String(),
        size: Bytes(),
        free: Bytes(),
        leaf: Bit(),
        lvcount: Optional(Type.Integer({ description: 'Number of logical volumes.' })),
        children: Optional(Type.Array(Volume)),
      }),
    ),
  }),
  permission: audit,
  proxyTo: 'node',
});

export const disksLvmCreate = defineMethod({
  id: 'disks.lvm.create',
  verb: 'POST',
  path: `${base}/lvm`,
  description: 'Creates a volume group on an unused disk.',
  params: Type.Object({
    node: Node(),
    device: Type.String({
      pattern: '/dev/[a-zA-Z0-9/]+|/dev/disk/by-id/[a-zA-Z0-9][a-zA-Z0-9._:-]*',
      description:
        'The disk, or the `by-id` path of a LUN. The storage on such a LUN is shared by all nodes.',
    }),
    name,
    add_storage: addStorage,
  }),
  returns: Type.String(),
  permission: modify,
  proxyTo: 'node',
  task: { type: 'lvmcreate', id: 'name' },
});

export const disksLvmRemove = defineMethod({
  id: 'disks.lvm.remove',
  verb: 'DELETE',
  path: `${base}/lvm/{name}`,
  description: 'Removes a volume group that has no logical volumes.',
  params: Type.Object({ node: Node(), name, ...cleanup }),
  returns: Type.String(),
  permission: modify,
  proxyTo: 'node',
  task: { type: 'lvmremove', id: 'name' },
});

export const disksThinList = defineMethod({
  id: 'disks.lvmthin.list',
  verb: 'GET',
  path: `${base}/lvmthin`,
  description: 'Thin pools with the usage of data and metadata.',
  params: Type.Object({ node: Node() }),
  returns: Type.Array(
    Type.Object({
      lv: Type.String(),
      vg: Type.String(),
      lv_size: Bytes(),
      used: Bytes(),
      metadata_size: Bytes(),
      metadata_used: Bytes(),
    }),
  ),
  permission: audit,
  proxyTo: 'node',
});

export const disksThinCreate = defineMethod({
  id: 'disks.lvmthin.create',
  verb: 'POST',
  path: `${base}/lvmthin`,
  description: 'Creates a volume group with a thin pool of the same name on an unused disk.',
  params: Type.Object({ node: Node(), device: device('The disk.'), name, add_storage: addStorage }),
  returns: Type.String(),
  permission: modify,
  proxyTo: 'node',
  task: { type: 'lvmthincreate', id: 'name' },
});

export const disksThinRemove = defineMethod({
  id: 'disks.lvmthin.remove',
  verb: 'DELETE',
  path: `${base}/lvmthin/{name}`,
  description: 'Removes a thin pool that has no volumes.',
  params: Type.Object({
    node: Node(),
    name,
    'volume-group': Format('pve-storage-vgname', { description: 'The volume group of the pool.' }),
    ...cleanup,
  }),
  returns: Type.String(),
  permission: modify,
  proxyTo: 'node',
  task: { type: 'lvmthinremove', id: 'name' },
});

export const disksZfsList = defineMethod({
  id: 'disks.zfs.list',
  verb: 'GET',
  path: `${base}/zfs`,
  description: 'ZFS pools with usage and health.',
  params: Type.Object({ node: Node() }),
  returns: Type.Array(
    Type.Object({
      name: Type.String(),
      size: Bytes(),
      free: Bytes(),
      alloc: Bytes(),
      frag: Type.Integer({ description: 'Fragmentation in percent.' }),
      dedup: Type.Number(),
      health: Type.String(),
    }),
  ),
  permission: audit,
  proxyTo: 'node',
});

export const disksZfsCreate = defineMethod({
  id: 'disks.zfs.create',
  verb: 'POST',
  path: `${base}/zfs`,
  description: 'Creates a ZFS pool on unused disks.',
  params: Type.Object({
    node: Node(),
    name,
    devices: Type.String({
      pattern: '/dev/[a-zA-Z0-9/]+([,; ]+/dev/[a-zA-Z0-9/]+)*',
      description: 'Comma-separated disks.',
    }),
    raidlevel: Enum(
      ['single', 'mirror', 'raid10', 'raidz', 'raidz2', 'raidz3', 'draid', 'draid2', 'draid3'],
      { description: 'RAID level of the pool.' },
    ),
    'draid-config': Optional(
      Type.String({ pattern: '(?:(?:data|spares)=\\d+,?){1,2}', description: 'data=4,spares=1' }),
    ),
    ashift: Optional(
      Type.Integer({ minimum: 9, maximum: 16, default: 12, description: 'Sector size as a power of two.' }),
    ),
    compression: Optional(
      Enum(['on', 'off', 'gzip', 'lz4', 'lzjb', 'zle', 'zstd'], {
        default: 'on',
        description: 'Compression of the data.',
      }),
    ),
    add_storage: addStorage,
  }),
  returns: Type.String(),
  permission: modify,
  proxyTo: 'node',
  task: { type: 'zfscreate', id: 'name' },
});

export const disksZfsRead = defineMethod({
  id: 'disks.zfs.read',
  verb: 'GET',
  path: `${base}/zfs/{name}`,
  description: 'State of a ZFS pool and its devices.',
  params: Type.Object({ node: Node(), name }),
  returns: Type.Object({
    name: Type.String(),
    state: Type.String(),
    status: Optional(Type.String()),
    action: Optional(Type.String()),
    scan: Optional(Type.String()),
    errors: Type.String(),
    children: Type.Array(Type.Object({}, { additionalProperties: true })),
  }),
  permission: audit,
  proxyTo: 'node',
});

export const disksZfsRemove = defineMethod({
  id: 'disks.zfs.remove',
  verb: 'DELETE',
  path: `${base}/zfs/{name}`,
  description: 'Destroys a ZFS pool with everything on it.',
  params: Type.Object({ node: Node(), name, ...cleanup }),
  returns: Type.String(),
  permission: modify,
  proxyTo: 'node',
  task: { type: 'zfsremove', id: 'name' },
});
