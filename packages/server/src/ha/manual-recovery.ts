/**
 * Moves the guests of a failed node to this node on an administrator's request. Only a human can confirm that
 * the node is powered off. An unreachable node may still be running its guests, and two running copies would
 * corrupt their disks.
 */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { assertPoweredOff } from '../cluster/powered-off.ts';
import { confirmNodes } from '../cluster/unconfirmed-nodes.ts';
import { guestLock } from '../guests/core/guest-lock.ts';
import type { ChangeContext, GuestServices } from '../guests/core/guest-services.ts';
import {
  type GuestType,
  guestPath,
  guestPrefix,
  parseGuestPath,
  readGuest,
} from '../guests/core/guest-store.ts';
import { configuredHaGuests, confirmOwner } from '../guests/core/ha-start.ts';
import { type Handover, handOver } from '../guests/core/ownership.ts';
import { fenceDisks, hasDueFence } from '../guests/core/storage-fencing.ts';
import { guestDrivers, isGuestRunning } from '../guests/drivers.ts';
import { fenceWritesFor } from '../guests/due-fences.ts';
import { disksToMove } from '../placement/shared-host-paths.ts';
import { isOnThisNode } from '../placement/storages.ts';
import { replicaAge } from '../replication/jobs.ts';
import { promoteReplica } from '../replication/target/promote.ts';
import { queueCommands } from './documents.ts';
import { withoutSafeLock } from './failover-locks.ts';

export interface Recovery {
  readonly source: string;
  /** VMIDs to recover. If undefined, all of the node's guests are recovered. */
  readonly only: ReadonlySet<number> | undefined;
  /** True if the user has confirmed that another machine has the source node's address now. */
  readonly isAddressReused?: boolean | undefined;
}

/** Throws if the source node is this node, has no guests or still responds. */
export async function assertRecoverable(
  services: GuestServices,
  { source, isAddressReused }: Recovery,
): Promise<void> {
  const { store, settings } = services;
  if (source === settings.node)
    throw new RyokanError(
      'parameter',
      msg`[cluster.recoverSameNode] the guests of '${source}' already belong to this node`,
    );
  if (guestsOf(services, source).length === 0)
    throw new RyokanError('not-found', msg`[cluster.recoverNoGuests] node '${source}' has no guests`);
  await assertPoweredOff(store, source, isAddressReused === true);
}

/**
 * Recovers the guests and returns the VMIDs that now belong to this node and are ready to start. Logs a warning
 * for each of the others.
 */
export async function recoverGuests(
  services: GuestServices,
  recovery: Recovery,
  author: string,
  context: ChangeContext,
): Promise<number[]> {
  await assertRecoverable(services, recovery);
  const { store, settings } = services;
  await confirmNodes(store, [recovery.source]);
  const guests = guestsOf(services, recovery.source);
  for (const vmid of recovery.only ?? [])
    if (!guests.some((guest) => guest.vmid === vmid))
      context.warn(
        msg`[cluster.recoverNotOnNode] Guest ${vmid} was not recovered, because it is not on node '${recovery.source}'. Check the VMID and the node`,
      );
  const recovered: number[] = [];
  for (const { type, vmid } of guests) {
    context.signal.throwIfAborted();
    if (recovery.only && !recovery.only.has(vmid)) continue;
    if (
      await recoverGuest(services, { type, vmid, from: recovery.source, to: settings.node }, author, context)
    )
      recovered.push(vmid);
  }
  return recovered;
}

