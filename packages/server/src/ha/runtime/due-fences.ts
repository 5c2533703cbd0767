/** Repeats the due storage fences of this node's guests, so that a failed node is locked out even if nothing uses the disks. */
import { textOf } from '@ryokan/api/errors.ts';
import type { AnyText } from '@ryokan/api/text.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner } from '../../guests/core/guest-store.ts';
import { haGuests } from '../../guests/core/ha-start.ts';
import { isAttachedElsewhere } from '../../guests/core/snapshots/shared-disks.ts';
import { fenceIfDue, guestsWithVolume } from '../../guests/due-fences.ts';
import { allDueFences } from '../../storage/core/activation/due-fence-records.ts';
import { findVolumeUsers } from '../../storage/deletion/volume-users.ts';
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
    const isWanted = () => !isLeftToHa(services, volid) && !mayBeOpenInTask(services, volid);
    await fenceIfDue(services, volid, isWanted).catch((error: unknown) => failures.set(vmid, textOf(error)));
  }
  return failures;
}

/** HA fences the attached disks of its guests itself, except those that two guests have attached. */
function isLeftToHa(services: GuestServices, volid: string): boolean {
  const { store } = services;
  const status = catalog.haManagerStatus.as<ManagerStatus>().read(store);
  return guestsWithVolume(services, volid).some(({ vmid }) => {
    const type = haGuests(store).get(vmid);
    const state = status?.service_status[`${type === 'lxc' ? 'ct' : 'vm'}:${vmid}`]?.state;
    return type !== undefined && state !== 'error' && !isAttachedElsewhere(services, vmid, volid);
  });
}

/** A move, backup or clone opens a disk after a failed fence, also an unused disk or one that only a snapshot has. */
const mayBeOpenInTask = (services: GuestServices, volid: string): boolean =>
  findVolumeUsers(services, volid).some(({ vmid }) => {
    const type = guestOwner(services.store, vmid)?.type ?? 'qemu';
    return services.locks.holder(guestLockName(type, vmid)) !== undefined;
  });
