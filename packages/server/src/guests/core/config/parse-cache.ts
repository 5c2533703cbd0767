/** Shares parsed configs between the steps of a report on all guests, and between reports that follow each other. */
import { boundedCache } from '../../../util/bounded-cache.ts';
import { type ConfigProblem, type GuestConfigFile, salvageConfigFile } from './config-file.ts';

interface SalvagedConfig {
  readonly file: GuestConfigFile;
  readonly problems: readonly ConfigProblem[];
}

const maxEntries = 5000;

/** By text, so an entry is never stale. The reference is weak, so that an idle process frees the whole cache. */
let reference: WeakRef<ReturnType<typeof boundedCache<string, SalvagedConfig>>> | undefined;

/** Like `salvageConfigFile`, but other callers get the same object, so it must not be modified. */
export function salvageCached(text: string): SalvagedConfig {
  let cache = reference?.deref();
  if (!cache) {
    cache = boundedCache(maxEntries);
    reference = new WeakRef(cache);
  }
  const known = cache.get(text);
  if (known) return known;
  const parsed = salvageConfigFile(text);
  cache.set(text, parsed);
  return parsed;
}
