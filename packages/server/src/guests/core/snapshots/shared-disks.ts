/** Keeps snapshot operations away from disks that hold the current data of another guest. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { isForeignVolume } from '../../../storage/deletion/foreign-volumes.ts';
import { findVolumeUsers, isAttached, volumeInUseError } from '../../../storage/deletion/volume-users.ts';
import type { GuestServices } from '../guest-services.ts';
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

/**
 * Returns an error if the volume is a qcow2 image that a guest on another node has attached. Removing a snapshot
 * rewrites such an image, and QEMU's locks do not reach other nodes on every storage.
 */
export async function findRemovalConflict(
  services: GuestServices,
  volid: string,
): Promise<RyokanError | undefined> {
  if (!services.storage.configs().some(({ storage }) => volid.startsWith(`${storage}:`))) return undefined;
  const other = currentUsers(services, volid).find(({ node }) => node !== services.settings.node);
  if (!other || !(await volumeExists(services, volid))) return undefined;
  return (await services.storage.info(volid)).format === 'qcow2' ? volumeInUseError(volid, other) : undefined;
}
