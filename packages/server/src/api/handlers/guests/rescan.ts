/** Tasks that compare guest configs with the volumes on the storages. */

import { lxcRescan } from '@ryokan/api/methods/lxc/lxc-volumes.ts';
import { qemuRescan } from '@ryokan/api/methods/qemu/qemu-copy.ts';
import { readGuest } from '../../../guests/core/guest-store.ts';
import { guestDrivers } from '../../../guests/drivers.ts';
import { rescanDisks } from '../../../guests/rescan.ts';
import type { Services } from '../../../node/services.ts';
import type { HandlerTable } from '../../handler-table.ts';

const methods = { qemu: qemuRescan, lxc: lxcRescan } as const;

export function rescanHandlers(table: HandlerTable, services: Services): void {
  for (const driver of Object.values(guestDrivers)) {
    table.onTask(methods[driver.type], {
      check({ vmid }, call) {
        call.authorize(vmid === undefined ? '/vms' : `/vms/${vmid}`, ['VM.Config.Disk']);
        if (vmid !== undefined) readGuest(services.store, driver.type, services.settings.node, vmid);
      },
      run(params, task) {
        const administers = (storage: string) =>
          services.access.privileges(task.user, `/storage/${storage}`).has('Datastore.Allocate');
        return rescanDisks(driver, services, { ...params, administers }, task);
      },
    });
  }
}
