/** Keeps a disk that a live restore has replaced out of the trash once the user has touched it. See `replaced` in backup/core/guest-state.ts. */

import { catalog } from '../../config-store/catalog/catalog.ts';
import type { ConfigStore, Write } from '../../config-store/store.ts';

/**
 * Returns the write that cancels the expiry of each disk that `config` no longer lists as unused. Otherwise a disk that
 * the user has attached in between, or a new disk with the same name, would be removed once it is unused again.
 *
 * A migration passes the source's config as `origin`. A disk must then have the same key in both configs, because a
 * copied disk can get the former name of another one.
 */
export function cancelDiskExpiry(
  store: ConfigStore,
  statePath: string,
  config: string,
  origin = config,
): Write[] {
  // Nothing expires on the basis of a damaged state.
  const state = catalog.backupState.inspect(store.get(statePath)?.text ?? '{}').value;
  if (!state?.replaced?.length) return [];
  const originLines = origin.split('\n');
  const unused = [...config.matchAll(/^unused\d+: (.+)$/gm)]
    .filter(([line]) => originLines.includes(line))
    .map(([, volid]) => volid);
  const replaced = state.replaced.filter(({ volume }) => unused.includes(volume));
  if (replaced.length === state.replaced.length) return [];
  return [{ path: statePath, text: catalog.backupState.format({ ...state, replaced }) }];
}
