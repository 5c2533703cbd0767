/**
 * The optional ability of a driver to replicate volumes of the format `subvol` as streams of snapshots. A sync point is
 * a snapshot that serves as the base of the next stream. It must not affect the user: `snapshotList` omits it, and the
 * driver removes it if it would block a rollback, and when the volume is renamed or removed.
 */
import type { ByteSink } from './format.ts';

export const isSyncPoint = (snapshot: string): boolean => /^__sync_[\w-]+__$/.test(snapshot);

export interface IdentifiedSnapshot {
  readonly name: string;
  /** Equal on two nodes only if one snapshot is a received copy of the other, or both are copies of a third. */
  readonly id: string;
}

export interface SnapshotStep {
  readonly snapshot: string;
  /** A snapshot that both nodes have. Without it, the stream contains the whole volume. */
  readonly base?: string | undefined;
  /** The quota in bytes that a rollback to the received snapshot restores, or 0 for none. */
  readonly size: number;
}

export interface SnapshotStreams {
  /** Streams can be exchanged only between drivers with the same format. */
  readonly format: string;
  /**
   * True if snapshots form a single line, as on ZFS. `receive` then also resets the volume to the new snapshot and
   * destroys the snapshots after the base, and a full stream needs a volume without snapshots.
   */
  readonly isLinear: boolean;
  /** Returns all snapshots, including hidden ones, oldest first. */
  list(name: string): Promise<IdentifiedSnapshot[]>;
  /** Returns false if a stream would not reproduce the snapshot, or else the volume's current tree. */
  canSend(name: string, snapshot?: string): Promise<boolean>;
  createPoint(name: string, point: string): Promise<void>;
  removePoint(name: string, point: string): Promise<void>;
  /** Atomically resets the volume's content to a sync point. */
  restorePoint(name: string, point: string): Promise<void>;
  send(name: string, step: SnapshotStep, sink: ByteSink, signal: AbortSignal): Promise<void>;
  /** Adds the snapshot to an existing volume and flushes it to disk. An incomplete stream changes nothing. */
  receive(name: string, step: SnapshotStep, input: AsyncIterable<Buffer>, signal: AbortSignal): Promise<void>;
}
