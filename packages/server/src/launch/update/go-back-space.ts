/** Reserves the volumes that going back from an update creates, on their storages and in the quota of the guest's pool. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { assertSpaceForCopies, planCopy, spaceForCopy } from '../../guests/core/copy/volume-copy.ts';
import type { GuestDisk } from '../../guests/core/driver.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { reserveDiskSpace } from '../../guests/core/quota/reserve.ts';
import { keepReservation } from '../../guests/core/quota/restart.ts';
import { copiedDisks } from '../../guests/core/snapshots/copy-space.ts';
import { snapshotDisks } from '../../guests/core/snapshots/operations.ts';
import { loadGuest } from '../../guests/guest.ts';
import type { UpdateRecord } from '../../guests/image-update-record.ts';

interface StorageNeeds {
  readonly hasRestorePoint?: boolean;
  /** The changed files that are still to be copied to the new root. */
  readonly carried?: { readonly volid: string; readonly bytes: number };
}

/** The caller must hold the guest lock while it reserves. The reservations outlast that lock, but not the task. */
export class GoBackSpace {
  private storageReservations: (() => void)[] = [];
  private endQuotaReservation = () => {};

  constructor(
    private readonly services: GuestServices,
    private readonly update: Pick<UpdateRecord, 'vmid' | 'keepsData'>,
    /** Returns the volumes of which going back keeps or restores a copy. */
    private readonly mountsToCopy: (usesBackup: boolean) => GuestDisk[] = () => [],
  ) {}

  /** Throws if the storages lack the space, also for a snapshot that is still due. Replaces the reservations of an earlier call. */
  async reserveOnStorages(
    usesBackup: boolean,
    { hasRestorePoint = false, carried }: StorageNeeds = {},
  ): Promise<void> {
    const { services } = this;
    const { vmid } = this.update;
    const disks = this.mountsToCopy(usesBackup);
    const { driver, config } = loadGuest(services, vmid);
    const all = snapshotDisks(driver, config.properties);
    // A backup can only be restored as a whole.
    if (usesBackup && disks.length > 0) disks.push(...all.filter(({ key }) => key === 'rootfs'));
    // Where a snapshot is a copy, a rollback makes another one.
    const copied = usesBackup
      ? []
      : (await copiedDisks(services, all)).filter(({ copyBytes }) => copyBytes > 0);
    disks.push(...copied, ...(hasRestorePoint ? [] : copied));
    const plans = await Promise.all(disks.map((disk) => planCopy(services, driver, disk, {})));
    const earlier = this.storageReservations.splice(0);
    for (const plan of plans) {
      const end = services.storage.reservations?.reserve(plan.storage, await spaceForCopy(services, plan));
      if (end) this.storageReservations.push(end);
    }
    const extra = carried && { storage: parseVolumeId(carried.volid).storage, bytes: carried.bytes };
    const endExtra = extra && services.storage.reservations?.reserve(extra.storage, extra.bytes);
    if (endExtra) this.storageReservations.push(endExtra);
    for (const end of earlier) end();
    await assertSpaceForCopies(services, plans, extra).catch((cause: unknown) => {
      throw new RyokanError(
        'no-space',
        msg`[application.noSpaceToGoBack] guest ${vmid} was not updated, because a failed update could not go back: ${textOf(cause)}. Free some space, or move a volume to another storage`,
        { cause },
      );
    });
  }

  /** Throws if the quota has no room for the volumes that stay after going back, which itself is never refused. */
  async reserveInQuota(usesBackup: boolean): Promise<void> {
    const { store, storage } = this.services;
    const { vmid, keepsData } = this.update;
    if (!keepsData) return;
    this.endQuotaReservation = keepReservation(this.services, vmid);
    try {
      for (const { volid } of this.mountsToCopy(usesBackup))
        await reserveDiskSpace(store, vmid, (await storage.info(volid)).size);
    } catch (cause) {
      this.endQuotaReservation();
      if (!(cause instanceof RyokanError) || cause.text?.id !== 'quota.exceeded') throw cause;
      throw new RyokanError(
        cause.code,
        msg`[application.noQuotaToGoBack] CT ${vmid} was not updated, because a failed update keeps a copy of its data, for which the quota has no room. With --keep-data 0, that data is discarded instead: ${textOf(cause)}`,
        { cause },
      );
    }
  }

  /** The usage record is corrected when the guest lock is next released. */
  release(): void {
    for (const end of this.storageReservations.splice(0)) end();
    this.endQuotaReservation();
  }
}
