/**
 * Tracks which state of each file tree the target has during a run. rsync skips files with an equal size and mtime, and
 * change times reveal such changes only in a state that descends from the one on the target.
 */

import type { TreeBaseline } from '../../storage/copy/files/nodes/tree-sender.ts';
import type { ReplicaSnapshot } from '../../transfer/increment/format.ts';
import type { ReplicationState } from '../jobs.ts';

type Snapshot = Pick<ReplicaSnapshot, 'name' | 'time'>;

export class Baselines {
  /** The snapshot that this run has sent last, by volume ID. */
  private readonly sent = new Map<string, Snapshot>();

  constructor(
    private readonly previous: Pick<
      ReplicationState,
      'lastSync' | 'volumes' | 'removedVolumes' | 'wasRolledBack'
    >,
    /** See `ReplicaDescription.partial`. */
    private readonly partial: readonly string[] = [],
  ) {}

  /** Returns the baseline for sending `snapshot`, or else the current state, whose parent snapshot is `parent`. */
  next(volid: string, parent: string | undefined, snapshot?: Snapshot): TreeBaseline {
    const last = this.sent.get(volid);
    if (snapshot) this.sent.set(volid, snapshot);
    if (last) return last.name === parent && last.time > 0 ? last.time : 'unrelated';
    // The interrupted copy may have reached a later state than this snapshot.
    if (snapshot && this.partial.includes(volid)) return 'unrelated';
    const { lastSync, volumes, removedVolumes, wasRolledBack } = this.previous;
    if (removedVolumes?.includes(volid)) return 'unrelated';
    if (!volumes.includes(volid)) return lastSync;
    const isOlder = snapshot !== undefined && snapshot.time <= lastSync;
    return wasRolledBack || lastSync === 0 || isOlder ? 'unrelated' : lastSync;
  }
}
