/**
 * Notifies long-lived connections (consoles, event streams) when a login may have become invalid. That
 * happens when users, tokens or sessions change, or when an account expires. Expiry changes no document, so
 * it needs a timer.
 */
import type { ConfigStore } from '../../config-store/store.ts';
import { guarded } from '../../host/unexpected-errors.ts';
import { readUserConfig, sessionsCfg, tokenCfg, userCfg } from '../access-documents.ts';

/**
 * Maximum timer delay, so that a change of the system clock is noticed within this time. All times in this
 * file are in ms.
 */
const maxDelayMs = 60_000;

/** Returns a function that stops the watch. */
export function watchLogins(store: ConfigStore, check: () => void): () => void {
  let timer: NodeJS.Timeout | undefined;
  let checked = Date.now();
  const runCheck = () => {
    clearTimeout(timer);
    checked = Date.now();
    check();
    arm();
  };
  const arm = () => {
    const next = Math.min(...expiries(store).filter((time) => time > checked));
    if (next === Number.POSITIVE_INFINITY) return;
    const wait = Math.min(Math.max(next - Date.now(), 0), maxDelayMs);
    timer = setTimeout(guarded('the watch on logins', runCheck, arm), wait);
    timer.unref();
  };
  // Defer the check. Readers cache these documents, and their own watches must invalidate the caches first.
  const stops = [userCfg, tokenCfg, sessionsCfg].map((path) =>
    store.watch(path, () => setImmediate(runCheck)),
  );
  arm();
  return () => {
    clearTimeout(timer);
    for (const stop of stops) stop();
  };
}

/** Returns the expiry times of all users and tokens. */
const expiries = (store: ConfigStore): number[] =>
  [...readUserConfig(store).users.values()]
    .flatMap(({ expire, tokens }) => [expire, ...[...tokens.values()].map((token) => token.expire)])
    .filter((time) => time > 0)
    .map((time) => time * 1000);
