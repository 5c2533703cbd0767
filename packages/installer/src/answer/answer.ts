/**
 * The answer to all questions of an installation. It has the keys of the answer.toml of Proxmox VE, plus those
 * that are marked as extensions. check.ts has the rules that a schema cannot express.
 */
import { alertTypes } from '@ryokan/api/methods/cluster/alerts.ts';
import { type Static, Type } from '@sinclair/typebox';
import { Choice, StringMap } from '../schema.ts';
import { keyboardNames } from './keyboards.ts';

const { Optional } = Type;
const GiB = (minimum: number) => Optional(Type.Number({ minimum }));

export const bondModes = [
  'balance-rr',
  'active-backup',
  'balance-xor',
  'broadcast',
  '802.3ad',
  'balance-tlb',
  'balance-alb',
] as const;
export const hashPolicies = ['layer2', 'layer2+3', 'layer3+4'] as const;
export const btrfsLevels = ['raid0', 'raid1', 'raid10'] as const;
export const zfsLevels = ['raid0', 'raid1', 'raid10', 'raidz-1', 'raidz-2', 'raidz-3'] as const;

const Global = Type.Object({
  /** ISO 3166 code, such as `jp`. */
  country: Type.String(),
  keyboard: Choice(keyboardNames),
  timezone: Type.String(),
  fqdn: Type.Union([
    Type.String(),
    Type.Object({ source: Optional(Choice(['from-dhcp'])), domain: Optional(Type.String()) }),
  ]),
  mailto: Type.String(),
  'root-password': Optional(Type.String()),
  'root-password-hashed': Optional(Type.String()),
  'root-ssh-keys': Optional(Type.Array(Type.String())),
  'reboot-on-error': Optional(Type.Boolean()),
  'reboot-mode': Optional(Choice(['reboot', 'power-off'])),
  /** Accepted and ignored. */
  'subscription-key': Optional(Type.String()),
});

const Network = Type.Object({
  source: Choice(['from-dhcp', 'from-answer']),
  cidr: Optional(Type.String()),
  gateway: Optional(Type.String()),
  dns: Optional(Type.String()),
  /** Patterns for udev properties that select the port. The screens use `{ INTERFACE: name }`. */
  filter: Optional(StringMap),
  /** `mapping` maps MAC addresses to names. Other interfaces become nic0, nic1 and so on. */
  'interface-name-pinning': Optional(Type.Object({ enabled: Type.Boolean(), mapping: Optional(StringMap) })),
  bond: Optional(
    Type.Object({
      /** MAC addresses. */
      members: Type.Array(Type.String()),
      mode: Choice(bondModes),
      'hash-policy': Optional(Choice(hashPolicies)),
      'primary-interface': Optional(Type.String()),
    }),
  ),
  vlan: Optional(Type.Object({ vid: Type.Integer({ minimum: 2, maximum: 4094 }) })),
});

const diskSelection = {
  /** Kernel names such as `sda`, or paths below /dev. */
  'disk-list': Optional(Type.Array(Type.String())),
  filter: Optional(StringMap),
  'filter-match': Optional(Choice(['any', 'all'])),
};

const zfsOptions = {
  raid: Choice(zfsLevels),
  ashift: Optional(Type.Integer({ minimum: 9, maximum: 16 })),
  /** In MiB. */
  'arc-max': Optional(Type.Integer({ minimum: 0 })),
  checksum: Optional(Choice(['on', 'fletcher4', 'sha256'])),
  compress: Optional(Choice(['on', 'off', 'lzjb', 'lz4', 'zle', 'gzip', 'zstd'])),
  copies: Optional(Type.Integer({ minimum: 1, maximum: 3 })),
};

const DiskSetup = Type.Object({
  /** `zfs` and its options are known only so that they can be refused with the alternatives. */
  filesystem: Choice(['ext4', 'xfs', 'btrfs', 'zfs']),
  ...diskSelection,
  lvm: Optional(
    Type.Object({ hdsize: GiB(2), swapsize: GiB(0), maxroot: GiB(2), maxvz: GiB(0), minfree: GiB(0) }),
  ),
  btrfs: Optional(
    Type.Object({
      raid: Choice(btrfsLevels),
      compress: Optional(Choice(['on', 'off', 'zlib', 'lzo', 'zstd'])),
      hdsize: GiB(2),
    }),
  ),
  zfs: Optional(Type.Partial(Type.Object({ ...zfsOptions, hdsize: GiB(2) }))),
  /** Extension: puts the volume group of ext4 or xfs on an md mirror of the selected disks. */
  md: Optional(Type.Object({ raid: Choice(['raid1']) })),
  /** Extension: a ZFS pool for guest data on further disks, which becomes the storage `local-zfs`. */
  'zfs-data': Optional(Type.Object({ ...diskSelection, ...zfsOptions })),
  /**
   * Extension: permits an unattended installation on a machine that already has Ryokan. The value identifies
   * the existing installation, so it does not permit a second one.
   */
  reinstall: Optional(Type.String()),
});

/**
 * Extension. With `fingerprint`, the node joins an existing cluster, and `token` is from `pvecm token`. With
 * `name`, the machines form a new cluster: the one that has `address` creates it, the others join, and `token`
 * is a secret that the user has chosen.
 */
const Cluster = Type.Object({
  address: Type.String(),
  token: Type.String(),
  fingerprint: Optional(Type.String()),
  name: Optional(Type.String()),
  /** Number of nodes of a new cluster, including the first. */
  nodes: Optional(Type.Integer({ minimum: 1, maximum: 64 })),
});

/** Extension: where alerts go. The keys are options of `ryokan notification setup`. */
const Alerts = Type.Object({
  type: Choice(alertTypes),
  server: Optional(Type.String()),
  port: Optional(Type.Integer({ minimum: 1, maximum: 65_535 })),
  mode: Optional(Choice(['tls', 'starttls', 'insecure'])),
  username: Optional(Type.String()),
  password: Optional(Type.String()),
  'from-address': Optional(Type.String()),
  url: Optional(Type.String()),
  token: Optional(Type.String()),
  language: Optional(Choice(['en', 'ja'])),
});

export const AnswerSchema = Type.Object({
  global: Global,
  network: Network,
  'disk-setup': DiskSetup,
  'post-installation-webhook': Optional(
    Type.Object({
      url: Type.String(),
      'cert-fingerprint': Optional(Type.String()),
      'auth-token': Optional(Type.String()),
    }),
  ),
  'first-boot': Optional(
    Type.Object({
      source: Choice(['from-iso', 'from-url']),
      ordering: Optional(Choice(['before-network', 'network-online', 'fully-up'])),
      url: Optional(Type.String()),
      'cert-fingerprint': Optional(Type.String()),
    }),
  ),
  cluster: Optional(Cluster),
  alerts: Optional(Alerts),
});

export type Answer = Static<typeof AnswerSchema>;
export type DiskSetup = Answer['disk-setup'];
export type DiskSelection = Pick<DiskSetup, keyof typeof diskSelection>;
