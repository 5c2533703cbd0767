/** Handlers for VM migration within a cluster, for both the source and the target node. */
import { ParameterError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import {
  qemuImportConntrackState,
  qemuMigrate,
  qemuMigrationDisksSent,
  qemuPrepareMigrationTarget,
  qemuTargetEndpoint,
} from '@ryokan/api/methods/migration/qemu-migration.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { parsePropertyString } from '@ryokan/api/schema/property-string.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import { msg } from '@ryokan/api/text.ts';
import { datacenterOption } from '../../../config-store/documents/datacenter-options.ts';
import { assertGuestUnlocked, type GuestType, readGuest } from '../../../guests/core/guest-store.ts';
import type { Services } from '../../../guests/core/services.ts';
import { qemuDriver } from '../../../guests/qemu/driver.ts';
import { assertTargetCompatible } from '../../../migration/preflight.ts';
import type { Offer } from '../../../migration/qemu/offer.ts';
import { type MigrationRequest, planMigration } from '../../../migration/qemu/plan.ts';
import { receiveGuest } from '../../../migration/qemu/receive.ts';
import { migrateVm } from '../../../migration/qemu/send.ts';
import type { MigrationOptions } from '../../../migration/qemu/source-state.ts';
import { needsReplicationSeed, seedByReplication } from '../../../migration/replica.ts';
import { trackConnections } from '../../../network/tracked-connections.ts';
import { type ReplicationJob, replicationJobs, replicationState } from '../../../replication/jobs.ts';
import { updateForMigration } from '../../../replication/run.ts';
import { replicatedGuest } from '../../../replication/source/volumes.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { markSent, pollTargetEndpoint } from '../../../transfer/endpoint-file.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { bandwidthLimitFor } from '../../policy/bandwidth-limit.ts';
import { migrationStorages } from '../guests/guest-copy.ts';

type MigrateParams = ParamsOf<typeof qemuMigrate>;

/** Maximum downtime in ms during live migration, unless the VM config sets `migrate_downtime`. */
const defaultDowntimeMs = 100;

const settings = Type.Object({
  type: Type.Optional(Type.String({ defaultKey: true })),
  network: Type.Optional(Type.String()),
});

/** Returns the migration settings from datacenter.cfg, such as `type=insecure,network=10.0.0.0/24`. */
export function migrationSettings({ store }: Pick<Services, 'store'>): {
  readonly type?: string | undefined;
  readonly network?: string | undefined;
} {
  const text = datacenterOption(store, 'migration');
  return text === undefined ? {} : parsePropertyString(settings, text);
}

export function qemuMigrationHandlers(table: HandlerTable, services: Services): void {
  table.onTask(qemuMigrate, {
    async check(params, call) {
      const chosen = storagePairs(params.targetstorage).values();
      for (const storage of chosen) call.authorize(`/storage/${storage}`, ['Datastore.AllocateSpace']);
      assertMigrationTarget(services, params.target);
      authorizeRootOptions(params, call);
      const guest = readGuest(services.store, 'qemu', services.settings.node, params.vmid);
      assertGuestUnlocked(guest.file.properties);
      const { volumes } = await planMigration(services, await requestOf(services, params));
      await assertTargetCompatible(services, 'qemu', guest, params.target);
      for (const storage of new Set(volumes.map((volume) => volume.storage)))
        call.authorize(`/storage/${storage}`, ['Datastore.AllocateSpace']);
    },
    async run(params, task) {
      const chosen = migrationSettings(services);
      const { properties } = readGuest(services.store, 'qemu', services.settings.node, params.vmid).file;
      const storages = migrationStorages(
        services,
        qemuDriver,
        params.vmid,
        storagePairs(params.targetstorage),
      );
      const limitFor = bandwidthLimitFor(services, task.user, 'migration', params.bwlimit);
      const downtime = Number(properties.migrate_downtime ?? 0) * 1000;
      const replication = await replicationFor(services, 'qemu', params, task);
      await migrateVm(
        services,
        {
          ...(await requestOf(services, params)),
          replication,
          encrypted: (params.migration_type ?? chosen.type) !== 'insecure',
          network: params.migration_network ?? chosen.network,
          rateLimit: limitFor(storages),
          downtime: downtime > 0 ? downtime : defaultDowntimeMs,
          withConnections: params['with-conntrack-state'] !== false,
        },
        task,
      );
    },
  });
  table.onTask(qemuPrepareMigrationTarget, {
    check: () => {},
    run: ({ vmid, offer }, task) => receiveGuest(services, vmid, JSON.parse(offer) as Offer, task),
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

export function assertMigrationTarget({ membership, settings: { node } }: Services, target: string): void {
  if (target === node) throw new ParameterError({ target: msg('migration.sameNode')`target is local node.` });
  if (!membership.members?.nodes[target])
    throw new ParameterError({ target: msg('cluster.noSuchNode')`no such node '${target}'` });
}

/**
 * Restricts options to root if they could send the guest's memory unencrypted or outside the cluster network.
 */
function authorizeRootOptions(params: MigrateParams, call: Call): void {
  for (const key of ['migration_type', 'migration_network', 'force'] as const) {
    if (params[key] !== undefined && !call.isRoot)
      throw new ParameterError({ [key]: msg('parameter.rootOnly')`Only root may use this option.` });
  }
}

/** Returns the replication job that has already synced the guest to the target node, if any. */
const replicationTo = (
  { store }: Services,
  { vmid, target }: Pick<MigrateParams, 'vmid' | 'target'>,
): ReplicationJob | undefined =>
  replicationJobs(store).find(
    (job) =>
      job.vmid === vmid &&
      job.target === target &&
      !job.removal &&
      replicationState(store, job.id).lastSync > 0,
  );

/**
 * Returns the step that creates or updates the guest's replica on the target node. Returns undefined if the
 * target has no replica and needs none.
 */
export async function replicationFor(
  services: Services,
  type: GuestType,
  params: Pick<MigrateParams, 'vmid' | 'target'>,
  task: TaskContext,
): Promise<MigrationOptions['replication']> {
  const job = replicationTo(services, params);
  if (job) return { job, update: () => updateForMigration(services, job, task) };
  return (await needsReplicationSeed(services, type, params.vmid))
    ? seedByReplication(services, params, task)
    : undefined;
}

/** Returns the volumes that will already have a replica on the target node when the guest migrates. */
export async function copiesFor(
  services: Services,
  type: GuestType,
  params: Pick<MigrateParams, 'vmid' | 'target'>,
): Promise<Pick<MigrationRequest, 'replicas' | 'copiesFirst'>> {
  const copiesFirst = !replicationTo(services, params);
  if (copiesFirst && !(await needsReplicationSeed(services, type, params.vmid))) return {};
  const { volumes } = await replicatedGuest(services, type, params.vmid, copiesFirst);
  return { copiesFirst, replicas: volumes.map(({ volid }) => volid) };
}

async function requestOf(services: Services, params: MigrateParams): Promise<MigrationRequest> {
  return {
    ...(await copiesFor(services, 'qemu', params)),
    vmid: params.vmid,
    target: params.target,
    online: params.online === true,
    withLocalDisks: params['with-local-disks'] === true,
    force: params.force === true,
    storages: storagePairs(params.targetstorage),
  };
}

/**
 * Parses a storage mapping. The value is either a single target (`pool`), a list of pairs
 * (`local:pool,ssd:fast`), or `1` to keep all storage names.
 */
export function storagePairs(text: string | undefined): ReadonlyMap<string, string> {
  if (text === undefined || text === '1') return new Map();
  return new Map(
    splitList(text).map((pair) => {
      const [from = '', to] = pair.split(':');
      return to === undefined ? ['*', from] : [from, to];
    }),
  );
}
