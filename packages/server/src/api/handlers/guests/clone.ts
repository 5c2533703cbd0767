/** Clone tasks of VMs and containers. The daemon runs the checks, and a worker does the work. */

import { lxcClone } from '@ryokan/api/methods/lxc/lxc-copy.ts';
import { qemuClone } from '@ryokan/api/methods/qemu/qemu-copy.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { addToPool } from '../../../access/pools.ts';
import { cloneGuest, planClone } from '../../../guests/core/copy/clone.ts';
import type { ClonePlan, GuestDriver } from '../../../guests/core/driver.ts';
import { claimGuest } from '../../../guests/core/guest-store.ts';
import { authorizeAllocateSpace, authorizeOnGuest } from '../../../guests/core/permissions.ts';
import { guestDrivers } from '../../../guests/drivers.ts';
import type { Services } from '../../../node/services.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { bandwidthLimitFor } from '../../policy/bandwidth-limit.ts';
import { authorizePoolUse } from '../../policy/pool-access.ts';
import { authorizeVmidUse } from '../../policy/vmid-access.ts';

const methods = { qemu: qemuClone, lxc: lxcClone } as const;

export function cloneHandlers(table: HandlerTable, services: Services): void {
  const { store, settings } = services;
  for (const driver of Object.values(guestDrivers)) {
    table.onTask(methods[driver.type], {
      async check(params, call) {
        const { newid, pool } = params;
        authorizePoolUse(services, call, pool);
        const paths = { vmid: newid, path: `/vms/${newid}`, pool: pool && `/pool/${pool}` };
        if (params.cores !== undefined) authorizeOnGuest(call, paths, ['VM.Config.CPU']);
        if (params.memory !== undefined) authorizeOnGuest(call, paths, ['VM.Config.Memory']);
        authorizeClone(services, call, driver, await planClone(services, driver, params));
        await authorizeVmidUse(services, call, newid);
        await claimGuest(store, driver.type, settings.node, newid, call.user, driver.cloning.claimLock, pool);
        return [{ name: 'guest.remove-claim', args: { vmid: newid } }];
      },
      async run(params, task) {
        const limitFor = bandwidthLimitFor(services, task.user, 'clone', params.bwlimit);
        await cloneGuest(services, driver, params, limitFor, task);
        task.keep();
        if (params.pool !== undefined) await addToPool(store, params.pool, params.newid, task.user);
      },
    });
  }
}

/**
 * Checks that the caller may allocate space for each new volume and for memory state, and may use the clone's
 * bridges and mapped devices. ISO images and snippets need no check, because a user who may clone a guest may
 * see its contents.
 */
export function authorizeClone(
  services: Services,
  call: Call,
  driver: GuestDriver,
  { full, copies, disks, properties }: ClonePlan,
): void {
  const storages = full
    ? copies.map((copy) => copy.storage)
    : disks.map((disk) => parseVolumeId(disk.volid).storage);
  authorizeAllocateSpace(call, ...storages, properties.vmstatestorage);
  driver.permissions.authorizeDevices(services, call, properties);
}
