/** Per-guest lock that allows only one task at a time to work on a guest. */

import type { DataPaths } from '../../host/paths.ts';
import { currentTask } from '../../tasks/current-task.ts';
import type { LockOptions } from '../../tasks/locks.ts';
import { guestLockName } from '../../tasks/locks.ts';
import { NodeDb } from '../../tasks/node-db.ts';
import type { ConfigChange } from './config/config-file.ts';
import type { GuestServices } from './guest-services.ts';
import type { GuestType } from './guest-store.ts';

export interface GuestLockOptions extends Pick<LockOptions, 'onWanted' | 'allowsBackground' | 'reserves'> {
  readonly signal?: AbortSignal;
  /** Maximum time to wait for another task to release the lock. See `Locks` for the default. */
  readonly lockTimeoutMs?: number;
}

const held = Symbol('held');

/** Proof that the caller holds the lock of this guest. Only `guestLock` can create one. */
export interface GuestLock {
  readonly type: GuestType;
  readonly vmid: number;
  readonly [held]: true;
}

/** The only entry to the guest lock. The guest does not have to exist. The lock is not reentrant. */
export function guestLock<T>(
  services: Pick<GuestServices, 'locks' | 'beforeUnlock'>,
  type: GuestType,
  vmid: number,
  { signal, lockTimeoutMs, onWanted, allowsBackground, reserves }: GuestLockOptions,
  work: (lock: GuestLock) => Promise<T>,
): Promise<T> {
  const options = { signal, timeout: lockTimeoutMs, onWanted, allowsBackground, reserves };
  const run = async () => {
    currentTask()?.concerns?.([vmid]);
    try {
      return await work({ type, vmid, [held]: true });
    } finally {
      // Another task can be at work beside a background holder.
      if (!onWanted && !reserves) await services.beforeUnlock?.(vmid);
    }
  };
  return services.locks.with(guestLockName(type, vmid), run, options);
}

/** Holds the guest lock for a config change. A replication run continues unless the change concerns a volume. */
export function lockForConfigChange<T>(
  services: Pick<GuestServices, 'locks'>,
  { type, vmid }: { readonly type: GuestType; readonly vmid: number },
  change: ConfigChange,
  isVolumeKey: (key: string) => boolean,
  work: () => Promise<T>,
): Promise<T> {
  const allowsBackground = ![...Object.keys(change.set), ...change.delete, ...change.revert].some(
    isVolumeKey,
  );
  return guestLock(services, type, vmid, { allowsBackground }, work);
}

/** Locks two guests. Always locks the lower VMID first to avoid deadlocks. */
export function lockTwoGuests<T>(
  services: Pick<GuestServices, 'locks'>,
  type: GuestType,
  [vmid, other]: readonly [number, number],
  task: { readonly signal: AbortSignal },
  work: () => Promise<T>,
): Promise<T> {
  const [first, second] = [Math.min(vmid, other), Math.max(vmid, other)];
  return guestLock(services, type, first, task, () => guestLock(services, type, second, task, work));
}

/** Maximum time an undo waits for the guest lock, which another task may have acquired first. */
export const undoLockTimeoutMs = 60_000;

/** Runs an undo while holding the guest lock. The guest does not have to exist. */
export function withGuestLockForUndo(
  services: Pick<GuestServices, 'locks'>,
  type: GuestType,
  vmid: number,
  work: (lock: GuestLock) => Promise<void>,
): Promise<void> {
  return guestLock(services, type, vmid, { lockTimeoutMs: undoLockTimeoutMs }, work);
}

/**
 * Returns true if a task holds the guest lock, or died while it held it. Such a task may have paused the guest for a
 * consistent backup, or as the target of a migration whose source can still resume its own copy.
 * Works without the daemon.
 */
export function hasUnfinishedTask(paths: DataPaths, type: GuestType, vmid: number): boolean {
  const db = new NodeDb(paths.nodeDb);
  try {
    return db.lockHolder(guestLockName(type, vmid)) !== undefined;
  } finally {
    db.close();
  }
}

/** Returns true if a task of this node has an undo of this name for the guest that has not run yet. */
export function hasOpenUndo(paths: DataPaths, name: string, vmid: number): boolean {
  const db = new NodeDb(paths.nodeDb);
  try {
    return db.undosNamed(name).some((args) => args.vmid === vmid);
  } finally {
    db.close();
  }
}
