/**
 * Schema of the container config. It covers every key of `lxc/<vmid>.conf`, plus the extra parameters of
 * create and update requests. Raw `lxc.<key>: <value>` lines are stored under the key `lxc`, separated by
 * newlines. Each option also declares its traits; see traits/declare.ts.
 */

import { allowLaterMembers } from '../later-members.ts';
import { allowIdentityMismatch, keepReplaced, removeFirst } from './backup-options.ts';
import { maxReferenceLength } from './images/image-reference.ts';
import { variableNamePattern, variablePattern } from './lxc-formats.ts';
import { PropertyString } from './property-string.ts';
import { disk, management, memory, network, option, processor, setting, state } from './traits/declare.ts';
import { serviceCheckFields } from './traits/service-check.ts';
import { DisplayName, Enum, Format, family, type Static, StorageId, type TObject, Type } from './types.ts';

const Optional = Type.Optional;
const flag = (description: string, rest: Record<string, unknown> = {}) =>
  Optional(Type.Boolean({ description, ...rest }));
const text = (description: string, rest: Record<string, unknown> = {}) =>
  Optional(Type.String({ description, ...rest }));
const number = (description: string, rest: Record<string, unknown> = {}) =>
  Optional(Type.Integer({ description, ...rest }));

const mountOption = '(?:discard|lazytime|noatime|nodev|noexec|nosuid)';
const idRange = '[ug]:[0-9]+:[0-9]+:[1-9][0-9]*';

const rootfsProperties = {
  volume: Format('pve-lxc-mp-string', {
    defaultKey: true,
    description: 'Volume, directory or device of the node, or STORAGE:SIZE_IN_GiB for a new volume.',
  }),
  size: Optional(Format('disk-size', { description: 'Size of the volume, for information.' })),
  acl: flag('Enable or disable ACLs. Default: setting of the file system.'),
  ro: flag('Read-only.'),
  quota: flag('Enable user quotas in the container; not for bind mounts.'),
  mountoptions: text('Additional mount options: noatime;nosuid.', {
    pattern: `${mountOption}(?:;${mountOption})*`,
  }),
  replicate: flag('Include the volume in replication.', { default: true }),
  shared: flag('The volume is available on all nodes.', { default: false }),
  idmap: text('ID mapping of file owners: passthrough, or u:0:100000:65536;g:0:100000:65536.', {
    pattern: `(?:passthrough|${idRange}(?:;${idRange})*)`,
  }),
};

export const rootfsFields = Type.Object(rootfsProperties);

export const mountPointFields = Type.Object({
  ...rootfsProperties,
  mp: Format('pve-lxc-mp-string', { description: 'Mount path in the container.' }),
  backup: flag('Include the mount point in backups; no effect on bind mounts.', { default: true }),
  keepattrs: flag('Apply the owner and mode of the mount directory to a new volume.', {
    default: false,
  }),
});

allowLaterMembers(rootfsFields, mountPointFields);

export type MountPoint = Static<typeof mountPointFields>;

export const lxcNetFields = Type.Object({
  name: Type.String({
    pattern: '[-_.\\w\\d]+',
    maxLength: 15,
    description: 'Name of the interface in the container, for example eth0.',
  }),
  bridge: Optional(Format('pve-bridge-id', { description: 'Bridge to connect to.' })),
  hwaddr: Optional(Format('mac-addr', { description: 'MAC address. Default: generated.' })),
  ip: Optional(Format('pve-ipv4-config', { description: 'ADDRESS/BITS, dhcp or manual.' })),
  gw: Optional(Format('ipv4', { description: 'IPv4 gateway.' })),
  ip6: Optional(Format('pve-ipv6-config', { description: 'ADDRESS/BITS, auto, dhcp or manual.' })),
  gw6: Optional(Format('ipv6', { description: 'IPv6 gateway.' })),
  firewall: flag('Apply the firewall rules of the container to this network device.'),
  link_down: flag('Disconnect the link.'),
  mtu: number('MTU. Default: MTU of the bridge.', { minimum: 64, maximum: 65535 }),
  rate: Optional(Type.Number({ minimum: 0, description: 'Bandwidth limit in MB/s.' })),
  tag: number('VLAN tag.', { minimum: 1, maximum: 4094 }),
  trunks: text('VLANs to pass through: 2;5.', { pattern: '\\d+(?:;\\d+)*' }),
  'host-managed': flag('The node configures the addresses, not the container.'),
  type: Optional(Enum(['veth'], { description: 'Type of the network device.' })),
});

