import type { GuestType } from '../guests/core/guest-store.ts';
import type { VolumeFormat } from '../storage/core/driver.ts';
import type { SetAsideRecord } from '../storage/deletion/set-aside-records.ts';
import type { ReplicaSnapshot } from '../transfer/increment/format.ts';

export interface ReplicaVolume {
  /**
   * Config key such as `scsi0`. A volume that exists only in a snapshot has a key such as
   * `before-update.scsi1`, and a snapshot's memory has `before-update.vmstate`.
   */
  readonly key: string;
  /** Volume ID without the base prefix of a linked clone, because the replica is a standalone copy. */
  readonly volid: string;
  readonly format: VolumeFormat;
  /** Size in bytes. */
  readonly size: number;
}

/** Identifies the guest of a replica, because its VMID may be reused. */
export type ReplicaGuest = SetAsideRecord['guest'];

export interface ReplicaOffer {
  readonly vmid: number;
  readonly volumes: readonly ReplicaVolume[];
  /** All snapshots that the replica should have, oldest first. */
  readonly snapshots: readonly ReplicaSnapshot[];
  /**
   * True if the target node previously owned the guest and therefore has older copies of the offered
   * volumes. After a failover they contain writes that the guest has lost, so the target sets them aside.
   */
  readonly hadGuest: boolean;
  readonly guest?: ReplicaGuest;
  /** See `isFirstRun` in jobs.ts. */
  readonly isFirstRun: boolean;
  /** Name of the sending node. */
  readonly source?: string;
  /** CIDR of the network to use. */
  readonly network?: string;
  /** Maximum number of parallel connections for the data of a VM. */
  readonly connections?: number;
  /** True for a container, which is replicated file by file instead of block by block. */
  readonly isContainer?: boolean;
  /** Set for a container. Only the previous release, which lacks the flag `implied-transfer-options`, reads it. */
  readonly sendsPlan?: boolean;
}

export const offeredType = ({ isContainer }: ReplicaOffer): GuestType => (isContainer ? 'lxc' : 'qemu');

/** Returns the field of an offer that names the guest type. */
export const offerFieldFor = (type: GuestType): Pick<ReplicaOffer, 'isContainer' | 'sendsPlan'> =>
  type === 'lxc' ? { isContainer: true, sendsPlan: true } : {};
