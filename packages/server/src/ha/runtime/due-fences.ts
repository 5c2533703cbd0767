/** Repeats the due storage fences of this node's guests, so that a failed node is locked out even if nothing uses the disks. */
import { textOf } from '@ryokan/api/errors.ts';
import type { AnyText } from '@ryokan/api/text.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner } from '../../guests/core/guest-store.ts';
import { haGuests } from '../../guests/core/ha-start.ts';
import { fenceIfDue, guestsWithVolume } from '../../guests/due-fences.ts';
import { allDueFences } from '../../storage/activation/due-fence-records.ts';
import { guestLockName } from '../../tasks/locks.ts';
import type { ManagerStatus } from '../status.ts';

/** Returns the reason for each fence that has failed, by VMID. Takes no lock, so that it never delays a task. */
export async function retryDueFences(services: GuestServices): Promise<Map<number, AnyText>> {
  const { store, settings, storage } = services;
  const failures = new Map<number, AnyText>();
  for (const { vmid, volid } of allDueFences(store)) {
    if (guestOwner(store, vmid)?.node !== settings.node || failures.has(vmid)) continue;
    // The entry waits for a node that has the storage.
    if (!storage.configs().some(({ storage: id }) => volid.startsWith(`${id}:`))) continue;
    const isWanted = () => !guestsWithVolume(services, volid).some((user) => isBusy(services, user.vmid));
    await fenceIfDue(services, volid, isWanted).catch((error: unknown) => failures.set(vmid, textOf(error)));
  }
  return failures;
}

/** HA fences the attached disks of its guests itself. A task may have a disk open, as a backup after a failed fence. */
function isBusy({ store, locks }: GuestServices, vmid: number): boolean {
  const type = guestOwner(store, vmid)?.type ?? 'qemu';
  const status = catalog.haManagerStatus.as<ManagerStatus>().read(store);
  const state = status?.service_status[`${type === 'lxc' ? 'ct' : 'vm'}:${vmid}`]?.state;
  return (
    (haGuests(store).has(vmid) && state !== 'error') || locks.holder(guestLockName(type, vmid)) !== undefined
  );
}
