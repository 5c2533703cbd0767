/**
 * API methods that restore a backup, or parts of it, into an existing guest. Guests are created or replaced with
 * qemu.create and lxc.create.
 */
import { defineMethod } from '../../method.ts';
import { Node, StorageId, Type, Vmid } from '../../schema/types.ts';
import { execPrivileges } from '../guests/guest-exec.ts';

const restoreParams = {
  node: Node(),
  volume: Type.String({ maxLength: 1024, description: 'Volume ID of the backup.' }),
  vmid: Vmid(),
};

export const backupRestoreDisk = defineMethod({
  id: 'backup.restoreDisk',
  verb: 'POST',
  path: '/nodes/{node}/vzdump/restore-disk',
  description:
    'Restores a single disk of a VM as an unused disk, which can then be attached. The VM can keep running, and its present disks stay.',
  params: Type.Object({
    ...restoreParams,
    disk: Type.String({ pattern: '[a-z]+\\d+', maxLength: 16, description: 'Disk in the backup: scsi0.' }),
    'target-storage': Type.Optional(
      StorageId('Storage for the new disk. Default: that of the original disk.'),
    ),
  }),
  returns: Type.String(),
  permission: { perm: '/vms/{vmid}', privs: ['VM.Config.Disk'] },
  proxyTo: 'node',
  extension: true,
  task: { type: 'qmrestoredisk', id: 'vmid' },
  cli: { command: 'vzdump restore-disk', args: ['volume', 'vmid', 'disk'] },
});

export const backupRestoreConfig = defineMethod({
  id: 'backup.restoreConfig',
  verb: 'POST',
  path: '/nodes/{node}/vzdump/restore-config',
  description:
    'Replaces the configuration of a stopped guest by that of its backup. Its disks stay as they are now.',
  params: Type.Object(restoreParams),
  returns: Type.String(),
  permission: { perm: '/vms/{vmid}', privs: ['VM.Backup'] },
  proxyTo: 'node',
  extension: true,
  task: { type: 'vzrestoreconfig', id: 'vmid' },
  cli: { command: 'vzdump restore-config', args: ['volume', 'vmid'] },
});

/** Writing a file as root, from any backup that the caller can read, is as powerful as running a command. */
export const putBackPrivileges = ['VM.Backup', ...execPrivileges.lxc] as const;

export const backupRestoreFile = defineMethod({
  id: 'backup.restoreFile',
  verb: 'POST',
  path: '/nodes/{node}/vzdump/restore-file',
  description:
    'Puts a file or folder of a backup back into a running container. The files that it replaces are kept in a hidden folder beside them, and newer files stay.',
  params: Type.Object({
    ...restoreParams,
    path: Type.String({
      pattern: '/[\\s\\S]+',
      maxLength: 4096,
      confidential: true,
      description: 'Path in the container, such as /etc/motd.',
    }),
  }),
  returns: Type.String(),
  permission: { perm: '/vms/{vmid}', privs: putBackPrivileges },
  proxyTo: 'node',
  extension: true,
  task: { type: 'vzrestorefile', id: 'vmid' },
  cli: { command: 'vzdump restore-file', args: ['volume', 'vmid', 'path'] },
});

export const backupRestoreDifferential = defineMethod({
  id: 'backup.restoreDifferential',
  verb: 'POST',
  path: '/nodes/{node}/vzdump/restore-differential',
  description:
    'Brings the disks and the configuration of a stopped guest to the state of a deduplicated backup, and writes only what differs. Repeat it to finish an interrupted run.',
  params: Type.Object({
    ...restoreParams,
    snapshot: Type.Optional(
      Type.Boolean({
        default: true,
        description:
          'Take a snapshot first, and refuse the restore if that is impossible. Needs the privilege VM.Snapshot. With 0, the present data is lost.',
      }),
    ),
    'target-storage': Type.Optional(
      StorageId('Storage for the disks that need a new volume. Default: that of the original disk.'),
    ),
    'allow-identity-mismatch': Type.Optional(
      Type.Boolean({
        default: false,
        description: 'Overwrite the guest even if the backup is of another guest.',
      }),
    ),
    bwlimit: Type.Optional(
      Type.Integer({ minimum: 0, description: 'Limit for the data that is restored, in KiB/s.' }),
    ),
  }),
  returns: Type.String(),
  permission: { perm: '/vms/{vmid}', privs: ['VM.Backup'] },
  proxyTo: 'node',
  extension: true,
  task: { type: 'vzrestorediff', id: 'vmid' },
  cli: { command: 'vzdump restore-differential', args: ['volume', 'vmid'] },
});
