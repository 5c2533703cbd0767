/**
 * Describes each storage type: its content types and its properties, in form order. Drivers, the API, the
 * documentation and the Web UI all use this table. packages/server/src/storage/core/registry.ts adds the
 * implementations.
 */
import { storageFixedOptions, storageOptions, storageServerOptions } from './storage-options.ts';
import type { TSchema } from './types.ts';

export const allStorageOptions = { ...storageFixedOptions, ...storageServerOptions, ...storageOptions };
export type StorageOption = keyof typeof allStorageOptions;

const files = ['iso', 'vztmpl', 'backup', 'snippets', 'import'] as const;
const disks = ['images', 'rootdir'] as const;
type Content = (typeof files)[number] | (typeof disks)[number];

/** Maps the narrower content types of Proxmox VE 9.3 to the types that include them. Others are returned unchanged. */
export function broadContentType(content: string): string {
  if (content === 'vm-vol' || content === 'vm-state') return 'images';
  return content === 'ct-vol' ? 'rootdir' : content;
}

export interface StorageTypeInfo {
  /** Display name. It is not translated. */
  readonly title: string;
  readonly content: readonly Content[];
  /** Content types of a stored definition that specifies none. See `newStorageContent` for a new storage. */
  readonly defaultContent: readonly Content[];
  /** Properties that every storage of this type must set. */
  readonly required: readonly StorageOption[];
  /** Optional properties, in addition to the ones common to all storages. */
  readonly options: readonly StorageOption[];
  /** The driver mounts the storage directory itself. No other code may access that directory directly. */
  readonly mounts?: true;
  /** All nodes see the same volumes. */
  readonly shared?: true;
}

const folderOptions = [
  'deduplicate',
  'encryption-key',
  'master-pubkey',
  'immutable-days',
  'format',
  'preallocation',
  'snapshot-as-volume-chain',
] as const;

export const storageTypes = {
  dir: {
    title: 'Directory',
    content: [...disks, ...files],
    defaultContent: ['images', 'rootdir', 'vztmpl', 'iso', 'snippets'],
    required: ['path'],
    options: ['is_mountpoint', 'shared', ...folderOptions],
  },
  lvmthin: {
    title: 'LVM-thin',
    content: disks,
    defaultContent: disks,
    required: ['vgname', 'thinpool'],
    options: ['fill-limit'],
  },
  lvm: {
    title: 'LVM',
    content: disks,
    defaultContent: disks,
    required: ['vgname'],
    options: [
      'base',
      'shared',
      'persistent-reservations',
      'saferemove',
      'on-volume-remove',
      'tagged_only',
      'snapshot-as-volume-chain',
    ],
  },
  zfspool: {
    title: 'ZFS',
    content: disks,
    defaultContent: disks,
    required: ['pool'],
    options: ['sparse', 'blocksize', 'mountpoint', 'fill-limit'],
  },
  btrfs: {
    title: 'Btrfs',
    content: [...disks, ...files],
    defaultContent: disks,
    required: ['path'],
    options: [
      'is_mountpoint',
      'nocow',
      'deduplicate',
      'encryption-key',
      'master-pubkey',
      'immutable-days',
      'format',
      'preallocation',
    ],
  },
  nfs: {
    title: 'NFS',
    content: [...disks, ...files],
    defaultContent: ['images'],
    required: ['server', 'export'],
    options: ['options', ...folderOptions],
    mounts: true,
    shared: true,
  },
  cifs: {
    title: 'SMB/CIFS',
    content: [...disks, ...files],
    defaultContent: ['images'],
    required: ['server', 'share'],
    options: ['username', 'password', 'domain', 'subdir', 'smbversion', 'options', ...folderOptions],
    mounts: true,
    shared: true,
  },
  pbs: {
    title: 'Proxmox Backup Server',
    content: ['backup'],
    defaultContent: ['backup'],
    required: ['server', 'datastore', 'username'],
    options: ['password', 'port', 'fingerprint', 'namespace', 'encryption-key', 'master-pubkey'],
    shared: true,
  },
  s3: {
    title: 'S3',
    content: ['backup'],
    defaultContent: ['backup'],
    required: ['endpoint', 'bucket', 'username'],
    options: [
      'password',
      'region',
      'prefix',
      'virtual-hosted',
      'fingerprint',
      'proxy',
      'encryption-key',
      'master-pubkey',
      'immutable-days',
    ],
    shared: true,
  },
  site: {
    title: 'Paired site',
    content: ['backup'],
    defaultContent: ['backup'],
    required: ['site', 'datastore'],
    options: [],
    shared: true,
  },
  rbd: {
    title: 'Ceph RBD',
    content: disks,
    defaultContent: ['images'],
    required: ['pool'],
    options: ['monhost', 'username', 'keyring', 'krbd', 'data-pool', 'namespace', 'fill-limit'],
    shared: true,
  },
  cephfs: {
    title: 'CephFS',
    content: files,
    defaultContent: ['backup'],
    required: [],
    options: [
      ...(['fs-name', 'monhost', 'username', 'keyring', 'subdir', 'fuse', 'options'] as const),
      ...(['deduplicate', 'encryption-key', 'master-pubkey', 'immutable-days', 'format'] as const),
    ],
    mounts: true,
    shared: true,
  },
  iscsi: {
    title: 'iSCSI',
    content: ['images'],
    defaultContent: ['images'],
    required: ['portal', 'target'],
    options: ['managed-multipath'],
    shared: true,
  },
  nvmeof: {
    title: 'NVMe/TCP',
    content: ['images'],
    defaultContent: ['images'],
    required: ['portals', 'subsysnqn'],
    options: ['fast-io-fail-tmo'],
    shared: true,
  },
  iscsidirect: {
    title: 'iSCSI (QEMU)',
    content: ['images'],
    defaultContent: ['images'],
    required: ['portal', 'target'],
    options: [],
    shared: true,
  },
  esxi: {
    title: 'VMware ESXi',
    content: ['import'],
    defaultContent: ['import'],
    required: ['server', 'username'],
    options: ['password', 'port', 'fingerprint', 'skip-cert-verification'],
    shared: true,
  },
} as const satisfies Readonly<Record<string, StorageTypeInfo>>;

