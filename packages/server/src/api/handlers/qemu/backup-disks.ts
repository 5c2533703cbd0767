/** Tasks that restore or unpack a single disk from the backup of a VM. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { backupRestoreDisk } from '@ryokan/api/methods/backup/backup-restore.ts';
import { backupUnpackDisk } from '@ryokan/api/methods/backup/backup-verification.ts';
import { isDeduplicated, isVmBackup } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { withBackup } from '../../../backup/core/source.ts';
import { originalStorageOf, restoreDisk } from '../../../backup/vm/single-disk.ts';
import { unpackDisk } from '../../../backup/vm/unpacked-disk.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import { loadLocalGuest, withLockedGuest } from '../../../guests/guest.ts';
import type { Services } from '../../../node/services.ts';
import { RateLimit } from '../../../util/rate-limit.ts';
import type { HandlerTable } from '../../handler-table.ts';
import { authorizeBackupRead, requireReadableBackup } from '../../policy/backup-access.ts';
import { bandwidthLimitFor } from '../../policy/bandwidth-limit.ts';

export function backupDiskHandlers(table: HandlerTable, services: Services): void {
  const { storage } = services;
  table.onTask(backupRestoreDisk, {
    async check({ volume, vmid, disk, 'target-storage': wanted }, call) {
      if (wanted !== undefined) call.authorize(`/storage/${wanted}`, ['Datastore.AllocateSpace']);
      await authorizeBackupRead(services, volume, call);
      loadLocalGuest(services, 'qemu', vmid);
      if (!isVmBackup(volume))
        throw new RyokanError(
          'parameter',
          msg`[backup.diskOfVm] single disks are restored from backups of VMs`,
        );
      const targetStorage = wanted ?? (await originalStorageOf(storage, volume, disk, call.signal));
      call.authorize(`/storage/${targetStorage}`, ['Datastore.AllocateSpace']);
      storage.assertContentAllowed(targetStorage, 'images');
    },
    plan: ({ volume, vmid, disk }) => void skipInDryRun(`restores '${disk}' of '${volume}' for VM ${vmid}`),
    async run({ volume, vmid, disk, 'target-storage': wanted }, task) {
      const targetStorage = wanted ?? (await originalStorageOf(storage, volume, disk, task.signal));
      const limit = new RateLimit(
        bandwidthLimitFor(services, task.user, 'restore', undefined)([targetStorage]),
      );
      await withBackup(storage, volume, (source) =>
        withLockedGuest(services, vmid, task, async (guest) => {
          await restoreDisk(services, guest, disk, { source, storage: targetStorage, limit }, task);
        }),
      );
    },
  });
  table.onTask(backupUnpackDisk, {
    async check({ volume }, call) {
      await requireReadableBackup(services, volume, call);
      if (isVmBackup(volume) && !isDeduplicated(volume)) return;
      throw new RyokanError(
        'parameter',
        msg`[backup.nothingToUnpack] '${volume}' is not an archive of a VM. Its files can be read as they are`,
      );
    },
    plan: ({ volume, disk }) => void skipInDryRun(`unpacks '${disk}' of '${volume}' for a while`),
    async run({ volume, disk }, task) {
      await unpackDisk(
        services.paths.run,
        await storage.path(volume),
        disk,
        task,
        storage.reservations?.makeRoomIn,
      );
    },
  });
}
