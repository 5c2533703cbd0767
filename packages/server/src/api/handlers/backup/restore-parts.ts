/**
 * Tasks that restore a single disk or the config from a backup into an existing guest, and their permission
 * checks.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { backupRestoreConfig, backupRestoreDisk } from '@ryokan/api/methods/backup/backup-restore.ts';
import { isVmBackup, parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { readVmConfig } from '../../../backup/restore/read-config.ts';
import { restoreConfig, restoreDisk } from '../../../backup/restore/restore-parts.ts';
import { withBackup } from '../../../backup/restore/source.ts';
import { configFromBackup } from '../../../backup/vm/disk-map.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import { guestLock } from '../../../guests/core/guest-lock.ts';
import { readGuest } from '../../../guests/core/guest-store.ts';
import type { Services } from '../../../guests/core/services.ts';
import { lxcDriver } from '../../../guests/lxc/driver.ts';
import { qemuDriver } from '../../../guests/qemu/driver.ts';
import { authorizeVolumeRead } from '../../../storage/volume-access.ts';
import { RateLimit } from '../../../util/rate-limit.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { bandwidthLimitFor } from '../../policy/bandwidth-limit.ts';
import { authorizeVmDevices } from '../../policy/qemu-permissions.ts';
import { checkRestore } from '../../policy/restore-access.ts';
import { authorizeLxcNetDevices } from '../lxc/lxc-tasks.ts';

export function restorePartHandlers(table: HandlerTable, services: Services): void {
  const { storage, store, settings } = services;
  const authorizeBackupRead = async (volume: string, call: Call) => {
    const found = await storage.info(volume);
    authorizeVolumeRead(call, { ...found, storage: parseVolumeId(volume).storage });
    if (found.content !== 'backup')
      throw new RyokanError('parameter', msg('backup.notBackup')`'${volume}' is not a backup`);
  };
  /** Returns the storage that held the disk when it was backed up. */
  const storageOf = (volume: string, disk: string, call: Pick<Call, 'signal'>): Promise<string> =>
    withBackup(storage, volume, async (source) => {
      const { disks } = configFromBackup(await readVmConfig(source, call.signal));
      return disks.find(({ key }) => key === disk)?.storage || 'local';
    });
  table.onTask(backupRestoreDisk, {
    async check({ volume, vmid, disk, 'target-storage': wanted }, call) {
      if (wanted !== undefined) call.authorize(`/storage/${wanted}`, ['Datastore.AllocateSpace']);
      await authorizeBackupRead(volume, call);
      readGuest(store, 'qemu', settings.node, vmid);
      if (!isVmBackup(volume))
        throw new RyokanError(
          'parameter',
          msg('backup.diskOfVm')`single disks are restored from backups of VMs`,
        );
      const targetStorage = wanted ?? (await storageOf(volume, disk, call));
      call.authorize(`/storage/${targetStorage}`, ['Datastore.AllocateSpace']);
      storage.assertContentAllowed(targetStorage, 'images');
    },
    plan: ({ volume, vmid, disk }) => void skipInDryRun(`restores '${disk}' of '${volume}' for VM ${vmid}`),
    async run({ volume, vmid, disk, 'target-storage': wanted }, task) {
      const targetStorage = wanted ?? (await storageOf(volume, disk, task));
      const limit = new RateLimit(
        bandwidthLimitFor(services, task.user, 'restore', undefined)([targetStorage]),
      );
      await withBackup(storage, volume, (source) =>
        guestLock(services, 'qemu', vmid, task, async () => {
          await restoreDisk(services, vmid, disk, { source, storage: targetStorage, limit }, task);
        }),
      );
    },
  });
  table.onTask(backupRestoreConfig, {
    async check({ volume, vmid }, call) {
      const isVm = isVmBackup(volume);
      const restoreRequest = { vmid, archive: volume, force: true };
      readGuest(store, isVm ? 'qemu' : 'lxc', settings.node, vmid);
      await checkRestore(services, isVm ? 'qemu' : 'lxc', restoreRequest, call, (properties) =>
        isVm ? authorizeVmDevices(call, properties) : authorizeLxcNetDevices(call, properties),
      );
    },
    run: ({ volume, vmid }, task) => {
      const driver = isVmBackup(volume) ? qemuDriver : lxcDriver;
      return withBackup(storage, volume, (source) =>
        guestLock(services, driver.type, vmid, task, () =>
          restoreConfig(services, driver, vmid, source, task),
        ),
      );
    },
  });
}
