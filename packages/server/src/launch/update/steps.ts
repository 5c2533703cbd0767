/** Steps shared by the image update of an application and the change of a stack. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { guestLock } from '../../guests/core/guest-lock.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner } from '../../guests/core/guest-store.ts';
import { identityOf } from '../../guests/core/identity.ts';
import { guestDriver } from '../../guests/drivers.ts';
import { loadGuest } from '../../guests/guest.ts';
import type { UpdateRecord } from '../../guests/image-update-record.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { unusedName } from '../../util/text/unused-name.ts';

type RecordedGuest = Pick<UpdateRecord, 'vmid' | 'uid'>;

/** Other operations on the guest wait until `work` has ended. Take run locks before this. */
export const reserved = (
  services: GuestServices,
  vmid: number,
  { signal }: TaskContext,
  work: () => Promise<void>,
) => guestLock(services, guestDriver(services, vmid).type, vmid, { signal, reserves: true }, work);

/** Canceling the task ends the update, and must not also cancel the way back. */
export const uncancelable = (task: TaskContext): TaskContext => ({
  ...task,
  signal: new AbortController().signal,
});

/** These errors say nothing about the new version. The record stays, so the update is resumed later. */
export const isTemporary = (error: unknown): boolean =>
  error instanceof RyokanError && ['unavailable', 'locked'].includes(error.code);

export function recordedGuest(services: GuestServices, vmid: number): RecordedGuest {
  const { uid } = identityOf(loadGuest(services, vmid).config.properties);
  return uid === undefined ? { vmid } : { vmid, uid };
}

/** False if the guest has left the node or has been replaced. */
export function isRecordCurrent(services: GuestServices, record: RecordedGuest): boolean {
  const owner = guestOwner(services.store, record.vmid);
  if (owner?.node !== services.settings.node) return false;
  if (owner.type !== 'lxc' && 'newRoot' in record) return false;
  return record.uid === undefined || record.uid === recordedGuest(services, record.vmid).uid;
}

/** Returns an unused snapshot name with the current time. Two updates can fall into the same second. */
export function restorePointName(snapshots: object, now = new Date()): string {
  const base = `before-update-${now.toISOString().replace(/\D/g, '').slice(0, 14)}`;
  return unusedName(base, (name) => name in snapshots);
}
