/**
 * Defines which strings are IP addresses and networks. The grammar is stricter than that of ipaddr.js, which
 * also accepts octal, hexadecimal and short IPv4 forms (`010.0.0.1`, `0x7f.1`) and IPv6 zones. Programs
 * disagree about the meaning of those forms.
 *
 * This file has no dependencies, because the Web UI validates parameters on its first page. To compute with
 * addresses, use ip-address.ts.
 */

export type IpFamily = 4 | 6;

export const addressBits: Readonly<Record<IpFamily, number>> = { 4: 32, 6: 128 };

const octet = '(?:25[0-5]|2[0-4]\\d|1\\d\\d|[1-9]?\\d)';
const ipv4 = new RegExp(`^${octet}(?:\\.${octet}){3}$`);

/** Checks for four decimal octets without leading zeros. */
export const isIpv4 = (text: string): boolean => ipv4.test(text);

/**
 * Checks for an IPv6 address in RFC 4291 text form, without a zone. Allows groups of up to four hex digits,
 * at most one `::`, and a trailing IPv4 address.
 */
export function isIpv6(text: string): boolean {
  const tailStart = text.lastIndexOf(':') + 1;
  // A trailing IPv4 address takes the place of two groups.
  const halves = (isIpv4(text.slice(tailStart)) ? `${text.slice(0, tailStart)}0:0` : text).split('::');
  const groups = halves.flatMap((half) => (half === '' ? [] : half.split(':')));
  if (!groups.every((group) => /^[0-9a-fA-F]{1,4}$/.test(group))) return false;
  return halves.length === 1 ? groups.length === 8 : halves.length === 2 && groups.length < 8;
}

export const isIp = (text: string): boolean => isIpv4(text) || isIpv6(text);

/** Checks for `address/prefix`, optionally of one family. The host bits may be set. */
export function isCidr(text: string, family?: IpFamily): boolean {
  const [, address = '', prefix] = /^(.+)\/(\d{1,3})$/.exec(text) ?? [];
  if (family !== 6 && isIpv4(address)) return Number(prefix) <= addressBits[4];
  return family !== 4 && isIpv6(address) && Number(prefix) <= addressBits[6];
}

/** Checks for an IPv4 netmask whose set bits are contiguous, such as `255.255.240.0`. */
export function isIpv4Netmask(text: string): boolean {
  const binary = (part: string) => Number(part).toString(2).padStart(8, '0');
  return isIpv4(text) && /^1*0*$/.test(text.split('.').map(binary).join(''));
}
