/** Properties of a storage definition (storage.cfg), as accepted by POST and PUT /storage. */
import { msg, type Text } from '../text.ts';
import { checkFormat, defineFormat, notValid, splitList } from './formats.ts';
import { PropertyString } from './property-string.ts';
import { Enum, Format, Type } from './types.ts';

const Optional = Type.Optional;

/**
 * Validates a storage path. It must be absolute and must not contain `..` or characters that storage.cfg
 * cannot represent.
 */
function storagePathProblem(text: string): Text | undefined {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: the pattern rejects control characters
  const isValid = /^\/[^;()\x00-\x1f]+$/.test(text) && !text.split('/').includes('..');
  return isValid ? undefined : notValid(msg`[format.absolutePath] absolute path`);
}

/**
 * Validates an override such as `iso=isos`, which maps a content type to a directory below the storage path.
 */
function folderOverrideProblem(text: string): Text | undefined {
  const match = /^(images|rootdir|iso|vztmpl|backup|snippets|import)=\/?([^/].*)$/.exec(text);
  const path = match?.[2];
  const parts = path?.split('/') ?? [];
  const isValid =
    path !== undefined &&
    path.length < 1023 &&
    parts.every((part) => /^[^\s/]{1,254}$/.test(part) && !part.startsWith('.'));
  return isValid ? undefined : notValid(msg`[format.contentFolder] folder for a content type (iso=path)`);
}

/**
 * Validates a host with an optional port, such as `192.0.2.1:3260`, `san.example.com` or
 * `[2001:db8::1]:6789`.
 */
function portalProblem(text: string): Text | undefined {
  const [, bracketed, plain, port] = /^(?:\[([^\]]+)\]|([^:]+))(?::(\d{1,5}))?$/.exec(text) ?? [];
  const host = bracketed ?? plain ?? text;
  const isValid = checkFormat('address', host) === undefined && Number(port ?? 1) <= 65_535;
  return isValid ? undefined : notValid(msg`[format.portal] server address with an optional port`);
}

/** The kernel resolves no names when it reconnects, and a link-local address would need an interface. */
function nvmePortalProblem(text: string): Text | undefined {
  const [, ipv6, ipv4 = ''] = /^(?:\[(?!fe[89ab].:)([^\]]+)\]|([^:]+))(?::\d+)?$/i.exec(text) ?? [];
  const problem = portalProblem(text) ?? (ipv6 ? checkFormat('ipv6', ipv6) : checkFormat('ipv4', ipv4));
  return problem === undefined ? undefined : notValid(msg`[format.ipAddress] IP address`);
}

/** Validates a block size such as `16k`. It must be a power of two from 512 bytes to 16 MiB. */
function blockSizeProblem(text: string): Text | undefined {
  const [, digits, unit = ''] = /^([1-9]\d{0,7})([kKmM]?)$/.exec(text) ?? [];
  const bytes = Number(digits) * { '': 1, k: 1024, m: 1024 ** 2 }[unit.toLowerCase() as '' | 'k' | 'm'];
  const isValid = Number.isInteger(Math.log2(bytes)) && bytes >= 512 && bytes <= 16 * 1024 ** 2;
  return isValid ? undefined : notValid(msg`[format.blockSize] power of two from 512 to 16M`);
}

const patternCheck =
  (pattern: RegExp, what: Text) =>
  (text: string): Text | undefined =>
    pattern.test(text) ? undefined : notValid(what);

defineFormat('pve-storage-path', storagePathProblem);
defineFormat('pve-storage-portal-dns', portalProblem);
defineFormat('pve-storage-nvme-portal', nvmePortalProblem);
defineFormat('pve-storage-zfs-blocksize', blockSizeProblem);
defineFormat('pve-storage-options', patternCheck(/^\S+$/, msg`[format.mountOptions] list of mount options`));
defineFormat(
  'pve-storage-vgname',
  patternCheck(/^[a-zA-Z0-9][a-zA-Z0-9\-_.]*[a-zA-Z0-9]$/, msg`[format.volumeGroup] volume group name`),
);
defineFormat('pve-storage-server', (text) =>
  checkFormat('address', text) === undefined
    ? undefined
    : notValid(msg`[format.server] server name or IP address`),
);
defineFormat('pve-dir-override', folderOverrideProblem);

