/** Storage fencing: programs of a failed node that still reach a guest's disks are shut out before the guest starts elsewhere. */
import { messageOf } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import type { GuestServices } from './core/guest-services.ts';
import { type GuestType, readGuest } from './core/guest-store.ts';
import { kindOf } from './guest-kinds.ts';

/**
 * For guests whose start or new owner a transaction has just decided, so that nobody else may have their disks open. Where a storage cannot do
 * it, time under the watchdog has to be proof enough.
 */
export async function seizeDisks(services: GuestServices, type: GuestType, vmid: number): Promise<void> {
  const { store, settings, storage, log } = services;
  const { properties } = readGuest(store, type, settings.node, vmid).file;
  const seize = async (volid: string) => {
    const { storage: place, name } = parseVolumeId(volid);
    await (await storage.driver(place)).seize?.(name);
  };
  const disks = kindOf(services, vmid).disksOf(properties);
  await Promise.all(
    disks.map(({ volid }) =>
      seize(volid).catch((error: unknown) =>
        log.warn({ vmid, volid, reason: messageOf(error) }, 'other nodes may still have a disk open'),
      ),
    ),
  );
}
