/** Entry points for migrating a VM or container within the cluster. */

import { ParameterError, RyokanError, textOf } from '@ryokan/api/errors.ts';
import { allowLaterMembers } from '@ryokan/api/later-members.ts';
import { parsePropertyString } from '@ryokan/api/schema/property-string.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import type { AnyText } from '@ryokan/api/text.ts';
import { msg } from '@ryokan/api/text.ts';
import { readMembers } from '../cluster/members-document.ts';
import { datacenterOption } from '../config-store/documents/datacenter-options.ts';
import { isInDryRun } from '../config-store/dry-run.ts';
import type { LimitFor } from '../guests/core/copy/bandwidth.ts';
import { guestLock } from '../guests/core/guest-lock.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import {
  assertGuestUnlocked,
  type GuestType,
  remoteMigrationPath,
  requireGuestOwner,
} from '../guests/core/guest-store.ts';
import { volumeExists } from '../guests/core/owned-volumes.ts';
import { handOver } from '../guests/core/ownership.ts';
import { guestDrivers } from '../guests/drivers.ts';
import type { Guest } from '../guests/guest.ts';
import { type LockedGuest, loadLocalGuest, withLockedGuest } from '../guests/guest.ts';
import { factsOf } from '../placement/facts.ts';
import { onLocalStorage, onLocalStorageOf } from '../placement/storages.ts';
import { replicationJobs } from '../replication/jobs.ts';
import { completePendingFailover } from '../replication/run.ts';
import { replicaLock } from '../replication/target/replica.ts';
import { assertNoQueuedWrites } from '../storage/hardware/san/outage.ts';
import type { TaskContext } from '../tasks/task.ts';
import { clusterPeer, withPeerWatch } from '../transfer/peer-watch.ts';
import { restoreBaseImages } from './base-images.ts';
import { parseNameMapping } from './name-mapping.ts';
import {
  assertTargetCompatible,
  assertTargetConfigured,
  assertTargetKnowsOptions,
  assertTargetReadsConfig,
} from './preflight.ts';
import { reportRelease } from './release.ts';
import { planReplica } from './replica.ts';
import type { MigrationRequest } from './request.ts';
import type { MigrationServices } from './services.ts';
import { waitForLockedConfig } from './source-lock.ts';
import { involvedStorages, isOnlyInSnapshots, isSnapshotMemory, withoutLeftBehind } from './storages.ts';
import { migrationStrategies } from './strategies.ts';
import type { MigrationOffer, TargetReplica } from './strategy.ts';
import { cleanUpMigrationTargetUndo } from './undo-names.ts';

/** Throws 'parameter' unless `target` is another node of the cluster. */
export function assertMigrationTarget(
  { membership, settings: { node } }: MigrationServices,
  target: string,
): void {
  if (target === node) throw new ParameterError({ target: msg`[migration.sameNode] target is local node.` });
  if (!membership.members?.nodes[target])
    throw new ParameterError({ target: msg`[cluster.noSuchNode] no such node '${target}'` });
}

/** Throws if the guest cannot be migrated. Returns the storages on the target node that will hold its volumes. */
export async function checkMigration(
  services: GuestServices,
  request: MigrationRequest,
): Promise<Set<string>> {
  const { type, vmid, target } = request;
  const strategy = migrationStrategies[type];
  const guest = loadLocalGuest(services, type, vmid);
  assertGuestUnlocked(guest.config.properties, type);
  if (!request.skipConfigCheck) {
    assertTargetKnowsOptions(
      type,
      guest.config.properties,
      target,
      readMembers(services.store)?.nodes[target],
    );
    if (guest.isRunning()) assertTargetReadsConfig(type, guest.config.properties, target);
  }
  const replica = await planReplica(services, strategy, guest, target);
  const { volumes } = await strategy.plan({ services, guest, request, replica });
  await assertTargetCompatible(services, guest, target);
  if (isInDryRun()) await reportRelease(services, replica, volumes);
  return new Set(volumes.map(({ storage }) => storage));
}

/**
 * Returns why `checkMigration` would refuse each of the targets for the guest's local volumes and devices, if the request
 * keeps the storages and permits everything that needs no root privileges. Bulk migrations and updates send such requests.
 */
export async function planRefusals(
  services: GuestServices,
  guest: Guest,
  targets: readonly string[],
): Promise<Map<string, AnyText>> {
  const {
    vmid,
    driver: { type },
  } = guest;
  const strategy = migrationStrategies[type];
  const local = onLocalStorage(services, strategy.volumesIn(guest.config));
  const refusalFor = async (target: string) => {
    const request = {
      type,
      vmid,
      target,
      online: true,
      restart: true,
      withLocalDisks: true,
      storages: parseNameMapping(undefined),
    };
    try {
      await strategy.plan({
        services,
        guest,
        request,
        replica: await planReplica(services, strategy, guest, target),
      });
      return undefined;
    } catch (error) {
      // Any other error leaves the outcome unknown.
      return error instanceof RyokanError && error.code === 'state' ? textOf(error) : undefined;
    }
  };
  // Planning inspects each volume, so the nodes that have all storages and no replica share one plan.
  let common: ReturnType<typeof refusalFor> | undefined;
  const refusals = new Map<string, AnyText>();
  for (const target of targets) {
    const facts = factsOf(services, target);
    const isCommon =
      !facts.isReplicaTarget(vmid) &&
      local.every(({ volid }) => facts.hasStorage(parseVolumeId(volid).storage));
    if (isCommon) common ??= refusalFor(target);
    const reason = await (isCommon ? common : refusalFor(target));
    if (reason) refusals.set(target, reason);
  }
  return refusals;
}

