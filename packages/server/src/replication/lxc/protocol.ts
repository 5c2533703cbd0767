/**
 * The lines on the control connection of a container's run. The target sends a greeting and the source a plan. The
 * source then announces snapshots and streams, which the target confirms, and ends with the ID of the point in time.
 */

import type { IdentifiedSnapshot, SnapshotStep } from '../../storage/copy/streams/snapshot-streams.ts';
import type { ReplicaSnapshot } from '../../transfer/increment/format.ts';

export interface TreesGreeting {
  readonly snapshots: readonly ReplicaSnapshot[];
  readonly replica: ReplicaDescription;
}

export interface ReplicaDescription {
  readonly moment: string | undefined;
  /** IDs of the volumes that match that point in time. */
  readonly complete: readonly string[];
  /** IDs of the volumes that may have files from an interrupted first copy. */
  readonly partial?: readonly string[];
  /** The volumes that can receive streams, by ID. */
  readonly receivers: Readonly<Record<string, StreamReceiver>>;
}

export interface StreamReceiver {
  readonly format: string;
  readonly snapshots: readonly IdentifiedSnapshot[];
  readonly availableBytes: number;
}

export interface TreesPlan {
  /** For each volume that arrives as streams, the sync points to keep after the run. The others arrive with rsync. */
  readonly streamed: Readonly<Record<string, readonly string[]>>;
}

/** The stream follows in frames, each with a 32-bit length. An empty frame ends it. */
export interface StreamHeader {
  readonly volid: string;
  readonly step: SnapshotStep;
  /** True if the snapshot is the current state of the volume. */
  readonly isCurrent: boolean;
}

export interface StreamResponse {
  /** Why the stream could not be applied. The target then abandons the run. */
  readonly refusal?: string;
}
