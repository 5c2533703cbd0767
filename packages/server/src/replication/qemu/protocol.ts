/** The lines that the two nodes exchange before the disks of a VM are sent. */

import type { DataAddress } from '../../transfer/data-connections.ts';
import type { ReplicaSnapshot, SendMode } from '../../transfer/increment/format.ts';

/** The first line that the target sends, describing its replica. */
export interface ReplicaGreeting {
  readonly moments: readonly string[];
  /** Keys of the disks for which the target has no data. */
  readonly fresh: readonly string[];
  /**
   * Keys of the disks that do not match any point in time. These are the disks in `fresh` and the disks left
   * incomplete by an interrupted run.
   */
  readonly unfinished: readonly string[];
  readonly snapshots: readonly ReplicaSnapshot[];
  /** The port that takes the data of the records. */
  readonly data: DataAddress;
  /** Only the previous release, which lacks the flag `implied-transfer-options`, reads it. */
  readonly digestCounts: true;
}

/** The first line that the source sends. */
export interface ReplicaHead {
  readonly moment: string;
  /** Transfer mode of each volume, in the order of the offer. */
  readonly modes: readonly SendMode[];
  /** Disk sizes in bytes for the first state that is sent. Defaults to the sizes in the offer. */
  readonly sizes?: readonly number[];
  /** Makes a target of the previous release, which lacks the flag `implied-transfer-options`, send each digest with a count. */
  readonly digestCounts?: true;
}
