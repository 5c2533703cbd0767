export interface LockOptions {
  /** Maximum time in ms to wait for the lock. Defaults to 10 s. */
  readonly timeout?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  /**
   * Holds the lock in the background, for long work that can be repeated later. The callback runs when another task
   * wants the lock, and must make the work end soon. That task waits for it. The task that holds a lock in the
   * background can also take the same lock normally.
   */
  readonly onWanted?: (() => void) | undefined;
  /** Lets a background holder continue. Set this only if the work cannot disturb it. */
  readonly allowsBackground?: boolean | undefined;
  /**
   * Reserves the lock instead of taking it, for automatic work that must not make a user's request fail. The task
   * then takes the lock normally, as often as it needs. Other tasks wait beyond their timeout until the reservation
   * ends or, if the worker dies, until its undos have run. A reservation never interrupts a background holder.
   */
  readonly reserves?: boolean | undefined;
  /**
   * Marks a lock that makes long runs take turns, such as backups or downloads. Run locks come before guest locks: a
   * caller that holds or has reserved a guest does not wait for one, because the guest would be blocked for hours.
   */
  readonly isRunLock?: boolean | undefined;
}

/**
 * Named locks shared by the daemon and workers of this node, stored in node.db. A lock is free once its owner
 * has died. The locks prevent two tasks from working on the same guest at once. Invariants across nodes rely
 * on config store transactions instead.
 */
export interface Locks {
  /**
   * Runs `work` while holding the lock `name` (`qemu-100`, `storage-local`). After the timeout, rejects with a
   * RyokanError 'locked' that names the holder. Rejects at once if waiting would break the order of `isRunLock`, or if
   * the holder is waiting, directly or through others, for a lock of the caller.
   */
  with<T>(name: string, work: () => Promise<T>, options?: LockOptions): Promise<T>;
  /** Returns the holder (a UPID or `daemon`), or undefined if the lock is free or held in the background. */
  holder(name: string): string | undefined;
  /** Returns whether a running task has reserved the lock. */
  isReserved?(name: string): boolean;
  /**
   * Sets a mark, which blocks nothing and can have several owners, and returns a function that removes it early.
   * It belongs to the task `upid`, by default the current one, and lasts until that task has ended and its undos have
   * run, even if its worker dies. A mark of the daemon ends with the daemon's process.
   */
  mark?(name: string, upid?: string): () => void;
  isMarked?(name: string): boolean;
  /** Returns the marks whose names begin with `prefix`. `isOwn` is true for those of the current task. */
  marks?(prefix: string): { readonly name: string; readonly isOwn: boolean }[];
}

/** Take this lock only through `guestLock` (guests/core/guest-lock.ts). */
export const guestLockName = (type: string, vmid: number): string => `${type}-${vmid}`;

export const isGuestLockName = (name: string): boolean => /^(qemu|lxc)-\d+$/.test(name);
