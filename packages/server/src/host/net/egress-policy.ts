/**
 * Restricts the addresses that the node connects to on behalf of a user (SSRF protection). Otherwise a user
 * who may make the node fetch a URL could read services on its loopback interface or a cloud metadata
 * service. Host names are checked when the connection resolves them, so the check applies to the address
 * actually used.
 */
import { lookup } from 'node:dns';
import { isIP, type LookupFunction } from 'node:net';
import { RyokanError } from '@ryokan/api/errors.ts';
import { embeddedIpv4, networkMatcher, parseIp, withoutZone } from '@ryokan/api/ip-address.ts';
import { msg } from '@ryokan/api/text.ts';

/**
 * - `any`: allows all addresses.
 * - `network`: blocks loopback, multicast and link-local addresses (RFC 3927, RFC 4291), which cloud metadata
 *   services use.
 * - `public`: also blocks private networks (RFC 1918, RFC 6598, RFC 4193).
 */
export type EgressPolicy = 'any' | 'network' | 'public';

const localRanges = [
  '0.0.0.0/8',
  '127.0.0.0/8',
  '169.254.0.0/16',
  '224.0.0.0/3',
  '::/127',
  'fe80::/10',
  'ff00::/8',
];
const privateRanges = [
  '10.0.0.0/8',
  '172.16.0.0/12',
  '192.168.0.0/16',
  '100.64.0.0/10',
  'fc00::/7',
  'fec0::/10',
];
const isBlocked = {
  network: networkMatcher(...localRanges),
  public: networkMatcher(...localRanges, ...privateRanges),
};
const isMappedOrNat64 = networkMatcher('::ffff:0:0/96', '64:ff9b::/96');

/**
 * Returns true if the policy allows connections to this IP address. IPv4-mapped and NAT64 addresses are
 * checked as IPv4.
 */
export function isEgressAllowed(address: string, reach: EgressPolicy): boolean {
  if (reach === 'any') return true;
  const ip = parseIp(withoutZone(address));
  return ip !== undefined && !isBlocked[reach](isMappedOrNat64(ip) ? embeddedIpv4(ip) : ip);
}

/**
 * Returns connection options that enforce the policy for `host`, which is a name, an IP address or a
 * bracketed IPv6 address. A name is resolved only once, by the connection itself, which prevents DNS
 * rebinding. Throws 'forbidden' for a blocked IP address. For a blocked name, the connection fails with that
 * error.
 */
export function egressConnectOptions(host: string, reach: EgressPolicy): { readonly lookup: LookupFunction } {
  const plain = host.replace(/^\[(.*)\]$/, '$1');
  if (isIP(plain) !== 0 && !isEgressAllowed(plain, reach)) throw blockedAddressError(plain);
  return { lookup: filteredLookup(reach) };
}

/**
 * Throws 'forbidden' if `host` is blocked. Used before running programs that open their own connections,
 * because their error messages are less clear. An unresolvable name passes, because the program's proxy may
 * be able to resolve it.
 */
export async function assertEgressAllowed(host: string, reach: EgressPolicy): Promise<void> {
  const { lookup: resolve } = egressConnectOptions(host, reach);
  if (isIP(host) !== 0) return;
  const error = await new Promise<Error | null>((done) => resolve(host, { all: true }, done));
  if (error instanceof RyokanError) throw error;
}

/** Returns a DNS lookup function that filters out blocked addresses. */
function filteredLookup(reach: EgressPolicy): LookupFunction {
  return (hostname, options, callback) => {
    lookup(hostname, { ...options, all: true }, (error, addresses) => {
      if (error) return callback(error, '');
      const allowed = addresses.filter((entry) => isEgressAllowed(entry.address, reach));
      const [first] = allowed;
      if (!first) callback(blockedAddressError(hostname), '');
      else if (options.all) callback(null, allowed);
      else callback(null, first.address, first.family);
    });
  };
}

const blockedAddressError = (host: string): RyokanError =>
  new RyokanError(
    'forbidden',
    msg`[approval.addressOutOfReach] you have no permission to make this node connect to '${host}'. It requires Sys.Modify on the node, or another value of the datacenter option url-reach`,
  );
