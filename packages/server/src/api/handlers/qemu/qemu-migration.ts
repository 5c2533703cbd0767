/** Handlers for VM migration within a cluster, for both the source and the target node. */

import { ParameterError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import {
  qemuImportConntrackState,
  qemuMigrate,
  qemuMigratePrecondition,
  qemuMigrationDisksSent,
  qemuPrepareMigrationTarget,
  qemuTargetEndpoint,
} from '@ryokan/api/methods/migration/qemu-migration.ts';
import { msg } from '@ryokan/api/text.ts';
import { loadLocalGuest } from '../../../guests/guest.ts';
import { migrationTargets } from '../../../ha/migration-targets.ts';
import { migrateGuest, receiveGuest } from '../../../migration/migrate.ts';
import { parseNameMapping } from '../../../migration/name-mapping.ts';
import type { MigrationRequest } from '../../../migration/request.ts';
import { withoutLeftBehind } from '../../../migration/storages.ts';
import type { MigrationOffer } from '../../../migration/strategy.ts';
import { trackConnections } from '../../../network/tracked-connections.ts';
import type { Services } from '../../../node/services.ts';
import { isMissingCloudInit, localVolumes, volumeUsage } from '../../../placement/qemu/local-volumes.ts';
import { isLiveMigratable, mappedDevices, nodeDevices } from '../../../placement/qemu/node-devices.ts';
import { markSent, pollTargetEndpoint } from '../../../transfer/endpoint-file.ts';
import { parseSecretJson } from '../../../util/text/secret-json.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { bandwidthLimitFor } from '../../policy/bandwidth-limit.ts';
import { authorizeMigration } from '../../policy/migration-access.ts';

type MigrateParams = ParamsOf<typeof qemuMigrate>;

export function qemuMigrationHandlers(table: HandlerTable, services: Services): void {
  table.onTask(qemuMigrate, {
    check: (params, call) =>
      authorizeMigration(services, call, requestOf(params), () => authorizeRootOptions(params, call)),
    run(params, task) {
      const limitFor = bandwidthLimitFor(services, task.user, 'migration', params.bwlimit);
      return migrateGuest(services, requestOf(params), limitFor, task);
    },
  });
  table.onTask(qemuPrepareMigrationTarget, {
    check: () => {},
    run: ({ vmid, offer }, task) =>
      receiveGuest(services, 'qemu', vmid, parseSecretJson<MigrationOffer>('offer', offer), task),
  });
  table.on(qemuTargetEndpoint, async ({ vmid }) => (await pollTargetEndpoint(services.paths, vmid)) ?? null);
  table.on(qemuImportConntrackState, async ({ connections }) => {
    await trackConnections(connections.split('\n'));
    return null;
  });
  table.on(qemuMigrationDisksSent, ({ vmid }) => {
    markSent(services.paths, vmid);
    return null;
  });
}

/** Registers the precondition query. It runs in the daemon, because only the daemon can evaluate HA rules. */
export function qemuMigrationCheckHandler(table: HandlerTable, services: DaemonServices): void {
  const { store, storage } = services;
  table.on(qemuMigratePrecondition, async ({ vmid, target }) => {
    const guest = loadLocalGuest(services, 'qemu', vmid);
    const running = guest.isRunning();
    const devices = nodeDevices(guest.config.properties);
    const mapped = mappedDevices(devices);
    const nodes = await migrationTargets(services, guest, target);
    const local = await withoutLeftBehind(services, guest, localVolumes(services, guest.config));
    const disks = local.map(async (volume) => ({
      volid: volume.volid,
      size: (await isMissingCloudInit(services, volume)) ? 0 : (await storage.info(volume.volid)).size,
      cdrom: volume.kind === 'cdrom' || volume.kind === 'cloudinit',
      is_unused: volume.kind === 'unused',
      ...volumeUsage(guest.config, volume.volid),
    }));
    return {
      running,
      allowed_nodes: nodes.allowed,
      not_allowed_nodes: nodes.notAllowed,
      ...nodes.common,
      local_disks: await Promise.all(disks),
      local_resources: devices.map(({ key }) => key),
      'mapped-resources': mapped.map(({ key }) => key),
      'mapped-resource-info': Object.fromEntries(
        mapped.map((device) => [
          device.key,
          { name: device.mapping.id, 'live-migration': isLiveMigratable(store, device) },
        ]),
      ),
      'has-dbus-vmstate': true,
    };
  });
}

/**
 * Restricts options to root if they could send the guest's memory unencrypted or outside the cluster network.
 */
function authorizeRootOptions(params: MigrateParams, call: Call): void {
  for (const key of ['migration_type', 'migration_network', 'force'] as const) {
    if (params[key] !== undefined && !call.isRoot)
      throw new ParameterError({ [key]: msg`[parameter.rootOnly] Only root may use this option.` });
  }
}

function requestOf(params: MigrateParams): MigrationRequest {
  return {
    type: 'qemu',
    vmid: params.vmid,
    target: params.target,
    online: params.online === true,
    skipConfigCheck: params['skip-config-check'],
    storages: parseNameMapping(params.targetstorage),
    network: params.migration_network,
    withLocalDisks: params['with-local-disks'],
    force: params.force,
    channel: params.migration_type,
    withConnections: params['with-conntrack-state'],
  };
}
