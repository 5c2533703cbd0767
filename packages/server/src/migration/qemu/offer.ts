/** The offer with which the source node starts a VM migration. */

import type { RunningHardware } from '../../guests/qemu/saved-state/save.ts';
import type { StreamFormat } from '../../storage/copy/streams/format.ts';
import type { StreamAddress } from '../../storage/copy/streams/node-stream.ts';
import type { VolumeFormat } from '../../storage/core/driver.ts';
import type { MigrationOffer } from '../strategy.ts';

/** A volume that is migrated with the guest. */
export interface MovingVolume {
  readonly key: string;
  readonly volid: string;
  readonly format: VolumeFormat;
  /** Size in bytes. */
  readonly size: number;
  /** Storage on the target node. */
  readonly storage: string;
  /** True if the target regenerates the volume from the config, as for the cloud-init image. */
  readonly generated: boolean;
  /** True if QEMU sends the volume's contents with the memory, as for the TPM state of a running guest. */
  readonly comesWithMemory?: boolean;
  /**
   * True if the target node has a replica of the volume. The replica has the same name, but without the base
   * prefix of a linked clone.
   */
  readonly isReplica?: boolean;
  /** True for snapshot volumes and unused disks, which the running guest does not have open. */
  readonly isIdle?: boolean;
  /**
   * Stream format, set only for a volume that is not being written to. The target node fetches the volume and
   * its snapshots in this format, and keeps the volume's name.
   */
  readonly stream?: StreamFormat;
}

/** Returns whether the running guest writes to the volume, in which case QEMU must send it. */
export const isWritten = ({ generated, stream, comesWithMemory, isIdle }: MovingVolume): boolean =>
  !generated && !stream && !comesWithMemory && !isIdle;

export const isWrittenReplica = (volume: MovingVolume): boolean =>
  volume.isReplica === true && isWritten(volume);

/** A replication job to the target node. Its direction is reversed after the migration. */
export interface ReversedReplication {
  readonly job: string;
  /** ID of the replication point at which the guest changes nodes. */
  readonly moment: string;
  /** True if the job ends with the migration instead of being reversed. */
  readonly isOver?: boolean;
  /** Asks the target to keep its replica usable during a live migration. */
  readonly keepsReplica?: boolean;
}

export interface VmOffer extends MigrationOffer {
  readonly volumes: readonly MovingVolume[];
  /** Undefined for a stopped guest. */
  readonly running?: {
    readonly hardware: RunningHardware;
    readonly paused: boolean;
    /** Maximum number of parallel connections for the memory. */
    readonly channels?: number;
  };
  /** False only if the administrator has chosen to transfer a running guest unencrypted. See also receive-images.ts. */
  readonly encrypted: boolean;
  /** Hex key for the connections of a running guest. Absent without encryption. */
  readonly key?: string;
  /** Set for a running guest. Only the previous release, which lacks the flag `implied-transfer-options`, reads it. */
  readonly hasTunnel?: boolean;
  /** Maximum number of parallel connections for the disks of a stopped guest. */
  readonly connections?: number;
  readonly replication?: ReversedReplication;
  /** Addresses from which the target node fetches volumes, by volume ID. */
  readonly streams?: Readonly<Record<string, StreamAddress>>;
}
