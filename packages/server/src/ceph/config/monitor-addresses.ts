/** Chooses the addresses of monitors and maintains `mon_host`, through which clients find the monitors. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { contains, formatIp, parseIp, parseNetwork } from '@ryokan/api/ip-address.ts';
import { msg } from '@ryokan/api/text.ts';
import type { CephConf } from './ceph-conf.ts';

/** Returns the canonical IP addresses in text such as `10.0.0.1`, `[fd00::1]:6789` or `[v2:10.0.0.1:3300/0,v1:…]`. */
export function addressesIn(text: string): string[] {
  const addresses = text.split(/[\s,;]+/).flatMap((item) => {
    const bare = item.replace(/^\[?(?:v[12]|any):/, '').replace(/\/\d+\]?$/, '');
    const ip = parseIp(
      /\[([\da-f:.]+)\]/i.exec(bare)?.[1] ?? /^\[?([\d.]+)(?::\d+)?\]?$/.exec(bare)?.[1] ?? bare,
    );
    return ip ? [formatIp(ip)] : [];
  });
  return [...new Set(addresses)];
}

const isIpv6 = (text: string): boolean => text.includes(':');

/** An OSD looks for addresses of the same IP version in both networks, and does not start without them. */
export const hasMixedFamilies = (networks: readonly string[]): boolean =>
  new Set(networks.map(isIpv6)).size > 1;

export const mixedFamilies = msg`[ceph.setupMixedFamilies] Ceph's two networks must both use IPv4 or both use IPv6. Choose other networks`;

export function isInNetworks(address: string, networks: readonly string[]): boolean {
  const ip = parseIp(address);
  return networks.some((text) => {
    const network = parseNetwork(text);
    return ip !== undefined && network !== undefined && contains(network, ip);
  });
}

export const monitorHostAddresses = (conf: CephConf): string[] =>
  addressesIn(conf.get('global', 'mon_host') ?? '');

/** Splits `mon_host` into one item per monitor. A bracketed vector is one item. */
const monitorHostItems = (conf: CephConf): string[] =>
  conf.get('global', 'mon_host')?.match(/\[(?:v[12]|any):(?:[^[\]]|\[[^\]]*\])*\]|[^\s,;]+/g) ?? [];

export function addMonitorHosts(conf: CephConf, addresses: readonly string[]): void {
  const known = monitorHostAddresses(conf);
  const added = addresses.filter((address) => !known.includes(address));
  if (added.length > 0) conf.set('global', 'mon_host', [...monitorHostItems(conf), ...added].join(' '));
}

export function removeMonitorHosts(conf: CephConf, addresses: readonly string[]): void {
  const items = monitorHostItems(conf);
  const kept = items.filter((item) => !addressesIn(item).some((address) => addresses.includes(address)));
  if (kept.length < items.length) conf.set('global', 'mon_host', kept.join(' '));
}

/** Returns the addresses with the default ports of both protocol versions, in the notation of monmaptool. */
export function addressVector(addresses: readonly string[]): string {
  const hosts = addresses.map((address) => (isIpv6(address) ? `[${address}]` : address));
  return `[${hosts.flatMap((host) => [`v2:${host}:3300`, `v1:${host}:6789`]).join(',')}]`;
}

/** An OSD does not start unless it has an address of each enabled family, and Ceph enables only IPv4 by default. */
export const bindOptions = (addressesOrNetworks: readonly string[]): [key: string, value: string][] => [
  ['ms_bind_ipv4', String(addressesOrNetworks.some((text) => !isIpv6(text)))],
  ['ms_bind_ipv6', String(addressesOrNetworks.some(isIpv6))],
];

export interface AddressChoice {
  /** Empty if ceph.conf has no public network. */
  readonly networks: readonly string[];
  /** The addresses of this node's interfaces. */
  readonly local: readonly string[];
  /** From the user, or the node's main address if there is no public network. */
  readonly requested: readonly string[];
}

/** Returns the addresses for a new monitor, at most one per family. */
export function chooseMonitorAddresses({ networks, local, requested }: AddressChoice): string[] {
  const own = addressesIn(local.join(' '));
  const isPublic = (address: string) => networks.length === 0 || isInNetworks(address, networks);
  const chosen = requested.length > 0 ? addressesIn(requested.join(' ')) : own.filter(isPublic);
  const [list, where] = [chosen.join(', '), networks.join(', ')];
  if (chosen.length === 0)
    throw new RyokanError(
      'state',
      msg`[ceph.noPublicAddress] this node has no active address in Ceph's public network ${where}. Configure one and try again`,
    );
  for (const address of chosen) {
    if (!own.includes(address))
      throw new RyokanError(
        'state',
        msg`[ceph.foreignAddress] ${address} is not an active address of this node`,
      );
    if (!isPublic(address))
      throw new RyokanError(
        'state',
        msg`[ceph.addressNotPublic] ${address} is not in Ceph's public network ${where}`,
      );
  }
  if (new Set(chosen.map(isIpv6)).size === chosen.length) return chosen;
  throw new RyokanError(
    'state',
    msg`[ceph.severalAddresses] the monitor could use any of ${list}. Choose one with 'mon-address'`,
  );
}
