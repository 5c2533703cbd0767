/** Cancels the expiry of disks that a restore has replaced. See `replaced` in backup/guest-state.ts. */
import type { ConfigStore, Write } from '../../config-store/store.ts';

/**
 * Returns the write that cancels the expiry of each disk that `config` no longer lists as unused. Otherwise a disk that
 * the user has attached in between, or a new disk with the same name, would be removed once it is unused again.
 */
export function cancelDiskExpiry(store: ConfigStore, statePath: string, config: string): Write[] {
  const state = parseState(store.get(statePath)?.text);
  if (!state?.replaced?.length) return [];
  const unused = [...config.matchAll(/^unused\d+: (.+)$/gm)].map(([, volid]) => volid);
  const replaced = state.replaced.filter(({ volume }) => unused.includes(volume));
  if (replaced.length === state.replaced.length) return [];
  return [{ path: statePath, text: `${JSON.stringify({ ...state, replaced })}\n` }];
}

function parseState(text = '{}'): { readonly replaced?: readonly { readonly volume: string }[] } | undefined {
  try {
    return JSON.parse(text);
  } catch {
    // Nothing expires on the basis of a damaged state.
    return undefined;
  }
}
