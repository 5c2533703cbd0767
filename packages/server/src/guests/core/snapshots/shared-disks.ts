/** Keeps snapshots, resizes and other writes of the node away from disks that another guest uses. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { isForeignVolume } from '../../../storage/deletion/foreign-volumes.ts';
import {
  findVolumeUsers,
  isAttached,
  type VolumeUser,
  volumeInUseError,
} from '../../../storage/deletion/volume-users.ts';
import type { GuestDriver } from '../driver.ts';
import type { GuestServices } from '../guest-services.ts';
import { type GuestType, guestPath } from '../guest-store.ts';
import { volumeExists } from '../owned-volumes.ts';

/** Returns the lines that attach the volume in the current or pending config of any guest. */
const currentUsers = (services: GuestServices, volid: string) =>
  findVolumeUsers(services, volid).filter(
    (user) => user.isSameVolume && isAttached(user) && [undefined, 'PENDING'].includes(user.section),
  );

/** Throws 'state' if a rollback of the volume would discard data that another guest has written, or may have. */
export function assertRollbackAffectsNoOther(services: GuestServices, vmid: number, volid: string): void {
  const users = currentUsers(services, volid);
  const other = users.find((user) => user.vmid !== vmid);
  if (other) throw volumeInUseError(volid, other);
  if (users.length === 0 && isForeignVolume(volid, vmid))
    throw new RyokanError(
      'state',
      msg(
        'snapshot.foreignDiskDetached',
      )`'${volid}' belongs to another VMID and is no longer attached to this guest. A rollback would discard its current data. Attach it again to roll it back too, or clone the snapshot`,
    );
}

export interface WriteAccess {
  /** The guest on whose behalf the node writes to the volume. */
  readonly vmid: number;
  readonly type: GuestType;
  /** The format that the write would damage if another guest had the volume open. */
  readonly format: 'qcow2' | 'raw';
  /** Returns whether a guest of `type` on this node is in the way. */
  readonly isRunning: (paths: GuestServices['paths'], vmid: number) => boolean;
}

/** Describes a change to the metadata of a qcow2 image: a resize, or the creation or removal of a snapshot. */
export const imageAccess = ({ type, lifecycle }: GuestDriver, vmid: number): WriteAccess => ({
  vmid,
  type,
  format: 'qcow2',
  isRunning: (paths, other) => lifecycle.isRunning(paths, other),
});

/**
 * Returns an error if another guest may have the volume open. An attachment on another node always counts, because
 * neither QEMU's locks nor the kernel's reach that node on every storage.
 */
export async function findWriteConflict(
  services: GuestServices,
  volid: string,
  { vmid, type, format, isRunning }: WriteAccess,
): Promise<RyokanError | undefined> {
  if (!services.storage.configs().some(({ storage }) => volid.startsWith(`${storage}:`))) return undefined;
  const mayHaveOpen = (user: VolumeUser) =>
    user.path !== guestPath(type, services.settings.node, user.vmid) ||
    /^lock: mounted$/m.test(user.text) ||
    isRunning(services.paths, user.vmid);
  const other = currentUsers(services, volid).find((user) => user.vmid !== vmid && mayHaveOpen(user));
  if (!other || !(await volumeExists(services, volid))) return undefined;
  return (await services.storage.info(volid)).format === format ? volumeInUseError(volid, other) : undefined;
}

/** Throws the error of `findWriteConflict`. */
export async function assertNoWriteConflict(
  services: GuestServices,
  volid: string,
  access: WriteAccess,
): Promise<void> {
  const conflict = await findWriteConflict(services, volid, access);
  if (conflict) throw conflict;
}
