/**
 * Checks whether a caller may use a particular VMID for a new guest. This check is in addition to the
 * permission to create guests.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { leftoverVolumes } from '../../guests/core/leftover-volumes.ts';
import type { Services } from '../../node/services.ts';
import { mayReadVolume } from '../../storage/core/volume-access.ts';
import type { Call } from '../handler-table.ts';

/**
 * Throws 'exists' if an earlier guest left disks under this VMID and the caller may not read those disks. The
 * new guest would become their owner.
 */
export async function authorizeVmidUse(
  { storage }: Pick<Services, 'storage'>,
  call: Pick<Call, 'can' | 'authorize'>,
  vmid: number,
): Promise<void> {
  const left = await leftoverVolumes(storage, vmid);
  if (
    left.every((volume) =>
      mayReadVolume(call, { storage: volume.storage, content: 'images', vmid, setAside: volume.setAside }),
    )
  )
    return;
  throw new RyokanError(
    'exists',
    msg`[approval.vmidHasDisks] VMID ${vmid} is not free: an earlier guest has left disks under it, and you have no permission to use them. Choose another VMID, or ask an administrator of the storage to remove the disks`,
    { context: { vmid } },
  );
}