const keep = (what: string) =>
  Optional(Type.Integer({ minimum: 0, description: `Number of ${what} backups to keep.` }));

/** Retention settings: the number of backups to keep per guest. */
export const PruneBackups = Type.Object({
  'keep-all': Optional(
    Type.Boolean({ description: 'Keep all; excludes the other options.', exclusive: true }),
  ),
  'keep-last': keep('newest'),
  'keep-hourly': keep('hourly'),
  'keep-daily': keep('daily'),
  'keep-weekly': keep('weekly'),
  'keep-monthly': keep('monthly'),
  'keep-yearly': keep('yearly'),
});

const limit = (what: string) =>
  Optional(Type.Number({ minimum: 0, description: `Limit for ${what}, in KiB/s.` }));

const BandwidthLimit = Type.Object({
  default: limit('everything'),
  clone: limit('clones'),
  migration: limit('migrations'),
  move: limit('moving disks'),
  restore: limit('restores'),
});

/** Properties that can be changed after the storage is created. */
export const storageOptions = {
  content: Optional(
    Format('pve-storage-content-list', {
      description: 'Allowed content types; `none` for no content.',
    }),
  ),
  nodes: Optional(Format('pve-node-list', { description: 'Nodes that can use the storage. Default: all.' })),
  disable: Optional(Type.Boolean({ description: 'Disable the storage.' })),
  shared: Optional(
    Type.Boolean({
      description: 'All nodes see the same content at this path (it does not share anything by itself).',
    }),
  ),
  format: Optional(Enum(['raw', 'qcow2', 'vmdk', 'subvol'], { description: 'Format of new images.' })),
  preallocation: Optional(
    Enum(['off', 'metadata', 'falloc', 'full'], {
      default: 'off',
      description: 'Preallocation of new images. `off`: no space is reserved.',
    }),
  ),
  nocow: Optional(
    Type.Boolean({
      default: false,
      description:
        'Type btrfs: overwrite disk images in place. Faster for guests that write much, but without checksums, so that damage goes unnoticed.',
    }),
  ),
  deduplicate: Optional(
    Type.Boolean({
      default: false,
      description:
        'Deduplicate new backups: each backup only uses space for data that earlier backups do not contain. The directory has the format of Proxmox Backup Server.',
    }),
  ),
  'encryption-key': Optional(
    Type.String({
      secret: true,
      maxLength: 4096,
      description:
        'Encrypts new deduplicated backups. Specify the content of the JSON key file, or `autogen` to create a key, which is returned in the response. Without the key, the backups cannot be restored.',
    }),
  ),
  'master-pubkey': Optional(
    Type.String({
      secret: true,
      maxLength: 8192,
      description:
        'Public RSA key in PEM format, optionally base64-encoded. Each encrypted backup then contains a copy of its encryption key that only the private key opens. Requires `encryption-key`.',
    }),
  ),
  'immutable-days': Optional(
    Type.Integer({
      minimum: 1,
      maximum: 3650,
      description:
        'Number of days for which new deduplicated backups cannot be removed. Later changes of this option do not shorten this period.',
    }),
  ),
  'prune-backups': Optional(PropertyString(PruneBackups, { description: 'Retention of backups.' })),
  'max-protected-backups': Optional(
    Type.Integer({
      minimum: -1,
      description:
        'Maximum number of protected backups per guest; -1: no limit. Default: 5 for users without Datastore.Allocate, otherwise no limit.',
    }),
  ),
  bwlimit: Optional(PropertyString(BandwidthLimit, { description: 'Bandwidth limits.' })),
  is_mountpoint: Optional(
    Type.String({
      description:
        'Path that must be a mount point, or `yes` for the storage path. Otherwise the storage is offline. A new storage of a single node gets `yes` if its path is a mount point.',
    }),
  ),
  'create-base-path': Optional(
    Type.Boolean({ default: true, description: 'Create the storage path if it does not exist.' }),
  ),
  'create-subdirs': Optional(
    Type.Boolean({ default: true, description: 'Create the folders of the content types.' }),
  ),
  mkdir: Optional(
    Type.Boolean({ default: true, description: 'Deprecated: use create-base-path and create-subdirs.' }),
  ),
  'content-dirs': Optional(
    Format('pve-dir-override-list', {
      description: 'Other folders for content types: `iso=isos,backup=archive`.',
    }),
  ),
};