export type StorageTypeName = keyof typeof storageTypes;

/** Storage types of third-party drivers. A node registers them at startup. */
const externalTypes = new Map<string, StorageTypeInfo>();

export const registerStorageTypeInfo = (type: string, info: StorageTypeInfo): void =>
  void externalTypes.set(type, info);

/** Returns the description of a storage type, or undefined if the type is unknown. */
export function storageTypeInfo(type: string): StorageTypeInfo | undefined {
  return Object.hasOwn(storageTypes, type) ? storageTypes[type as StorageTypeName] : externalTypes.get(type);
}

/** Returns the content types of a new storage that specifies none. A folder or share also accepts backups. */
export function newStorageContent<Name extends string>(info: {
  readonly defaultContent: readonly Name[];
  readonly options: readonly string[];
}): (Name | 'backup')[] {
  const added = info.options.includes('deduplicate') ? (['backup'] as const) : [];
  return [...new Set([...info.defaultContent, ...added])];
}

/** Returns all properties that a storage of the given type supports. */
export function storageOptionsOf(info: Omit<StorageTypeInfo, 'title' | 'defaultContent'>): StorageOption[] {
  const { content, required, options, mounts } = info;
  const supports = (wanted: Content) => content.includes(wanted);
  return [
    ...required,
    ...options,
    ...(['content', 'nodes', 'disable', 'bwlimit'] as const),
    ...(supports('backup') ? (['prune-backups', 'max-protected-backups'] as const) : []),
    ...(supports('iso')
      ? (['shared', 'content-dirs', 'create-base-path', 'create-subdirs', 'mkdir'] as const)
      : []),
    ...(mounts ? (['path'] as const) : []),
  ];
}

/** Returns the schema of a property. Forms and manuals use its description as help text. */
export const storageOptionSchema = (option: StorageOption): TSchema => allStorageOptions[option];

/** Returns true if the property cannot be changed after the storage is created. */
export const isFixedOption = (option: string): boolean => Object.hasOwn(storageFixedOptions, option);
