/**
 * Tells when a login may have ended, for whatever goes on after its call was answered (consoles, event streams): users, tokens
 * or sessions were changed, or an account expired, which changes no document.
 */
import type { ConfigStore } from '../../config-store/store.ts';
import { guarded } from '../../host/unexpected-errors.ts';
import { readUserConfig, sessionsCfg, tokenCfg, userCfg } from '../access-documents.ts';

/** A clock that was set is noticed after this at the latest. Milliseconds, as all times here. */
const longestWait = 60_000;

/** Returns what ends the watch. */
export function watchLogins(store: ConfigStore, check: () => void): () => void {
  let timer: NodeJS.Timeout | undefined;
  let checked = Date.now();
  const look = () => {
    clearTimeout(timer);
    checked = Date.now();
    check();
    arm();
  };
  const arm = () => {
    const next = Math.min(...expiries(store).filter((time) => time > checked));
    if (next === Number.POSITIVE_INFINITY) return;
    const wait = Math.min(Math.max(next - Date.now(), 0), longestWait);
    timer = setTimeout(guarded('the watch on logins', look, arm), wait);
    timer.unref();
  };
  // A moment later: who reads these documents keeps them, and hears of the change by a watch as well.
  const stops = [userCfg, tokenCfg, sessionsCfg].map((path) => store.watch(path, () => setImmediate(look)));
  arm();
  return () => {
    clearTimeout(timer);
    for (const stop of stops) stop();
  };
}

/** When users and tokens expire. */
const expiries = (store: ConfigStore): number[] =>
  [...readUserConfig(store).users.values()]
    .flatMap(({ expire, tokens }) => [expire, ...[...tokens.values()].map((token) => token.expire)])
    .filter((time) => time > 0)
    .map((time) => time * 1000);
