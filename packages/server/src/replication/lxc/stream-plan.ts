/** Decides which snapshots of a volume to send as streams, and on which base. */
import { type IdentifiedSnapshot, isSyncPoint } from '../../storage/copy/streams/snapshot-streams.ts';
import type { ReplicaDescription } from './protocol.ts';
import { isPointOf, syncPointName } from './sync-points.ts';

export interface StreamSource {
  readonly job: string;
  readonly volid: string;
  readonly format: string;
  readonly isLinear: boolean;
  readonly snapshots: readonly IdentifiedSnapshot[];
  /** Names of the guest's snapshots that contain the volume. */
  readonly wanted: readonly string[];
}

export interface StreamChain {
  /** Undefined if the first stream contains the whole volume. */
  readonly base: string | undefined;
  /** The existing snapshots to send before the current state, oldest first. */
  readonly missing: readonly string[];
}

/** Returns undefined if the volume must be copied with rsync. */
export function planStreams(source: StreamSource, replica: ReplicaDescription): StreamChain | undefined {
  const { job, volid, snapshots, wanted } = source;
  const target = replica.receivers[volid];
  if (target?.format !== source.format) return undefined;
  const own = snapshots.map(({ name }) => name);
  const theirs = target.snapshots.map(({ name }) => name);
  if (!wanted.every((name) => own.includes(name))) return undefined;
  const baseIndex = snapshots.findLastIndex(({ name, id }) =>
    target.snapshots.some((other) => other.name === name && other.id === id),
  );
  const base = own[baseIndex];
  const isComplete = replica.complete.includes(volid);
  const isContinued = !isComplete || base === syncPointName(job, replica.moment);
  // With the sync points of the guest's other jobs, those jobs keep their base after a migration to the target.
  const isForwarded = (name: string, index: number) =>
    (isContinued || !source.isLinear) && index > baseIndex && isSyncPoint(name) && !isPointOf(job, name);
  const missing = own.filter(
    (name, index) => !theirs.includes(name) && (wanted.includes(name) || isForwarded(name, index)),
  );
  const chain = { base, missing };
  if (!source.isLinear) return chain;
  if (base === undefined) return !isComplete && theirs.length === 0 ? chain : undefined;
  if (missing.some((name) => own.indexOf(name) < baseIndex)) return undefined;
  // The stream destroys the target's snapshots after the base.
  if (!theirs.slice(theirs.indexOf(base) + 1).every(isSyncPoint)) return undefined;
  // An older base costs the checkpoint. Each stream is atomic, so only a single volume then stays at one point in time.
  return isContinued || replica.complete.length === 1 ? chain : undefined;
}
