/**
 * API methods that restore parts of a backup into an existing guest. Whole guests are restored with
 * qemu.create and lxc.create.
 */
import { defineMethod } from '../../method.ts';
import { Node, StorageId, Type, Vmid } from '../../schema/types.ts';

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
