/**
 * Parses, formats and compares IP addresses, networks and ranges. The parsers accept only the grammar of
 * ip-syntax.ts and return undefined for anything else.
 */
import ipaddr from 'ipaddr.js';
import { addressBits, type IpFamily, isCidr, isIpv4, isIpv6 } from './ip-syntax.ts';

export interface IpAddress {
  readonly family: IpFamily;
  readonly value: bigint;
}

/** An inclusive range of addresses. */
export interface IpRange {
  readonly family: IpFamily;
  readonly first: bigint;
  readonly last: bigint;
}

export interface IpNetwork extends IpRange {
  /** The address as written, with its host bits. */
  readonly address: bigint;
  readonly prefix: number;
}

export function parseIp(text: string): IpAddress | undefined {
  if (isIpv4(text)) return { family: 4, value: toBigInt(ipaddr.IPv4.parse(text)) };
  if (!isIpv6(text)) return undefined;
  // ipaddr.js reads `::1.2.3.4` as `::ffff:1.2.3.4`, which is a different address.
  return { family: 6, value: toBigInt(ipaddr.IPv6.parse(text.replace(/^::(?=\d+\.)/, '::0:'))) };
}

const toBigInt = (address: ipaddr.IPv4 | ipaddr.IPv6): bigint =>
  address.toByteArray().reduce((value, byte) => (value << 8n) | BigInt(byte), 0n);

/** Formats an address. IPv6 addresses use the canonical form of RFC 5952, with hexadecimal groups only. */
export function formatIp({ family, value }: IpAddress): string {
  const length = addressBits[family] / 8;
  const bytes = Array.from({ length }, (_, index) =>
    Number((value >> BigInt(8 * (length - 1 - index))) & 255n),
  );
  return ipaddr.fromByteArray(bytes).toString();
}

/** Parses `address/prefix`, or a single address as a network that contains only that address. */
export function parseNetwork(text: string): IpNetwork | undefined {
  const [addressText = '', prefixText] = isCidr(text) ? text.split('/') : [text];
  const address = parseIp(addressText);
  return address && networkOf(address, Number(prefixText ?? addressBits[address.family]));
}

/** Returns the network with this prefix length that contains the address. */
export function networkOf({ family, value }: IpAddress, prefix: number): IpNetwork {
  const hostMask = (1n << BigInt(addressBits[family] - prefix)) - 1n;
  return { family, first: value & ~hostMask, last: value | hostMask, address: value, prefix };
}

/** Parses `10.0.0.1`, `10.0.0.0/8`, `10.0.0.1-10.0.0.9` or their IPv6 equivalents. */
export function parseRange(text: string): IpRange | undefined {
  const ends = text.split('-');
  if (ends.length === 1) {
    const network = parseNetwork(text);
    return network && { family: network.family, first: network.first, last: network.last };
  }
  const [first, last] = ends.length === 2 ? ends.map(parseIp) : [];
  if (!first || !last || first.family !== last.family || first.value > last.value) return undefined;
  return { family: first.family, first: first.value, last: last.value };
}

/** Formats a range in its shortest form: an address, a CIDR network or `first-last`. */
export function formatRange({ family, first, last }: IpRange): string {
  const start = formatIp({ family, value: first });
  if (first === last) return start;
  const size = last - first + 1n;
  const isNetwork = (size & (size - 1n)) === 0n && first % size === 0n;
  if (!isNetwork) return `${start}-${formatIp({ family, value: last })}`;
  return `${start}/${addressBits[family] - (size.toString(2).length - 1)}`;
}

export const contains = (range: IpRange, { family, value }: IpAddress): boolean =>
  range.family === family && range.first <= value && value <= range.last;

export const overlaps = (a: IpRange, b: IpRange): boolean =>
  a.family === b.family && a.first <= b.last && b.first <= a.last;

/**
 * Returns a predicate that tests whether an address is in one of the networks. Throws if a network is
 * invalid, so pass only constants.
 */
export function networkMatcher(...cidrs: readonly string[]): (address: IpAddress) => boolean {
  const networks = cidrs.map((cidr) => {
    const network = parseNetwork(cidr);
    if (!network) throw new Error(`'${cidr}' is not a network`);
    return network;
  });
  return (address) => networks.some((network) => contains(network, address));
}

export const isLoopback = networkMatcher('127.0.0.0/8', '::1');
export const isIpv6LinkLocal = networkMatcher('fe80::/10');
const isIpv4Mapped = networkMatcher('::ffff:0:0/96');

/** Returns the IPv4 address in the last 32 bits of an IPv6 address. */
export const embeddedIpv4 = ({ value }: IpAddress): IpAddress => ({ family: 4, value: value & 0xffff_ffffn });

/**
 * Parses the address of a socket's peer. A dual-stack socket reports an IPv4 peer as `::ffff:a.b.c.d`, which
 * is returned as the IPv4 address.
 */
export function parsePeerIp(text: string): IpAddress | undefined {
  const address = parseIp(text);
  return address && isIpv4Mapped(address) ? embeddedIpv4(address) : address;
}

/** Removes the zone from a scoped IPv6 address such as `fe80::1%eth0`. */
export const withoutZone = (text: string): string => text.replace(/%.*$/s, '');

/** Converts a prefix length to a netmask, such as 24 to `255.255.255.0`. Throws if it is out of range. */
export const netmaskOf = (family: IpFamily, prefix: number): string =>
  (family === 4 ? ipaddr.IPv4 : ipaddr.IPv6).subnetMaskFromPrefixLength(prefix).toString();

/** Returns the prefix length for a netmask given as `255.255.255.0` or `24`. */
export function prefixOf(netmask: string): number {
  const mask = parseIp(netmask);
  return mask?.family === 4 ? mask.value.toString(2).replaceAll('0', '').length : Number(netmask);
}

const isIpv4LinkLocal = networkMatcher('169.254.0.0/16');

/** Returns how far an address reaches. A zone is ignored. Returns undefined if `text` is not an IP address. */
export function scopeOf(text: string): 'loopback' | 'link-local' | 'global' | undefined {
  const address = parseIp(withoutZone(text));
  if (!address) return undefined;
  if (isLoopback(address)) return 'loopback';
  return isIpv6LinkLocal(address) || isIpv4LinkLocal(address) ? 'link-local' : 'global';
}