/**
 * Returns the schema of a name in a pool or on a server. The default pattern ensures that a command cannot
 * mistake the name for an option or for several arguments.
 */
const name = (description: string, pattern = '[A-Za-z0-9_][A-Za-z0-9_.:/-]*') =>
  Optional(Type.String({ pattern, maxLength: 255, description }));

export const volumeRemovalFields = Type.Object({
  discard: Optional(
    Type.Boolean({
      default: false,
      description: 'Discard the blocks, so that a thin-provisioned device frees them.',
    }),
  ),
});

/** Connection, credential and backend settings of remote and pool-based storages. */
export const storageServerOptions = {
  server: Optional(Format('pve-storage-server', { description: 'Server name or IP address.' })),
  options: Optional(
    Format('pve-storage-options', { description: 'Comma-separated mount options: `vers=4.2,hard`.' }),
  ),
  username: Optional(
    Type.String({ maxLength: 256, description: 'User name on the server; access key (S3).' }),
  ),
  password: Optional(
    Type.String({
      secret: true,
      maxLength: 256,
      description: 'Password on the server; secret key (S3). Stored separately.',
    }),
  ),
  port: Optional(
    Type.Integer({
      minimum: 1,
      maximum: 65_535,
      description: 'Port of the server. Default: 8007, or 443 for ESXi.',
    }),
  ),
  fingerprint: Optional(
    Type.String({
      pattern: '([A-Fa-f0-9]{2}:){31}[A-Fa-f0-9]{2}',
      description:
        'SHA-256 fingerprint of the server certificate. Only required if the node does not trust the certificate.',
    }),
  ),
  'skip-cert-verification': Optional(
    Type.Boolean({
      default: false,
      description:
        'Accept any certificate unless a fingerprint is set (ESXi). An attacker on the network can then read the password.',
    }),
  ),
  endpoint: Optional(
    Type.String({
      pattern: 'https?://[^\\s/?#]+/?',
      maxLength: 255,
      description: 'Address of the S3-compatible service: https://s3.example.com.',
    }),
  ),
  region: name('Region of the bucket (S3). Default: us-east-1.'),
  prefix: name('Folder in the bucket, if the bucket has other content as well (S3).'),
  'virtual-hosted': Optional(
    Type.Boolean({
      default: false,
      description: 'Address the bucket as BUCKET.s3.example.com instead of s3.example.com/BUCKET (S3).',
    }),
  ),
  proxy: Optional(
    Type.String({
      pattern: 'http://[^\\s/?#@]+/?',
      maxLength: 255,
      description:
        'HTTP proxy, such as http://proxy.example.com:3128. Its password is taken from the datacenter option http_proxy (S3).',
    }),
  ),
  domain: name('Domain of the user (CIFS).'),
  smbversion: Optional(
    Enum(['default', '2.0', '2.1', '3', '3.0', '3.11'], {
      default: 'default',
      description: 'SMB protocol version. `default`: the highest version that both sides support.',
    }),
  ),
  subdir: Optional(Format('pve-storage-path', { description: 'The directory to mount (CIFS, CephFS).' })),
  pool: name('The Ceph pool, or the ZFS dataset.'),
  'data-pool': name('Data pool, if it is erasure-coded (Ceph).'),
  namespace: name('Namespace in the pool (Ceph) or datastore (PBS).'),
  monhost: Optional(
    Format('pve-storage-portal-dns-list', {
      description:
        'Monitors of an external Ceph cluster. Default: the managed cluster, or the one in /etc/ceph/ceph.conf.',
    }),
  ),
  keyring: Optional(
    Type.String({
      secret: true,
      maxLength: 4096,
      description:
        'Keyring or key of the Ceph user. Stored separately. Default: a new key for the managed cluster, otherwise the one in /etc/ceph.',
    }),
  ),
  'managed-multipath': Optional(
    Type.Boolean({
      default: false,
      description: 'Create a multipath device for every LUN of the target. Requires multipath-tools.',
    }),
  ),
  portals: Optional(
    Format('pve-storage-nvme-portal-list', {
      description: 'Comma-separated IP addresses of the NVMe subsystem. The default port is 4420.',
    }),
  ),
  'fast-io-fail-tmo': Optional(
    Type.Integer({
      minimum: -1,
      maximum: 86_400,
      default: 120,
      description: 'Seconds for which I/O waits without a path before it fails; -1: forever.',
    }),
  ),
  krbd: Optional(
    Type.Boolean({
      description:
        'Use the kernel client for everything, which containers require. Default: only for the disks of running VMs. 0 gives QEMU the key of the storage instead.',
    }),
  ),
  'fs-name': name('The Ceph file system. Default: the first one of the cluster (CephFS).'),
  fuse: Optional(
    Type.Boolean({
      default: false,
      description: 'Mount with ceph-fuse even if the kernel has a client (CephFS).',
    }),
  ),
  blocksize: Optional(
    Format('pve-storage-zfs-blocksize', { description: 'Block size of new volumes (ZFS): `16k`.' }),
  ),
  sparse: Optional(
    Type.Boolean({ description: 'Thin provisioning: do not reserve space for new volumes (ZFS).' }),
  ),
  mountpoint: Optional(Format('pve-storage-path', { description: 'Mount point of the ZFS dataset.' })),
  'fill-limit': Optional(
    Type.Integer({
      minimum: 1,
      maximum: 100,
      default: 90,
      description:
        'Usage in percent above which no new volumes are created. For LVM-thin, thin ZFS and Ceph.',
    }),
  ),
  saferemove: Optional(
    Type.Boolean({ description: 'Overwrite volumes with zeros when they are removed (LVM).' }),
  ),
  'on-volume-remove': Optional(
    PropertyString(volumeRemovalFields, { description: 'Actions when a volume is removed (LVM).' }),
  ),
  'persistent-reservations': Optional(
    Type.Boolean({
      default: false,
      description:
        'HA locks a failed node out of the LUN instead of resetting it (LVM on iSCSI or NVMe over TCP). Only `pvesm san test-reservations` turns this on.',
    }),
  ),
  tagged_only: Optional(
    Type.Boolean({ description: 'Only use logical volumes with a tag `pve-vm-<VMID>` (LVM).' }),
  ),
};

