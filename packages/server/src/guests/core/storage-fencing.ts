/**
 * Implements storage fencing. Before a guest starts on another node, processes on the failed node lose access
 * to its disks.
 */

import { messageOf, RyokanError, textOf } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { completeDueFences, dueFencesOf } from '../../storage/core/activation/due-fence-records.ts';
import type { StorageConfig } from '../../storage/core/driver.ts';
import {
  fenceVolume,
  type LockoutPolicy,
  usersOfVolume,
  usesReservations,
} from '../../storage/hardware/san/reservations.ts';
import { ownerOf } from '../../storage/images/volume-ids.ts';
import type { ConfigRules } from './driver.ts';
import type { GuestServices } from './guest-services.ts';
import { guestOwner, readGuest } from './guest-store.ts';
import { attachedVolumesIn } from './owned-volumes.ts';
import { isAttachedElsewhere } from './snapshots/shared-disks.ts';

/** An attempt can time out while Ceph still waits for the OSDs of the failed node. */
const maxAttempts = 3;

/** Returns whether a failed node may only freeze the guests on a storage, so that nothing else stops their queued writes. */
export const reliesOnStorageFence = (storage: StorageConfig): boolean =>
  storage.type === 'rbd' || usesReservations(storage);

export function attachedVolids(
  { store, settings }: GuestServices,
  rules: ConfigRules,
  vmid: number,
): string[] {
  const { properties } = readGuest(store, rules.type, settings.node, vmid).file;
  return attachedVolumesIn(properties, rules).map(({ volid }) => volid);
}

export const hasDueFence = (services: GuestServices, rules: ConfigRules, vmid: number): boolean =>
  attachedVolids(services, rules, vmid).some((volid) => dueFencesOf(services.store, volid).length > 0);

/**
 * Fences a guest's disks. A transaction must have decided the guest's start or new owner, so that no other node is
 * entitled to have the disks open. `claim` may commit it. Throws 'state' if a disk relies
 * on a fence that has failed. A disk that another guest also uses is skipped. If its fence is due, the gate carries it out.
 */
export async function fenceDisks(
  services: GuestServices,
  rules: ConfigRules,
  vmid: number,
  options: Pick<FenceOptions, 'claim' | 'confirm'> = {},
): Promise<void> {
  const volids = attachedVolids(services, rules, vmid);
  const isShared = (volid: string) => isAttachedElsewhere(services, vmid, volid);
  const due = volids.flatMap((volid) => dueFencesOf(services.store, volid).filter(() => !isShared(volid)));
  await fenceVolumes(services, volids, { ...options, isShared });
  await completeDueFences(services, due);
}

interface FenceOptions {
  /** Runs before each attempt that has something to fence. A rejection ends the attempts. */
  readonly claim?: (() => Promise<void>) | undefined;
  /** Runs once the clients of a volume are known. A rejection spares them, and fails the attempt. */
  readonly confirm?: (() => Promise<void>) | undefined;
  readonly isShared?: (volid: string) => boolean;
}

/** Throws 'state' if a volume relies on a fence that has failed. */
export async function fenceVolumes(
  services: GuestServices,
  volids: readonly string[],
  options: FenceOptions,
): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    const [failure] = await attemptFences(services, volids, options);
    if (!failure) return;
    if (attempt === maxAttempts) throw failure;
  }
}

/** Returns the failures of the fences that the volumes rely on. */
async function attemptFences(
  services: GuestServices,
  volids: readonly string[],
  { claim, confirm, isShared }: FenceOptions,
): Promise<RyokanError[]> {
  const { storage, log } = services;
  const failures: RyokanError[] = [];
  // A failed confirmation is not a fault of the storage, so its message gives no advice for Ceph.
  const unconfirmed = new Set<unknown>();
  const confirmAndNote = async () =>
    confirm?.().catch((error: unknown) => {
      unconfirmed.add(error);
      throw error;
    });
  const noteFailure =
    (volid: string) =>
    (error: unknown): undefined => {
      log.warn({ volid, reason: messageOf(error) }, 'other nodes may still have a disk open');
      const config = storage.configs().find(({ storage: id }) => volid.startsWith(`${id}:`));
      const isCephFault = config?.type === 'rbd' && !unconfirmed.has(error);
      if (config && reliesOnStorageFence(config))
        failures.push((isCephFault ? cephNotFencedError : notFencedError)(volid, error));
    };
  const fenceOf = async (volid: string) => {
    const { storage: storageId, name } = parseVolumeId(volid);
    // The registrations decide, because the option may have been turned off since the other node froze the guest.
    if (usersOfVolume(services, volid).length > 0)
      return () =>
        storage
          .driver(storageId)
          .then(() => fenceVolume(services, volid, lockoutPolicy(services), confirm))
          .catch((error: unknown) => void failures.push(notFencedError(volid, error)));
    const driver = await storage.driver(storageId);
    if (!driver.seize || isShared?.(volid)) return undefined;
    return () => driver.seize?.(name, confirmAndNote).catch(noteFailure(volid));
  };
  const fences = await Promise.all(volids.map((volid) => fenceOf(volid).catch(noteFailure(volid))));
  if (fences.some(Boolean)) await claim?.();
  await Promise.all(fences.map((fence) => fence?.()));
  return failures;
}

/** A node that has resigned stays online, but may have no daemon that could withdraw a volume. */
export function lockoutPolicy({ store }: Pick<GuestServices, 'store'>): LockoutPolicy {
  const status = () => catalog.haManagerStatus.read(store);
  return {
    isOnline: (node) => ['online', 'maintenance'].includes(status()?.node_status?.[node] ?? ''),
    hasGivenUp(node, volumes) {
      const cause = status()?.resigned?.[node];
      // Guests continue on a node whose system disk has failed, and must keep their LUN.
      if (cause === 'disk') return volumes.every((volid) => guestOwner(store, ownerOf(volid))?.node !== node);
      return cause === 'fenced';
    },
  };
}

const notFencedError = (volid: string, cause: unknown): RyokanError =>
  new RyokanError(
    'state',
    msg`[ha.lunNotFenced] another node may still write to the disk '${volid}'. The cause: ${textOf(cause)}`,
    { cause },
  );

const cephNotFencedError = (volid: string, cause: unknown): RyokanError =>
  new RyokanError(
    'state',
    msg`[ha.diskNotFenced] other nodes could not be locked out of the disk '${volid}', and may still write to it. Check that Ceph responds, and that the storage's user has the monitor capability 'profile rbd'. The cause: ${textOf(cause)}`,
    { cause },
  );
