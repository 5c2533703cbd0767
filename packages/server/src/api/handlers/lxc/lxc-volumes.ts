/** Tasks that trim, check and mount container volumes. */

import { lxcCheck, lxcMount, lxcTrim, lxcUnmount } from '@ryokan/api/methods/lxc/lxc-volumes.ts';
import { assertLocalGuestUnlocked, readGuest } from '../../../guests/core/guest-store.ts';
import {
  assertContainerMountable,
  checkTarget,
  checkVolume,
  mountContainer,
  trimVolumes,
  unmountContainer,
} from '../../../guests/lxc/maintenance.ts';
import type { Services } from '../../../node/services.ts';
import type { HandlerTable } from '../../handler-table.ts';

export function lxcVolumeHandlers(table: HandlerTable, services: Services): void {
  const exists = (vmid: number) => readGuest(services.store, 'lxc', services.settings.node, vmid);
  table.onTask(lxcTrim, {
    check: ({ vmid }) => assertLocalGuestUnlocked(services, 'lxc', vmid),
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
