/**
 * API methods for verifying that backups can be restored, including boot tests and the backup status of each
 * guest.
 */
import { defineMethod } from '../../method.ts';
import { Bit, Enum, Format, Node, StorageId, Texts, Type, Vmid } from '../../schema/types.ts';
import { streamAddress } from '../storage/storage-streams.ts';

const Optional = Type.Optional;

export const backupBootTest = defineMethod({
  id: 'backup.bootTest',
  verb: 'POST',
  path: '/nodes/{node}/vzdump/boot-test',
  description:
    'Boots a temporary guest without a network from a backup, and removes it afterwards. The test succeeds when the guest agent responds, or when everything that marker, screen-marker and script define has happened.',
  params: Type.Object({
    node: Node(),
    volume: Type.String({ maxLength: 1024, description: 'Volume ID of the backup.' }),
    'target-storage': Optional(
      StorageId('Storage for the temporary disks. Default: the storage of the original disks.'),
    ),
    marker: Optional(
      Type.String({
        minLength: 1,
        maxLength: 256,
        confidential: true,
        description: 'Text on the serial console that indicates a successful boot, for example `login:`.',
      }),
    ),
    'screen-marker': Optional(
      Type.String({
        minLength: 1,
        maxLength: 256,
        confidential: true,
        pattern: '.*\\S.*',
        description:
          'Text on the screen of the VM that indicates a successful boot. Letter case and spaces are ignored. Requires the package tesseract-ocr on the node.',
      }),
    ),
    script: Optional(
      Type.String({
        maxLength: 4096,
        description: 'Hook script that is called with `boot-test <vmid>` until it succeeds (root@pam only).',
      }),
    ),
    timeout: Optional(
      Type.Integer({
        minimum: 10,
        maximum: 86_400,
        default: 600,
        description: 'Timeout of the test in seconds.',
      }),
    ),
  }),
  returns: Type.String(),
  permission: { user: 'all' },
  proxyTo: 'node',
  extension: true,
  task: { type: 'vzboottest' },
  cli: { command: 'vzdump boot-test', args: ['volume'] },
});

export const backupVerify = defineMethod({
  id: 'backup.verify',
  verb: 'POST',
  path: '/nodes/{node}/vzdump/verify',
  description: 'Reads a complete deduplicated backup and verifies its checksums.',
  params: Type.Object({
    node: Node(),
    volume: Type.String({ maxLength: 1024, description: 'Volume ID of the backup.' }),
  }),
  returns: Type.String(),
  permission: { user: 'all' },
  proxyTo: 'node',
  extension: true,
  task: { type: 'vzverify' },
  cli: { command: 'vzdump verify', args: ['volume'] },
});

export const backupUnpackDisk = defineMethod({
  id: 'backup.unpackDisk',
  verb: 'POST',
  path: '/nodes/{node}/vzdump/unpack-disk',
  description:
    'Unpacks a disk of a VM archive into a temporary image in the data folder of the node, so that file-restore can read its files. The image is removed when it has not been used for 15 minutes.',
  params: Type.Object({
    node: Node(),
    volume: Type.String({ maxLength: 1024, description: 'Volume ID of the backup.' }),
    disk: Type.String({
      pattern: '[\\w-]+',
      maxLength: 64,
      description: 'Name of the disk as listed by file-restore: drive-scsi0.',
    }),
  }),
  returns: Type.String(),
  permission: { user: 'all' },
  proxyTo: 'node',
  extension: true,
  task: { type: 'vzunpack' },
});

const decrypt = Optional(
  Type.Boolean({
    default: false,
    description:
      'Store encrypted backups without encryption if the target has no key. Otherwise they keep their key.',
  }),
);

export const backupCopy = defineMethod({
  id: 'backup.copy',
  verb: 'POST',
  path: '/nodes/{node}/vzdump/copy',
  description:
    'Copies deduplicated backups to another storage: those that are newer than the last copy of their guest. Then older ones are removed there by the retention of that storage.',
  params: Type.Object({
    node: Node(),
    storage: StorageId('Storage with the backups.'),
    target: StorageId('Storage for the copies.'),
    vmid: Optional(Vmid()),
    decrypt,
  }),
  returns: Type.String(),
  permission: { perm: '/storage/{storage}', privs: ['Datastore.Allocate'] },
  proxyTo: 'node',
  extension: true,
  task: { type: 'vzcopy', id: 'storage' },
  cli: { command: 'vzdump copy', args: ['storage', 'target'] },
});

export const backupFetch = defineMethod({
  id: 'backup.fetch',
  verb: 'POST',
  path: '/nodes/{node}/storage/{storage}/fetch-backups',
  description: 'Copies deduplicated backups from another node. Called by the nodes of a cluster.',
  params: Type.Object({
    node: Node(),
    storage: StorageId('Storage for the copies.'),
    from: StorageId('Storage of the other node.'),
    vmids: Optional(Format('pve-vmid-list', { description: 'Copy only backups of these guests.' })),
    decrypt,
    ...streamAddress,
  }),
  returns: Type.String(),
  permission: { user: 'root' },
  proxyTo: 'node',
  extension: true,
  task: { type: 'vzcopy', id: 'storage' },
});

