/** Backup options, shared by one-off backups and scheduled jobs. */
import type { TProperties } from '@sinclair/typebox';
import { PropertyString } from './property-string.ts';
import { PruneBackups } from './storage-options.ts';
import { Enum, Format, StorageId, Type } from './types.ts';

const Optional = Type.Optional;
const flag = (description: string, fallback: boolean) =>
  Optional(Type.Boolean({ default: fallback, description }));
const count = (description: string, options: Record<string, unknown>) =>
  Optional(Type.Integer({ minimum: 0, description, ...options }));

/** Option for a restore that overwrites an existing guest. */
export const keepReplaced = Optional(
  Type.Integer({
    minimum: 0,
    maximum: 365,
    description:
      'Days for which the trash keeps the disks of the replaced guest. 0 deletes them at once. Default: the datacenter option trash-days (extension).',
  }),
);

export const removeFirst = flag(
  'With force, verify the backup and remove the replaced disks before restoring. For a storage that cannot hold both copies (extension).',
  false,
);

export const allowIdentityMismatch = flag(
  'With force, remove the replaced disks even if the backup belongs to another guest. Otherwise they are kept as unused disks.',
  false,
);

/**
 * Settings of the fleecing image, where QEMU saves the old data of blocks that the guest overwrites during a
 * backup.
 */
export const Fleecing = Type.Object({
  enabled: Optional(
    Type.Boolean({
      defaultKey: true,
      description:
        'With 0, no temporary image is used. By default, one is used whenever a storage has space for it.',
    }),
  ),
  storage: Optional(StorageId('Storage of the temporary image. Default: the storage of the disk.')),
});

export const Performance = Type.Object({
  'max-workers': Optional(
    Type.Integer({
      minimum: 1,
      maximum: 256,
      description: 'Parts of a disk that are read at the same time; at most 16 are used. Default: 6.',
    }),
  ),
  'pbs-entries-max': Optional(Type.Integer({ minimum: 1, description: 'Accepted; has no effect.' })),
});

export const backupModes = ['snapshot', 'suspend', 'stop'] as const;
export const compressions = ['0', '1', 'gzip', 'lzo', 'zstd'] as const;

