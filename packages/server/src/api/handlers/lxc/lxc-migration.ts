/** Handlers for container migration within a cluster, for both the source and the target node. */

import type { ParamsOf } from '@ryokan/api/method.ts';
import {
  lxcMigrate,
  lxcMigratePrecondition,
  lxcTargetEndpoint,
  lxcTargetTask,
  lxcVolumesSent,
} from '@ryokan/api/methods/migration/lxc-migration.ts';
import { loadLocalGuest } from '../../../guests/guest.ts';
import { migrationTargets } from '../../../ha/migration-targets.ts';
import { boundMounts, localTrees } from '../../../migration/lxc/plan.ts';
import { migrateGuest, receiveGuest } from '../../../migration/migrate.ts';
import { parseNameMapping } from '../../../migration/name-mapping.ts';
import type { MigrationRequest } from '../../../migration/request.ts';
import { withoutLeftBehind } from '../../../migration/storages.ts';
import type { MigrationOffer } from '../../../migration/strategy.ts';
import type { Services } from '../../../node/services.ts';
import { streamAddressOf } from '../../../transfer/endpoint.ts';
import { markSent, pollTargetEndpoint } from '../../../transfer/endpoint-file.ts';
import { parseSecretJson } from '../../../util/text/secret-json.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import type { HandlerTable } from '../../handler-table.ts';
import { bandwidthLimitFor } from '../../policy/bandwidth-limit.ts';
import { authorizeMigration } from '../../policy/migration-access.ts';

export function lxcMigrationHandlers(table: HandlerTable, services: Services): void {
  table.onTask(lxcMigrate, {
    check: (params, call) => authorizeMigration(services, call, requestOf(params)),
    run(params, task) {
      const limitFor = bandwidthLimitFor(services, task.user, 'migration', params.bwlimit);
      return migrateGuest(services, requestOf(params), limitFor, task);
    },
  });
  table.onTask(lxcTargetTask, {
    check: () => {},
    run: ({ vmid, offer }, task) =>
      receiveGuest(services, 'lxc', vmid, parseSecretJson<MigrationOffer>('offer', offer), task),
  });
  table.on(lxcTargetEndpoint, async ({ vmid }) => {
    const endpoint = await pollTargetEndpoint(services.paths, vmid);
    return endpoint ? streamAddressOf(endpoint) : null;
  });
  table.on(lxcVolumesSent, ({ vmid }) => {
    markSent(services.paths, vmid);
    return null;
  });
}

/** Registers the precondition query. It runs in the daemon, because only the daemon can evaluate HA rules. */
export function lxcMigrationCheckHandler(table: HandlerTable, services: DaemonServices): void {
  const { storage } = services;
  table.on(lxcMigratePrecondition, async ({ vmid, target }) => {
    const guest = loadLocalGuest(services, 'lxc', vmid);
    const nodes = await migrationTargets(services, guest, target);
    const local = await withoutLeftBehind(services, guest, localTrees(services, guest.config));
    const disks = local.map(async ({ volid }) => ({
      volid,
      size: (await storage.info(volid)).size,
    }));
    return {
      running: guest.isRunning(),
      'allowed-nodes': nodes.allowed,
      'not-allowed-nodes': nodes.notAllowed,
      ...nodes.common,
      local_disks: await Promise.all(disks),
      local_resources: boundMounts(guest.config).map(({ key }) => key),
    };
  });
}

function requestOf(params: ParamsOf<typeof lxcMigrate>): MigrationRequest {
  return {
    type: 'lxc',
    vmid: params.vmid,
    target: params.target,
    online: params.online === true,
    skipConfigCheck: params['skip-config-check'],
    storages: parseNameMapping(params['target-storage']),
    restart: params.restart,
    shutdownTimeoutSeconds: params.timeout,
  };
}
