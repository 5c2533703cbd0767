/**
 * Space that the tasks of this node are going to write. A reservation is a mark in node.db, so it ends with its task
 * even if the worker dies. It holds back other tasks, but not running guests or other nodes.
 */
import type { Locks } from '../../tasks/locks.ts';

/** Counts temporary files for the quota of the user whose task writes them. */
export interface TemporaryCharge {
  /** Rejects if the quota has no room for this total. */
  growTo(bytes: number): Promise<void>;
  /** Never rejects. */
  release(): Promise<void>;
}

/** Lets the trash free `bytes` in the file system of `folder`. */
export type MakeRoomIn = (folder: string, bytes: number) => Promise<void>;

const prefixOf = (place: string): string => `space/${place}/`;

/** A `place` is a storage ID, or any other name for a pool of free space. */
export class SpaceReservations {
  constructor(
    readonly locks: Locks,
    /** Returns undefined if no quota applies to the current task. */
    readonly newCharge: () => TemporaryCharge | undefined = () => undefined,
    readonly makeRoomIn: MakeRoomIn = async () => {},
  ) {}

  /** Reserve first and check the free space afterwards, so that of two tasks at least one sees the other. */
  reserve(place: string, bytes: number): () => void {
    return this.locks.mark?.(prefixOf(place) + Math.ceil(bytes)) ?? (() => {});
  }

  /** Returns the bytes that the current task and all other tasks have reserved. */
  reserved(place: string): { readonly own: number; readonly others: number } {
    const sums = { own: 0, others: 0 };
    for (const { name, isOwn } of this.locks.marks?.(prefixOf(place)) ?? [])
      sums[isOwn ? 'own' : 'others'] += Number(name.slice(prefixOf(place).length));
    return sums;
  }
}
