/**
 * A shared clock, so that all relative times on the page update together. The timer runs only while there are
 * subscribers.
 */
import { useSyncExternalStore } from 'react';

const everyMs = 10_000;
const listeners = new Set<() => void>();
let now = Math.floor(Date.now() / 1000);
let timer: ReturnType<typeof setInterval> | undefined;

function subscribe(listener: () => void): () => void {
  // The timer was stopped while there were no subscribers, so `now` is stale.
  if (listeners.size === 0) now = Math.floor(Date.now() / 1000);
  listeners.add(listener);
  timer ??= setInterval(() => {
    now = Math.floor(Date.now() / 1000);
    for (const notify of listeners) notify();
  }, everyMs);
  return () => {
    listeners.delete(listener);
    if (listeners.size === 0) {
      clearInterval(timer);
      timer = undefined;
    }
  };
}

/** Returns the current Unix time in seconds, updated every ten seconds. */
export function useNow(): number {
  return useSyncExternalStore(subscribe, () => now);
}
