/**
 * Named locks shared by the daemon and workers of this node, stored in node.db. A lock is free once its owner
 * has died. The locks prevent two tasks from working on the same guest at once. Invariants across nodes rely
 * on config store transactions instead.
 */
export interface Locks {
  /**
   * Runs `work` while holding the lock `name` (`qemu-100`, `storage-local`). Waits up to `timeout` ms
   * (default 10 s), then rejects with a RyokanError 'locked' that names the holder.
   */
  with<T>(
    name: string,
    work: () => Promise<T>,
    options?: { timeout?: number; signal?: AbortSignal },
  ): Promise<T>;
  /** Returns the holder (a UPID or `daemon`), or undefined if the lock is free. */
  holder(name: string): string | undefined;
}