/** Properties that can only be set when the storage is created. */
export const storageFixedOptions = {
  export: Optional(Format('pve-storage-path', { description: 'The exported directory (NFS).' })),
  share: name('The share (CIFS).', '[^/\\\\,\\s]+(?: +[^/\\\\,\\s]+)*'),
  vgname: Optional(Format('pve-storage-vgname', { description: 'The volume group (LVM).' })),
  base: Optional(
    Format('pve-volume-id', {
      maxLength: 255,
      description:
        'Disk of an iSCSI or NVMe storage with the volume group (LVM). The nodes log in to it first. On an empty disk, the group is created.',
    }),
  ),
  thinpool: Optional(Format('pve-storage-vgname', { description: 'The thin pool in the volume group.' })),
  datastore: name('Datastore of the backup server (PBS), or storage of the paired site.'),
  site: name('The paired site whose backups are read.'),
  bucket: name('The bucket (S3).'),
  portal: Optional(
    Format('pve-storage-portal-dns', { description: 'iSCSI portal: address with an optional port.' }),
  ),
  subsysnqn: Optional(
    Type.String({
      pattern: 'nqn\\.[A-Za-z0-9_.:/-]+',
      maxLength: 223,
      description: 'NVMe subsystem: `nqn.2014-08.org.example:disks`.',
    }),
  ),
  target: name('iSCSI target: `iqn.2003-01.org.example:disks`.'),
  path: Optional(
    Format('pve-storage-path', {
      description: 'The directory. Network storages: where they are mounted, default /mnt/pve/<storage>.',
    }),
  ),
  'snapshot-as-volume-chain': Optional(
    Type.Boolean({
      default: false,
      description: 'Store each snapshot of a disk as a separate file in a backing chain.',
    }),
  ),
};

/** Parses the value of `content-dirs` into a map from content type to directory. */
export function parseContentDirs(text: string): Record<string, string> {
  const folders: Record<string, string> = {};
  for (const part of splitList(text)) {
    if (folderOverrideProblem(part) !== undefined) continue;
    const equals = part.indexOf('=');
    folders[part.slice(0, equals)] = part.slice(equals + 1).replace(/^\/+/, '');
  }
  return folders;
}
