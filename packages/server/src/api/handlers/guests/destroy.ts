/** Tasks that destroy VMs and containers. */

import { lxcDestroy } from '@ryokan/api/methods/lxc/lxc.ts';
import { qemuDestroy } from '@ryokan/api/methods/qemu/qemu.ts';
import { forgetGuest } from '../../../access/acl.ts';
import { prepareMemberships } from '../../../backup/restore/memberships.ts';
import { endExclusions, purgeFromJobs } from '../../../backup/take/job-changes.ts';
import { planDestroy } from '../../../guests/core/destroy.ts';
import type { DestroyOptions, GuestDriver } from '../../../guests/core/driver.ts';
import { authorizeSkiplock } from '../../../guests/core/permissions.ts';
import { guestDrivers } from '../../../guests/drivers.ts';
import { withLockedGuest } from '../../../guests/guest.ts';
import { assertNotHaManaged, purgeResource } from '../../../ha/documents.ts';
import type { Services } from '../../../node/services.ts';
import type { HandlerTable, TaskHandler } from '../../handler-table.ts';

interface DestroyParams {
  readonly skiplock?: boolean;
  readonly force?: boolean;
  readonly 'destroy-unreferenced-disks'?: boolean;
}

export function destroyHandlers(table: HandlerTable, services: Services): void {
  const { qemu, lxc } = guestDrivers;
  table.onTask(qemuDestroy, {
    ...handlerFor(services, qemu),
    async plan(params, call) {
      await planDestroy(services, qemu, params.vmid, optionsOf(params), call.user);
      if (params.purge) await purgeFromJobs(services.store, params.vmid, call.user);
      else await endExclusions(services.store, params.vmid, call.user);
    },
  });
  table.onTask(lxcDestroy, handlerFor(services, lxc));
}

function handlerFor(
  services: Services,
  { type, lifecycle }: GuestDriver,
): TaskHandler<typeof qemuDestroy | typeof lxcDestroy> {
  const { store } = services;
  return {
    check(params, call) {
      const options = optionsOf(params);
      authorizeSkiplock(call, options.skiplock);
      lifecycle.assertRemovable(services, params.vmid, options);
      assertNotHaManaged(store, params.vmid, params.purge === true);
    },
    async run(params, task) {
      const { vmid } = params;
      await withLockedGuest(services, { type, vmid }, task, async (guest) => {
        const saveMemberships = prepareMemberships(store, vmid, params.purge === true);
        await guest.destroy(optionsOf(params));
        await saveMemberships(task);
      });
      await forgetGuest(store, vmid, task.user);
      if (!params.purge) return;
      await purgeResource(store, vmid, task.user);
      await purgeFromJobs(store, vmid, task.user);
    },
  };
}

function optionsOf({ skiplock, force, ...params }: DestroyParams): DestroyOptions {
  return { skiplock, force, unreferenced: params['destroy-unreferenced-disks'] === true };
}
