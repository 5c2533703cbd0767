/** Reads the node's DNS settings from resolv.conf(5). */
import { scopeOf } from '@ryokan/api/ip-address.ts';
import { readTextIfPresent } from '../files.ts';

export interface NameService {
  readonly servers: readonly string[];
  readonly search: readonly string[];
}

/**
 * Parses resolv.conf(5) and returns at most three servers. Loopback servers (systemd-resolved, dnsmasq) are
 * skipped because guests cannot reach them.
 */
export function parseResolvConf(text: string): NameService {
  const servers: string[] = [];
  let search: string[] = [];
  for (const line of text.split('\n')) {
    const [keyword, ...values] = line.trim().split(/\s+/);
    const [first] = values;
    if (keyword === 'nameserver' && first && scopeOf(first) !== 'loopback') servers.push(first);
    // The last entry wins.
    if (keyword === 'search' || keyword === 'domain') search = values;
  }
  return { servers: servers.slice(0, 3), search };
}

/** Returns the node's DNS settings, which are also the default for its guests. */
export const nodeNameService = (): NameService =>
  parseResolvConf(readTextIfPresent('/etc/resolv.conf') ?? '');