allowLaterMembers(lxcNetFields);

export type LxcNet = Static<typeof lxcNetFields>;

export const featureFields = Type.Object({
  nesting: flag(
    'Allow nested containers: exposes /proc and /sys as needed. Enabled for a new unprivileged container with systemd unless specified.',
    { default: false },
  ),
  keyctl: flag('Allow the keyctl system call, which Docker needs; unprivileged containers only.', {
    default: false,
  }),
  fuse: flag('Allow FUSE file systems.', { default: false }),
  mknod: flag('Allow creating device nodes; unprivileged containers only.', { default: false }),
  force_rw_sys: flag('Mount /sys writable in unprivileged containers.', { default: false }),
  mount: text('Allowed file system types for mounts in the container: nfs;cifs.', {
    pattern: '[a-zA-Z0-9_; ]+',
  }),
});

export const deviceFields = Type.Object({
  path: Optional(Format('pve-lxc-dev-string', { defaultKey: true, description: 'Device of the node.' })),
  mode: text('Access mode, such as 0660.', { pattern: '0[0-7]{3}' }),
  uid: number('Owner inside the container.', { minimum: 0 }),
  gid: number('Group inside the container.', { minimum: 0 }),
  'deny-write': flag('Read-only access for the container.', { default: false }),
});

const unusedFields = Type.Object({
  volume: Format('pve-volume-id', { defaultKey: true, description: 'Unused volume.' }),
});

export const lxcLocks = [
  'backup',
  'create',
  'destroyed',
  'disk',
  'fstrim',
  'migrate',
  'mounted',
  'rollback',
  'snapshot',
  'snapshot-delete',
] as const;

const generalFields = {
  hostname: network(Format('dns-name', { maxLength: 255, description: 'Host name of the container.' }), {
    imported: true,
  }),
  'display-name': management(DisplayName(), { cloned: false }),
  description: management(text('Notes, in Markdown.', { maxLength: 8192, confidential: true })),
  tags: management(Format('pve-tag-list', { description: 'Tags for filtering and grouping guests.' })),
  ostype: setting(
    Enum(
      // biome-ignore format: keep the word list compact
      ['debian', 'devuan', 'ubuntu', 'centos', 'fedora', 'opensuse', 'archlinux', 'alpine', 'gentoo', 'nixos', 'unmanaged'],
      {
        description:
          'Distribution; determines how the container is configured. unmanaged: the container is not configured.',
      },
    ),
  ),
  arch: setting(
    Enum(['amd64', 'i386', 'arm64', 'armhf', 'riscv32', 'riscv64'], {
      default: 'amd64',
      description: 'Processor architecture of the container.',
    }),
  ),
  stack: management(flag('The guest runs the Compose project in /srv/stack with Docker (extension).'), {
    bootTest: true,
    targetFlag: 'stacks',
  }),
  onboot: management(flag('Start at boot.', { default: false })),
  startup: management(Format('pve-startup-order', { description: 'order=N,up=SECONDS,down=SECONDS' })),
  ...serviceCheckFields,
  protection: management(flag('Prevent the removal of the container and its disks.', { default: false })),
  template: management(flag('Template: can be cloned, but not started.', { default: false }), {
    immediate: false,
    cloned: false,
  }),
  unprivileged: setting(
    flag('Root in the container is mapped to an unprivileged user on the node. Cannot be changed later.', {
      default: false,
    }),
  ),
  lock: state(Enum(lxcLocks, { description: 'Operation that locks the guest.' }), { immediate: true }),
  hookscript: option(
    Format('pve-volume-id', {
      description: 'Hook script (snippet), run when the guest starts and stops (root only).',
    }),
    { immediate: true },
  ),
  debug: option(flag('Write a more detailed log.', { default: false }), { immediate: true, bootTest: true }),
  features: setting(PropertyString(featureFields, { description: 'Additional features.' })),
};

const consoleFields = {
  console: setting(flag('Provide a console device (/dev/console).', { default: true })),
  tty: setting(number('Number of terminals (TTYs).', { minimum: 0, maximum: 6, default: 2 })),
  cmode: setting(
    Enum(['shell', 'console', 'tty'], {
      default: 'tty',
      description:
        'Console mode: a login on a terminal (tty), /dev/console (console), or a shell without login (shell).',
    }),
    { immediate: true },
  ),
};

