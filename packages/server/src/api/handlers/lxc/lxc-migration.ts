/** Handlers for container migration within a cluster, for both the source and the target node. */
import type { ParamsOf } from '@ryokan/api/method.ts';
import {
  lxcMigrate,
  lxcTargetEndpoint,
  lxcTargetTask,
  lxcVolumesSent,
} from '@ryokan/api/methods/migration/lxc-migration.ts';
import { assertGuestUnlocked, readGuest } from '../../../guests/core/guest-store.ts';
import type { Services } from '../../../guests/core/services.ts';
import { lxcDriver } from '../../../guests/lxc/driver.ts';
import type { ContainerOffer } from '../../../migration/lxc/offer.ts';
import { type ContainerMigrationRequest, planContainerMigration } from '../../../migration/lxc/plan.ts';
import { receiveContainer } from '../../../migration/lxc/receive.ts';
import { migrateContainer } from '../../../migration/lxc/send.ts';
import { assertTargetCompatible } from '../../../migration/preflight.ts';
import { markSent, pollTargetEndpoint } from '../../../transfer/endpoint-file.ts';
import type { HandlerTable } from '../../handler-table.ts';
import { bandwidthLimitFor } from '../../policy/bandwidth-limit.ts';
import { migrationStorages } from '../guests/guest-copy.ts';
import {
  assertMigrationTarget,
  copiesFor,
  migrationSettings,
  replicationFor,
  storagePairs,
} from '../qemu/qemu-migration.ts';

/** Default shutdown timeout in seconds, the same as in Proxmox VE. */
const defaultTimeout = 180;

export function lxcMigrationHandlers(table: HandlerTable, services: Services): void {
  table.onTask(lxcMigrate, {
    async check(params, call) {
      for (const storage of storagePairs(params['target-storage']).values())
        call.authorize(`/storage/${storage}`, ['Datastore.AllocateSpace']);
      assertMigrationTarget(services, params.target);
      const guest = readGuest(services.store, 'lxc', services.settings.node, params.vmid);
      assertGuestUnlocked(guest.file.properties, 'lxc');
      const { volumes } = await planContainerMigration(services, await requestOf(services, params));
      await assertTargetCompatible(services, 'lxc', guest, params.target);
      for (const storage of new Set(volumes.map((volume) => volume.storage)))
        call.authorize(`/storage/${storage}`, ['Datastore.AllocateSpace']);
    },
    async run(params, task) {
      const targets = storagePairs(params['target-storage']);
      const storages = migrationStorages(services, lxcDriver, params.vmid, targets);
      const options = {
        ...(await requestOf(services, params)),
        replication: await replicationFor(services, 'lxc', params, task),
        timeout: params.timeout ?? defaultTimeout,
        network: migrationSettings(services).network,
        rateLimit: bandwidthLimitFor(services, task.user, 'migration', params.bwlimit)(storages),
      };
      await migrateContainer(services, options, task);
    },
  });
  table.onTask(lxcTargetTask, {
    check: () => {},
    run: ({ vmid, offer }, task) =>
      receiveContainer(services, vmid, JSON.parse(offer) as ContainerOffer, task),
  });
  table.on(lxcTargetEndpoint, async ({ vmid }) => {
    const { host, port = 0, key = '' } = (await pollTargetEndpoint(services.paths, vmid)) ?? {};
    return host === undefined ? null : { host, port, key };
  });
  table.on(lxcVolumesSent, ({ vmid }) => {
    markSent(services.paths, vmid);
    return null;
  });
}

async function requestOf(
  services: Services,
  params: ParamsOf<typeof lxcMigrate>,
): Promise<ContainerMigrationRequest> {
  return {
    ...(await copiesFor(services, 'lxc', params)),
    vmid: params.vmid,
    target: params.target,
    restart: params.restart === true,
    online: params.online === true,
    storages: storagePairs(params['target-storage']),
  };
}