/** Options for guest selection, backup mode, destination and notifications. */
export const backupOptions = {
  vmid: Optional(Format('pve-vmid-list', { description: 'Comma-separated VMIDs.' })),
  all: flag('Back up all guests of the node.', false),
  pool: Optional(Format('pve-poolid', { description: 'Back up the guests of this pool.' })),
  tags: Optional(
    Format('pve-tag-list', {
      description: 'Back up the guests with at least one of these tags (extension).',
    }),
  ),
  exclude: Optional(Format('pve-vmid-list', { description: 'Guests to exclude; implies all.' })),
  node: Optional(Format('pve-node', { description: 'Only on this node.' })),
  mode: Optional(
    Enum(backupModes, {
      default: 'snapshot',
      description:
        'snapshot: the guest keeps running. suspend: the guest is paused briefly. stop: the guest is shut down first.',
    }),
  ),
  storage: Optional(StorageId('Storage for the backups.')),
  dumpdir: Optional(
    Type.String({
      maxLength: 4096,
      description: 'Folder for the archives instead of a storage. Only for root@pam.',
    }),
  ),
  tmpdir: Optional(
    Type.String({
      maxLength: 4096,
      description:
        'Folder for temporary copies of running containers on storages without snapshots. Default: the data folder of the node.',
    }),
  ),
  compress: Optional(Enum(compressions, { default: 'zstd', description: '0: none, 1: lzo. Default: zstd.' })),
  zstd: count('Number of zstd threads. 0: half of the CPUs.', { default: 0 }),
  pigz: count('Accepted; gzip uses one thread.', { default: 0 }),
  bwlimit: count('Limit for reading the guests in KiB/s. 0: no limit.', { default: 0 }),
  ionice: count('Priority of disk access: 0 (highest) to 7; 8: only when the disk is idle.', {
    default: 7,
    maximum: 8,
  }),
  lockwait: count('Minutes to wait for another backup on the node, and for other tasks of each guest.', {
    default: 180,
  }),
  stopwait: count('Minutes to wait until a guest has shut down.', { default: 10 }),
  'notes-template': Optional(
    Type.String({
      maxLength: 1024,
      requires: 'storage',
      confidential: true,
      description:
        'Notes of the backups. Variables: {{cluster}}, {{guestname}}, {{node}}, {{uid}}, {{vmid}}.',
    }),
  ),
  protected: Optional(
    Type.Boolean({ requires: 'storage', description: 'Protect the backups from removal.' }),
  ),
  'prune-backups': Optional(
    PropertyString(PruneBackups, { description: 'Retention. Default: retention of the storage.' }),
  ),
  remove: flag('Remove older backups by the retention settings.', true),
  'exclude-path': Optional(
    Type.Array(Type.String({ maxLength: 4096 }), {
      description:
        'Files to exclude from backups of containers. Supports wildcards. Paths with a leading / are relative to the root directory.',
    }),
  ),
  stdexcludes: flag('Exclude temporary files and logs of containers.', true),
  script: Optional(
    Type.String({
      maxLength: 4096,
      description:
        'Hook script: a path on the node, or a snippet such as local:snippets/backup.sh. Only for root@pam.',
    }),
  ),
  fleecing: Optional(
    PropertyString(Fleecing, { description: 'Temporary image for data that a VM overwrites meanwhile.' }),
  ),
  performance: Optional(
    PropertyString(Performance, { description: 'Load that backups of VMs put on their storage.' }),
  ),
  'pbs-change-detection-mode': Optional(
    Enum(['legacy', 'data', 'metadata'], {
      default: 'metadata',
      description:
        'Deduplicated backups of containers: `metadata` only reads files that have changed since the last backup. The other modes read all files.',
    }),
  ),
  'boot-test': Optional(
    Enum(['off', 'random', 'all'], {
      default: 'off',
      description:
        'Boot tests at the end of the run: one random backup, or all of them. VMs need the guest agent (extension).',
    }),
  ),
  'test-only': flag(
    'Make no backups: test the newest one of each guest. Deduplicated ones are compared with their checksums first (extension).',
    false,
  ),
  'copy-to': Optional(
    StorageId(
      'Copy the backups to this storage at the end of the run. Both need deduplicated backups (extension).',
    ),
  ),
  decrypt: flag(
    'Store the backups of encrypted disks, and the copies of encrypted backups, without encryption where the destination has no key (extension).',
    false,
  ),
  mailto: Optional(
    Format('email-or-username-list', {
      description:
        'Email addresses for the result. The mail program of the node sends it, instead of the notification targets.',
    }),
  ),
  mailnotification: Optional(
    Enum(['always', 'failure'], { default: 'always', description: 'When to send an email to mailto.' }),
  ),
  'notification-mode': Optional(
    Enum(['auto', 'legacy-sendmail', 'notification-system', 'none'], {
      default: 'auto',
      description: 'auto: use mailto if it is set, otherwise the notification targets. none: send nothing.',
    }),
  ),
  quiet: flag('The command prints only errors.', false),
} satisfies TProperties;

export type BackupOptions = Partial<{
  readonly [K in keyof typeof backupOptions]: (typeof backupOptions)[K]['static'];
}>;

export const isBackupFlag = (key: string): boolean => backupOptions[key as 'all']?.type === 'boolean';

/**
 * Returns the options of a job that writes to a folder, without those that need a storage. Nothing is pruned if the job
 * asks for protection, because retention would not have removed a protected backup.
 */
export function withoutStorageOptions<Value>(
  options: Readonly<Record<string, Value>>,
): Record<string, Value | string> {
  const { 'notes-template': _notes, protected: protection, ...others } = options;
  return /^(1|on|yes|true)$/i.test(String(protection))
    ? { ...others, 'prune-backups': 'keep-all=1' }
    : others;
}