const resourceFields = {
  cores: processor(
    number('Number of CPU cores. Default: all cores of the node.', { minimum: 1, maximum: 8192 }),
  ),
  cpulimit: processor(
    Type.Number({
      minimum: 0,
      maximum: 8192,
      default: 0,
      description: 'CPU limit in CPUs; 0: no limit.',
    }),
  ),
  cpuunits: processor(number('CPU weight relative to other guests.', { minimum: 0, maximum: 500000 })),
  memory: memory(number('Memory in MiB.', { minimum: 16, default: 512 })),
  swap: memory(number('Swap in MiB.', { minimum: 0, default: 512 })),
};

const systemFields = {
  nameserver: network(
    Format('lxc-ip-with-ll-iface-list', { description: 'DNS servers. Default: DNS servers of the node.' }),
    { bootTest: true },
  ),
  searchdomain: network(
    Format('dns-name-list', { description: 'DNS search domains. Default: search domains of the node.' }),
    { bootTest: true },
  ),
  timezone: setting(
    Format('pve-ct-timezone', { description: 'Time zone such as Asia/Tokyo; host: time zone of the node.' }),
  ),
  entrypoint: setting(
    text('Program that runs as init, with its arguments. Replaces the Entrypoint and Cmd of an OCI image.', {
      default: '/sbin/init',
      secret: true,
      pattern: '[^\\x00-\\x08\\x0a-\\x1F\\x7F]+',
    }),
  ),
  env: setting(
    text(
      'Environment variables of init: NAME=value, separated by NUL characters. They are added to those of an OCI image.',
      {
        secret: 'variables',
        pattern: `${variablePattern}(?:\\0${variablePattern})*`,
      },
    ),
  ),
};

export const ociImageFields = Type.Object({
  reference: text('Image in a registry, such as docker.io/library/postgres:17.', {
    defaultKey: true,
    maxLength: maxReferenceLength,
    pattern: '[a-zA-Z0-9\\[][a-zA-Z0-9._:/@\\[\\]-]*',
  }),
  digest: text('Digest of the image in the registry when it was pulled.', {
    pattern: 'sha(?:256|512):[0-9a-f]{64,128}',
  }),
  check: flag('Let the Web UI check for a newer image whenever it shows the container.', { default: false }),
});

/** USER[:GROUP], as names or numbers. */
export const accountPattern = '[\\w.-]+(?::[\\w.-]+)?';

export const restartPolicies = ['no', 'on-failure', 'always', 'unless-stopped'] as const;

/** Options for containers that were created from an OCI image. Proxmox VE has none of them. */
const applicationFields = {
  'oci-image': setting(PropertyString(ociImageFields, { description: 'Origin of the OCI image.' }), {
    immediate: true,
  }),
  cmd: setting(
    text('Replaces the Cmd of the OCI image, and keeps its Entrypoint. Quotes group words.', {
      secret: true,
      pattern: '[^\\x00-\\x08\\x0a-\\x1F\\x7F]+',
    }),
  ),
  'run-as': setting(
    text('Replaces the user of the OCI image: USER[:GROUP], as names or numbers.', {
      maxLength: 129,
      pattern: accountPattern,
    }),
  ),
  workdir: setting(
    text('Replaces the working directory of the OCI image.', {
      maxLength: 4095,
      pattern: '/[^\\x00-\\x1F\\x7F]*',
    }),
  ),
  'stop-signal': setting(
    Enum(['SIGTERM', 'SIGINT', 'SIGQUIT', 'SIGHUP', 'SIGUSR1', 'SIGUSR2', 'SIGWINCH', 'SIGPWR', 'SIGKILL'], {
      description: 'Replaces the signal with which the program of the OCI image is shut down.',
    }),
  ),
  restart: management(
    Enum(restartPolicies, {
      default: 'no',
      description:
        'Start the container again when its program exits: after a failure (on-failure), or after any exit (always, unless-stopped). A stop or shutdown is never undone.',
    }),
  ),
};

export const lxcMountPoints = 256;
export const lxcNets = 32;
export const lxcDevices = 256;