/** Returns true if the guest belongs to this node and is ready to start. Logs a warning otherwise. */
async function recoverGuest(
  services: GuestServices,
  move: Handover,
  author: string,
  context: ChangeContext,
): Promise<boolean> {
  const { store } = services;
  const { type, vmid, from, to } = move;
  const { label, config } = guestDrivers[type];
  const age = replicaAge(store, vmid, to, []);
  let missingPending: string[];
  try {
    await assertDisksAvailable(services, type, from, vmid);
    missingPending = await missingPendingDisks(services, move);
    const relatedWrites = fenceWritesFor(
      store,
      vmid,
      type,
      store.get(guestPath(type, from, vmid))?.text ?? '',
    );
    await handOver(store, { ...move, relatedWrites }, author, (file) => withoutSafeLock(store, vmid, file));
  } catch (error) {
    context.warn(msg`[guest.notRecovered] ${label} ${vmid} was not recovered: ${textOf(error)}`);
    return false;
  }
  context.log(msg`[guest.recovered] ${label} ${vmid} now belongs to node ${to}`);
  if (readGuest(store, type, to, vmid).file.properties.lock === 'migrate') {
    const command = `${type === 'lxc' ? 'pct' : 'qm'} unlock ${vmid}`;
    context.warn(
      msg`[remote.staysLocked] ${label} ${vmid} stays locked, because it may be running in the cluster to which it was migrated. If it is not there, run '${command}'`,
    );
  }
  if (age !== undefined)
    context.warn(
      msg`[replication.recovered] ${label} ${vmid} continues from its copy, which is ${Math.ceil(age / 60_000)} minutes old`,
    );
  if (missingPending.length > 0) {
    const command = `${type === 'lxc' ? 'pct' : 'qm'} set ${vmid} --revert ${missingPending.join(',')}`;
    context.warn(
      msg`[guest.recoveredWithoutPending] ${label} ${vmid} cannot start yet, because its pending disks are not available on this node: ${missingPending.join(', ')}. To start without them, first run '${command}'`,
    );
  }
  try {
    // The user has confirmed that the node is powered off.
    if (configuredHaGuests(store).has(vmid))
      await queueCommands(
        store,
        [{ kind: 'recovered', sid: `${type === 'lxc' ? 'ct' : 'vm'}:${vmid}` }],
        author,
      );
    await guestLock(services, type, vmid, context, async () => {
      const confirm = () => confirmOwner(services, type, vmid);
      // HA may have started the guest already, and its new client must not be locked out.
      if (!isGuestRunning(services.paths, vmid) && hasDueFence(services, config, vmid))
        await fenceDisks(services, config, vmid, { confirm }).catch((error: unknown) =>
          context.warn(textOf(error)),
        );
      await promoteReplica(services, vmid, context);
    });
    const { lock, vmstate } = readGuest(store, type, to, vmid).file.properties;
    if (lock !== 'suspended' || vmstate === undefined || (await isOnThisNode(services, vmstate)))
      return missingPending.length === 0;
    context.warn(
      msg`[guest.recoveredWithoutMemory] VM ${vmid} is hibernated and cannot resume here, because its saved memory '${vmstate}' stayed on node '${from}'. To boot from the disks instead, as after a power loss, run '${`qm unlock ${vmid} && qm start ${vmid}`}'`,
    );
    return false;
  } catch (error) {
    context.warn(
      msg`[guest.recoveredUnprepared] ${label} ${vmid} now belongs to node ${to}, but its disks could not be prepared. Its next start tries again. The cause: ${textOf(error)}`,
    );
    return false;
  }
}

function guestsOf({ store }: GuestServices, node: string): { type: GuestType; vmid: number }[] {
  const types = ['qemu', 'lxc'] as const;
  return types
    .flatMap((type) => store.list(guestPrefix(type, node)))
    .flatMap(({ path }) => parseGuestPath(path) ?? [])
    .sort((a, b) => a.vmid - b.vmid);
}

/**
 * Throws unless every disk is shared or replicated to this node and its storage is available here. The failed
 * node's local disks are inaccessible.
 */
async function assertDisksAvailable(
  services: GuestServices,
  type: GuestType,
  node: string,
  vmid: number,
): Promise<void> {
  const { properties } = readGuest(services.store, type, node, vmid).file;
  for (const { key, volid } of disksToMove(guestDrivers[type], properties)) {
    const name = volid.split(':')[0] ?? '';
    const { shared, active } = await services.storage.summary(name);
    const hasCopy = replicaAge(services.store, vmid, services.settings.node, [volid]) !== undefined;
    if (!shared && !hasCopy)
      throw new RyokanError(
        'state',
        msg`[cluster.recoverLocalDisk] its disk ${key} is on storage '${name}' of node '${node}', which is not shared. Restore the guest from a backup`,
      );
    if (!active)
      throw new RyokanError(
        'state',
        msg`[cluster.recoverStorageOffline] storage '${name}' with its disk ${key} is not available on this node`,
      );
  }
}

/**
 * Returns the keys of the pending disks that this node lacks. They do not prevent the recovery, because the guest has
 * not used them yet, and a pending change cannot be reverted while the guest belongs to the failed node.
 */
async function missingPendingDisks(
  services: GuestServices,
  { type, vmid, from, to }: Handover,
): Promise<string[]> {
  const { properties, pending } = readGuest(services.store, type, from, vmid).file;
  const missing: string[] = [];
  for (const [key, text] of Object.entries(pending.properties)) {
    try {
      const disks = disksToMove(guestDrivers[type], { ...properties, [key]: text });
      const volid = disks.find((disk) => disk.key === key)?.volid;
      if (volid === undefined) continue;
      const { shared, active } = await services.storage.summary(volid.split(':')[0] ?? '');
      const hasCopy = replicaAge(services.store, vmid, to, [volid]) !== undefined;
      if (!active || !(shared || hasCopy)) missing.push(key);
    } catch (error) {
      // The disk is a path of the failed node, or its storage is unknown.
      if (!(error instanceof RyokanError)) throw error;
      missing.push(key);
    }
  }
  return missing;
}
