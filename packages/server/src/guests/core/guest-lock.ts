/** Per-guest lock that allows only one task at a time to work on a guest. */
import type { GuestServices } from './guest-services.ts';
import type { GuestType } from './guest-store.ts';

export interface GuestLockOptions {
  readonly signal: AbortSignal;
  /** Maximum time to wait for another task to release the lock. See `Locks` for the default. */
  readonly patience?: number;
}

export function guestLock<T>(
  services: Pick<GuestServices, 'locks'>,
  type: GuestType,
  vmid: number,
  { signal, patience }: GuestLockOptions,
  work: () => Promise<T>,
): Promise<T> {
  const options = patience === undefined ? { signal } : { signal, timeout: patience };
  return services.locks.with(`${type}-${vmid}`, work, options);
}

/** Locks two guests. Always locks the lower VMID first to avoid deadlocks. */
export function bothLocks<T>(
  services: Pick<GuestServices, 'locks'>,
  type: GuestType,
  [one, other]: readonly [number, number],
  task: { readonly signal: AbortSignal },
  work: () => Promise<T>,
): Promise<T> {
  const [first, second] = [Math.min(one, other), Math.max(one, other)];
  return guestLock(services, type, first, task, () => guestLock(services, type, second, task, work));
}