/** Runs a migration on the source node, including the replication that must precede it. */
export async function migrateGuest(
  services: GuestServices,
  request: MigrationRequest,
  limitFor: LimitFor,
  task: TaskContext,
): Promise<void> {
  const { type, vmid, target } = request;
  const strategy = migrationStrategies[type];
  await completePendingFailover(services, vmid, task);
  const current = loadLocalGuest(services, type, vmid);
  const local = onLocalStorage(services, strategy.volumesIn(current.config));
  const present = await withoutLeftBehind(services, current, local);
  for (const { key, volid } of local.filter((volume) => !present.includes(volume)))
    task.warn(
      isSnapshotMemory(current.config, volid)
        ? msg`[migration.memoryNotHere] The memory '${volid}' of snapshot '${key}' is not on this node and is not migrated. It may have stayed on another node in a failover. A rollback to this snapshot works only on that node. If you no longer need the snapshot, delete it`
        : isOnlyInSnapshots(current, volid)
          ? msg`[migration.snapshotDiskNotHere] The disk '${volid}' of a snapshot is not on this node and is not migrated. It may have stayed on another node in a failover. If you no longer need the snapshot, delete it`
          : msg`[migration.unusedNotHere] The unused disk '${volid}' is not on this node and is not migrated. It may have stayed on another node in a failover. If you no longer need it, remove '${key}' from the guest`,
    );
  const rateLimit = limitFor(involvedStorages(services, current, request.storages));
  const send = (guest: LockedGuest, replica: TargetReplica | undefined) =>
    withPeerWatch(clusterPeer(services.store, target), task.signal, (watch) =>
      strategy.send({
        services,
        guest,
        request: withDatacenterDefaults(services, request),
        replica,
        rateLimit,
        target,
        subject: { type, vmid },
        task: { ...task, signal: watch.signal },
        watch,
      }),
    );
  await withLockedGuest(services, vmid, task, async (guest) => {
    await assertTargetConfigured(services, guest, target);
    await assertNoQueuedWrites(services, strategy.volumesIn(guest.config));
    // Planned under the lock, because a scheduled snapshot may have been taken during the wait.
    const replica = await planReplica(services, strategy, guest, target);
    // A failover may remove the lock of this migration, unlike that of an earlier one to another cluster.
    const path = remoteMigrationPath(vmid);
    if (!guest.config.properties.lock && services.store.get(path))
      await services.store.commit([], [{ path, text: null }], { author: task.user });
    // The reversed job must not write to this node's volumes before they are recorded as its replica.
    await (replica
      ? services.locks.with(replicaLock(replica.job.id), () => send(guest, replica))
      : send(guest, replica));
  });
}

/** Runs a migration on the target node. */
export async function receiveGuest(
  services: GuestServices,
  type: GuestType,
  vmid: number,
  offer: MigrationOffer,
  task: TaskContext,
): Promise<void> {
  // `withLockedGuest` does not apply, because the guest still belongs to the source node.
  const before = await guestLock(services, type, vmid, task, async (lock) => {
    const origin = await waitForLockedConfig(services, type, vmid, offer, task.signal);
    task.undo(cleanUpMigrationTargetUndo, { vmid });
    await migrationStrategies[type].receive({ services, vmid, lock, origin, task }, offer);
    return origin.file.properties;
  });
  await restoreBaseImages(services, guestDrivers[type], vmid, before, task);
}

/**
 * Starts moving a local guest on behalf of HA, which has already checked that the target can run it. Returns
 * the UPID of the migration task, or undefined if the move needed no task and is complete.
 */
export async function startMigration(
  services: MigrationServices,
  { vmid, target }: Pick<MigrationRequest, 'vmid' | 'target'>,
  user: string,
): Promise<string | undefined> {
  const { store, settings } = services;
  const { type } = requireGuestOwner(store, vmid);
  const strategy = migrationStrategies[type];
  const isReplicated = replicationJobs(store).some((job) => job.vmid === vmid && job.target === target);
  if (strategy.alwaysNeedsTask || isReplicated) return strategy.startTask(services, vmid, target, user);
  // A reboot or rollback may be starting the guest, which counts as running only at the end of that start.
  const hasMoved = await guestLock(
    services,
    type,
    vmid,
    { signal: new AbortController().signal },
    async () => {
      const guest = loadLocalGuest(services, type, vmid);
      if (guest.isRunning()) return false;
      // HA accepts unused local volumes, and a replication job may have ended since it chose the target. A volume
      // that does not exist here stayed on another node in a failover.
      for (const { volid } of onLocalStorageOf(services, strategy.volumesIn(guest.config), settings.node))
        if (await volumeExists(services, volid)) return false;
      if ((await strategy.mountedSharedVolumes?.(services, vmid, guest.config))?.length) return false;
      await assertNoQueuedWrites(services, strategy.volumesIn(guest.config));
      await handOver(store, { type, vmid, from: settings.node, to: target }, user, (file) => {
        assertGuestUnlocked(file.properties, type);
        return file;
      });
      return true;
    },
  );
  // The task copies local volumes, waits for an unmount, or reports why a running guest cannot move.
  return hasMoved ? undefined : strategy.startTask(services, vmid, target, user);
}

/** The datacenter option `migration`, such as `type=insecure,network=10.0.0.0/24`. */
const datacenterFields = Type.Object({
  type: Type.Optional(Type.String({ defaultKey: true })),
  network: Type.Optional(Type.String()),
});
allowLaterMembers(datacenterFields);

export function withDatacenterDefaults(
  { store }: Pick<GuestServices, 'store'>,
  request: MigrationRequest,
): MigrationRequest {
  const text = datacenterOption(store, 'migration');
  if (text === undefined) return request;
  const { type, network } = parsePropertyString(datacenterFields, text);
  return { ...request, channel: request.channel ?? type, network: request.network ?? network };
}