/** Config keys that can be set through the API. All are optional. */
export const lxcConfigFields = {
  ...generalFields,
  ...consoleFields,
  ...resourceFields,
  ...systemFields,
  ...applicationFields,
  rootfs: disk(PropertyString(rootfsFields, { description: 'Root file system of the container.' })),
  ...family(
    'mp',
    lxcMountPoints,
    disk(
      PropertyString(mountPointFields, {
        description: 'Mount point of a volume, or of a directory of the node.',
      }),
    ),
  ),
  ...family('net', lxcNets, network(PropertyString(lxcNetFields, { description: 'Network device.' }))),
  ...family('dev', lxcDevices, PropertyString(deviceFields, { description: 'Device of the node.' })),
  ...family(
    'unused',
    256,
    disk(PropertyString(unusedFields, { description: 'Unused volume.' }), { archive: 'omit', cloned: false }),
  ),
};

/** Additional parameters for creating a container. */
export const lxcCreateFields = {
  ostemplate: Type.String({ maxLength: 255, description: 'Template: local:vztmpl/debian-12.tar.zst.' }),
  storage: Optional(StorageId('Storage for the root file system if rootfs does not specify one.')),
  password: text('Password of root in the container.', { minLength: 5, secret: true }),
  'ssh-public-keys': text('Public SSH keys of root in the container, one per line.'),
  pool: Optional(Format('pve-poolid', { description: 'Add the guest to this pool.' })),
  start: flag('Start the guest after it was created.', { default: false }),
  force: flag('Replace an existing container.'),
  restore: flag('The template is a backup.'),
  'remove-first': removeFirst,
  'keep-replaced': keepReplaced,
  'allow-identity-mismatch': allowIdentityMismatch,
  unique: flag('Give the restored container new MAC addresses. Default: if the original still exists.', {
    requires: 'restore',
  }),
  bwlimit: Optional(Type.Number({ minimum: 0, description: 'Limit in KiB/s.' })),
  'ignore-unpack-errors': flag('Ignore errors when unpacking the template.'),
  'ha-managed': flag('Add the guest as an HA resource.', { default: false }),
};

/** Additional parameters for updating a container config. */
export const lxcUpdateFields = {
  'env-set': Optional(
    Type.Array(Type.String({ pattern: variablePattern, maxLength: 32768 }), {
      maxItems: 1000,
      secret: true,
      description: 'Variables to add to env or to change, as NAME=value. The others are kept (extension).',
    }),
  ),
  'env-delete': Optional(
    Type.Array(Type.String({ pattern: variableNamePattern, maxLength: 1024 }), {
      maxItems: 1000,
      description: 'Names of variables to remove from env (extension).',
    }),
  ),
  delete: Optional(Format('pve-configid-list', { description: 'Keys to remove.' })),
  revert: Optional(Format('pve-configid-list', { description: 'Keys whose pending change is reverted.' })),
  digest: text('Reject the change if the configuration has a different digest (SHA-1).', { maxLength: 40 }),
};

/** All keys of a config file, including internal keys that cannot be set through the API. */
export const lxcStoredFields = {
  ...lxcConfigFields,
  lxc: text('Raw lines of LXC, `lxc.<key>: <value>` each.', { secret: 'lxc-lines' }),
  // No request can set this key, but it arrives with a migration from another cluster.
  'oci-config': setting(
    text('Settings of the OCI image, as JSON. The other options take precedence over them.', {
      secret: true,
    }),
  ),
  meta: option(
    text(
      'Creation time (`ctime`), permanent ID (`uid`), the time when it got that ID (`rtime`) and its default for `nesting`.',
    ),
    { imported: true },
  ),
  parent: state(Format('pve-configid', { maxLength: 40, description: 'Parent snapshot.' })),
  'unfinished-restore': text('The backup of a differential restore that has partly written the disks.'),
  snaptime: state(number('When the snapshot was made, in seconds since the epoch.', { minimum: 0 })),
  snapstate: state(Enum(['prepare', 'delete'], { description: 'The snapshot is being created or deleted.' })),
};

/** Container config with typed values. Property strings remain unparsed. */
export type LxcConfig = Static<TObject<typeof lxcStoredFields>>;
export type LxcConfigKey = keyof LxcConfig;

const numbered = <N extends string>(name: N, count: number) =>
  Array.from({ length: count }, (_, i) => `${name}${i}` as LxcConfigKey & `${N}${number}`);

export const lxcMountKeys = numbered('mp', lxcMountPoints);
/** Config keys of attached volumes, starting with the root file system. */
export const lxcVolumeKeys = ['rootfs', ...lxcMountKeys] as const;
export const lxcUnusedKeys = numbered('unused', 256);
export const lxcNetKeys = numbered('net', lxcNets);
export const lxcDeviceKeys = numbered('dev', lxcDevices);