export const backupScreenshot = defineMethod({
  id: 'backup.screenshot',
  verb: 'GET',
  path: '/nodes/{node}/vzdump/boot-test/{vmid}',
  description: "The guest's screen at the end of its last boot test on this node.",
  params: Type.Object({
    node: Node(),
    vmid: Vmid(),
    volume: Optional(
      Type.String({
        maxLength: 1024,
        description: 'Return the screen only if it is from a test of this backup.',
      }),
    ),
  }),
  returns: Type.Object({
    screenshot: Optional(Type.String({ description: 'PNG, in base64. Containers have none.' })),
  }),
  permission: { perm: '/vms/{vmid}', privs: ['VM.Console'] },
  proxyTo: 'node',
  extension: true,
});

const eventFields = {
  time: Type.Integer({ renderer: 'timestamp', description: 'Seconds since the epoch.' }),
  volume: Optional(Type.String({ description: 'Volume ID of the backup.' })),
  problem: Optional(Type.String({ description: 'Reason of the failure.' })),
  texts: Texts(),
};

export const guestBackupStates = defineMethod({
  id: 'cluster.backup-info.guests',
  verb: 'GET',
  path: '/cluster/backup-info/guests',
  description: 'The last backup and the last boot test of each guest, and what is missing.',
  params: Type.Object({ vmid: Optional(Vmid()) }),
  returns: Type.Array(
    Type.Object({
      vmid: Vmid(),
      type: Enum(['qemu', 'lxc']),
      node: Type.String(),
      name: Optional(Type.String()),
      'last-backup': Optional(Type.Object(eventFields)),
      'last-test': Optional(
        Type.Object({ ...eventFields, seconds: Optional(Type.Integer({ description: 'Time to boot.' })) }),
      ),
      'last-good': Optional(
        Type.Integer({
          renderer: 'timestamp',
          description: 'Time of the last good backup, if a later one failed.',
        }),
      ),
      jobs: Optional(
        Type.Array(Type.String(), { description: 'IDs of the jobs that will back up the guest.' }),
      ),
      overdue: Optional(Bit('Whether a job should have made a newer backup more than 6 hours ago.')),
      'up-to-date': Optional(
        Bit(
          'Whether the last backup is good and as recent as a job requires, and no other job or copy fails.',
        ),
      ),
      'failed-on': Optional(
        Type.Array(Type.Object({ storage: Type.String(), problem: eventFields.problem, texts: Texts() }), {
          description:
            'The storages of the jobs on which the last backup or copy failed, is gone, is damaged or is overdue.',
        }),
      ),
      'excluded-disks': Optional(
        Type.Array(Type.String(), { description: 'The disks and mount points that a backup leaves out.' }),
      ),
      'test-outdated': Optional(Bit('Whether the last boot test is more than 90 days old.')),
      findings: Type.Array(
        Enum([
          ...(['no-job', 'job-disabled', 'disks-excluded', 'no-backup', 'backup-failed'] as const),
          ...(['never-tested', 'test-failed', 'same-disk', 'backup-unreadable'] as const),
        ]),
        { description: 'What is missing, the most important first.' },
      ),
    }),
  ),
  permission: { perm: '/', privs: ['Sys.Audit'] },
  extension: true,
});

export const recoveryKeyCreate = defineMethod({
  id: 'backup.recoveryKeyCreate',
  verb: 'POST',
  path: '/cluster/recovery-key',
  description:
    'Returns the key that decrypts the copies of the node configurations, which are stored next to the backups. The key is shown once, and then removed from the configuration.',
  params: Type.Object({
    replace: Optional(
      Type.Boolean({
        default: false,
        description: 'Create a new key if one has been shown already. Older copies require the previous key.',
      }),
    ),
  }),
  returns: Type.Object({ key: Type.String({ description: 'Write it down, or print it.' }) }),
  permission: { user: 'root' },
  dryRun: 'documents',
  extension: true,
  cli: { command: 'vzdump recovery-key' },
  needsRecentLogin: true,
});

export const recoveryKeyInfo = defineMethod({
  id: 'backup.recoveryKey',
  verb: 'GET',
  path: '/cluster/recovery-key',
  description: 'When the recovery key was shown.',
  params: Type.Object({}),
  returns: Type.Object({
    created: Optional(
      Type.Integer({ renderer: 'timestamp', description: 'Absent until it has been shown.' }),
    ),
  }),
  permission: { perm: '/', privs: ['Sys.Audit'] },
  extension: true,
});
