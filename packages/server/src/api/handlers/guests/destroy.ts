/** Tasks that destroy VMs and containers. */

import { lxcDestroy } from '@ryokan/api/methods/lxc/lxc.ts';
import { qemuDestroy } from '@ryokan/api/methods/qemu/qemu.ts';
import { forgetGuest } from '../../../access/acl.ts';
import { prepareMemberships } from '../../../backup/restore/memberships.ts';
import { purgeFromJobs } from '../../../backup/take/job-changes.ts';
import { isInDryRun } from '../../../config-store/dry-run.ts';
import { planDestroy } from '../../../guests/core/destroy.ts';
import type { DestroyOptions, GuestDriver } from '../../../guests/core/driver.ts';
import { authorizeSkiplock } from '../../../guests/core/permissions.ts';
import { guestDrivers } from '../../../guests/drivers.ts';
import { withLockedGuest } from '../../../guests/guest.ts';
import { assertNotHaManaged, purgeResource } from '../../../ha/documents.ts';
import type { Services } from '../../../node/services.ts';
import { readLinks } from '../../../procedures/trash/links.ts';
import type { HandlerTable, TaskHandler } from '../../handler-table.ts';

interface DestroyParams {
  readonly skiplock?: boolean;
  readonly force?: boolean;
  readonly permanent?: boolean;
  readonly 'destroy-unreferenced-disks'?: boolean;
}

export function destroyHandlers(table: HandlerTable, services: Services): void {
  table.onTask(qemuDestroy, handlerFor(services, guestDrivers.qemu));
  table.onTask(lxcDestroy, handlerFor(services, guestDrivers.lxc));
}

function handlerFor(
  services: Services,
  driver: GuestDriver,
): TaskHandler<typeof qemuDestroy | typeof lxcDestroy> {
  const { type, lifecycle } = driver;
  const { store } = services;
  const removeLinks = async (vmid: number, isPurged: boolean | undefined, author: string) => {
    await forgetGuest(store, vmid, author);
    if (!isPurged) return;
    await purgeResource(store, vmid, author);
    await purgeFromJobs(store, vmid, author);
  };
  return {
    async plan(params, call) {
      await planDestroy(services, driver, params.vmid, optionsOf(params), call.user);
      await services.beforeConfigRemoval(params.vmid, call.user);
      await removeLinks(params.vmid, params.purge, call.user);
    },
    check(params, call) {
      const options = optionsOf(params);
      authorizeSkiplock(call, options.skiplock);
      const force = 'assume-stopped' in params ? params['assume-stopped'] && isInDryRun() : options.force;
      lifecycle.assertRemovable(services, params.vmid, { ...options, force });
      assertNotHaManaged(store, params.vmid, params.purge === true);
    },
    async run(params, task) {
      const { vmid } = params;
      await withLockedGuest(services, { type, vmid }, task, async (guest) => {
        const saveMemberships = prepareMemberships(store, vmid, params.purge === true);
        await guest.destroy({ ...optionsOf(params), links: readLinks(store, vmid) });
        await saveMemberships(task);
      });
      await removeLinks(vmid, params.purge, task.user);
    },
  };
}

function optionsOf({ skiplock, force, permanent, ...params }: DestroyParams): DestroyOptions {
  return { skiplock, force, permanent, unreferenced: params['destroy-unreferenced-disks'] === true };
}
