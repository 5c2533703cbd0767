/** Tasks that rescan, trim, check and mount container volumes. */
import { lxcCheck, lxcMount, lxcRescan, lxcTrim, lxcUnmount } from '@ryokan/api/methods/lxc/lxc-volumes.ts';
import { readGuest } from '../../../guests/core/guest-store.ts';
import type { Services } from '../../../guests/core/services.ts';
import { lxcDriver } from '../../../guests/lxc/driver.ts';
import { assertContainerUnlocked } from '../../../guests/lxc/lifecycle/power.ts';
import {
  assertContainerMountable,
  checkTarget,
  checkVolume,
  mountContainer,
  trimVolumes,
  unmountContainer,
} from '../../../guests/lxc/maintenance.ts';
import { rescanDisks } from '../../../guests/rescan.ts';
import type { HandlerTable } from '../../handler-table.ts';

export function lxcVolumeHandlers(table: HandlerTable, services: Services): void {
  const exists = (vmid: number) => readGuest(services.store, 'lxc', services.settings.node, vmid);
  table.onTask(lxcRescan, {
    check({ vmid }, call) {
      call.authorize(vmid === undefined ? '/vms' : `/vms/${vmid}`, ['VM.Config.Disk']);
      if (vmid !== undefined) exists(vmid);
    },
    run: (params, task) => {
      const administers = (storage: string) =>
        services.access.privileges(task.user, `/storage/${storage}`).has('Datastore.Allocate');
      return rescanDisks(lxcDriver, services, { ...params, administers }, task);
    },
  });
  table.onTask(lxcTrim, {
    check: ({ vmid }) => assertContainerUnlocked(services, vmid),
    run: (params, task) =>
      trimVolumes(services, params.vmid, { rootOnly: params['ignore-mountpoints'] === true }, task),
  });
  table.onTask(lxcCheck, {
    async check({ vmid, device = 'rootfs' }) {
      await checkTarget(services, vmid, device);
    },
    run: ({ vmid, device = 'rootfs', force = false }, task) =>
      checkVolume(services, vmid, { key: device, force }, task),
  });
  table.onTask(lxcMount, {
    check: ({ vmid }) => assertContainerMountable(services, vmid),
    run: ({ vmid }, task) => mountContainer(services, vmid, task),
  });
  table.onTask(lxcUnmount, {
    check({ vmid }) {
      exists(vmid);
    },
    run: ({ vmid }, task) => unmountContainer(services, vmid, task),
  });
}
