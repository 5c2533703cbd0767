/** Corrects the usage records of this node's guests. */
import { guestLockName } from '../../../tasks/locks.ts';
import { guestLock } from '../guest-lock.ts';
import type { GuestServices } from '../guest-services.ts';
import { guestOwner, usedVmids } from '../guest-store.ts';
import { isUnfinished, statedSizes } from './footprint.ts';
import { hasQuotas } from './quotas.ts';
import { recordVolumeSize, updateRecord } from './reserve.ts';
import { isReservationKept, isRestarting } from './restart.ts';
import { type ChargedGuest, chargedGuest, recordText, type UsageRecord, UsageView } from './usage.ts';

type IsRunning = (vmid: number) => boolean;

const unsizedVolumes = ({ file }: ChargedGuest): string[] =>
  [...statedSizes(file)].flatMap(([volid, size]) => (size === undefined ? volid : []));

function settled(
  { settings, locks, store }: GuestServices,
  vmid: number,
  guest: ChargedGuest,
  isRunning: IsRunning,
): UsageRecord {
  const { file, record } = guest;
  if (guest.node !== settings.node || isUnfinished(file)) return record;
  const running = isRunning(vmid) || isRestarting({ locks }, vmid) || undefined;
  // The undo that completes an interrupted rollback still needs the reservation.
  if (file.properties.lock === 'rollback') return { ...record, running };
  const unsized = unsizedVolumes(guest);
  return {
    ...record,
    pool: record.pool && new UsageView(store, []).members.has(vmid) ? undefined : record.pool,
    running,
    sizes: Object.fromEntries(
      Object.entries(record.sizes ?? {}).filter(([volid]) => unsized.includes(volid)),
    ),
    reserved: record.reserved && isReservationKept({ locks }, vmid) ? record.reserved : undefined,
  };
}

/** The caller must hold the guest lock. Never rejects, because `settleIdleGuests` makes up for a failure. */
export const settleGuest = (services: GuestServices, vmid: number, isRunning: IsRunning): Promise<void> =>
  updateRecord(services.store, vmid, (guest) => settled(services, vmid, guest, isRunning), {
    recordsFact: true,
  }).catch((error: unknown) => services.log.debug({ err: error, vmid }, 'the usage record was not updated'));

/** Includes guests without a quota, because they can be added to a pool at any time. */
export function localGuests({ store, settings }: GuestServices): number[] {
  if (!hasQuotas(store)) return [];
  return [...usedVmids(store)].filter((vmid) => guestOwner(store, vmid)?.node === settings.node);
}

export async function settleIdleGuests(services: GuestServices, isRunning: IsRunning): Promise<void> {
  const { store, locks } = services;
  for (const vmid of localGuests(services)) {
    const guest = chargedGuest(store, vmid);
    if (!guest || locks.holder(guestLockName(guest.type, vmid)) !== undefined) continue;
    if (recordText(settled(services, vmid, guest, isRunning)) === recordText(guest.record)) continue;
    await guestLock({ locks }, guest.type, vmid, { allowsBackground: true }, () =>
      settleGuest(services, vmid, isRunning),
    );
  }
}

/** Finds the sizes of disks that were unused before the first quota, or that were added through /etc/pve. */
export async function measureUnusedDisks(services: GuestServices): Promise<void> {
  for (const vmid of localGuests(services)) {
    const guest = chargedGuest(services.store, vmid);
    for (const volid of guest ? unsizedVolumes(guest) : []) {
      if (guest?.record.sizes?.[volid] !== undefined) continue;
      await recordVolumeSize(services, vmid, volid).catch((error: unknown) =>
        services.log.debug({ err: error, volid }, 'the size of the volume is unknown'),
      );
    }
  }
}
