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
import { rehearsed } from '../../../config-store/dry-run.ts';
import { guestLock } from '../../../guests/core/guest-lock.ts';
import { readGuest } from '../../../guests/core/guest-store.ts';
import type { Services } from '../../../guests/core/services.ts';
import { lxcKind } from '../../../guests/lxc/kind.ts';
import { qemuKind } from '../../../guests/qemu/kind.ts';
import { demandReadVolume } from '../../../storage/volume-access.ts';
import { RateLimit } from '../../../util/rate-limit.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { demandDevices } from '../../policy/qemu-permissions.ts';
import { limitOf } from '../guests/guest-copy.ts';
import { demandNetDevices } from '../lxc/lxc-tasks.ts';
import { checkRestore } from './restore.ts';

export function restorePartHandlers(table: HandlerTable, services: Services): void {
  const { storage, store, settings } = services;
  const demandBackup = async (volume: string, call: Call) => {
    const found = await storage.info(volume);
    demandReadVolume(call, { ...found, storage: parseVolumeId(volume).storage });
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
      if (wanted !== undefined) call.demand(`/storage/${wanted}`, ['Datastore.AllocateSpace']);
      await demandBackup(volume, call);
      readGuest(store, 'qemu', settings.node, vmid);
      if (!isVmBackup(volume))
        throw new RyokanError(
          'parameter',
          msg('backup.diskOfVm')`single disks are restored from backups of VMs`,
        );
      const place = wanted ?? (await storageOf(volume, disk, call));
      call.demand(`/storage/${place}`, ['Datastore.AllocateSpace']);
      storage.demandContent(place, 'images');
    },
    plan: ({ volume, vmid, disk }) => void rehearsed(`restores '${disk}' of '${volume}' for VM ${vmid}`),
    async run({ volume, vmid, disk, 'target-storage': wanted }, task) {
      const place = wanted ?? (await storageOf(volume, disk, task));
      const limit = new RateLimit(limitOf(services, task.user, 'restore', undefined)([place]));
      await withBackup(storage, volume, (source) =>
        guestLock(services, 'qemu', vmid, task, async () => {
          await restoreDisk(services, vmid, disk, { source, storage: place, limit }, task);
        }),
      );
    },
  });
  table.onTask(backupRestoreConfig, {
    async check({ volume, vmid }, call) {
      const isVm = isVmBackup(volume);
      const wish = { vmid, archive: volume, force: true };
      readGuest(store, isVm ? 'qemu' : 'lxc', settings.node, vmid);
      await checkRestore(services, isVm ? 'qemu' : 'lxc', wish, call, (properties) =>
        isVm ? demandDevices(call, properties) : demandNetDevices(call, properties),
      );
    },
    run: ({ volume, vmid }, task) => {
      const kind = isVmBackup(volume) ? qemuKind : lxcKind;
      return withBackup(storage, volume, (source) =>
        guestLock(services, kind.type, vmid, task, () => restoreConfig(services, kind, vmid, source, task)),
      );
    },
  });
}
