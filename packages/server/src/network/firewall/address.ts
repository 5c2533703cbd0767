/** Resolves IP sets with exclusions, and derives link-local addresses. */
import type { IpRange } from '@ryokan/api/ip-address.ts';
import type { IpFamily } from '@ryokan/api/ip-syntax.ts';

/** An IP set entry. If `nomatch` is true, the range is excluded from the set. */
export interface SetEntry {
  readonly range: IpRange;
  readonly nomatch: boolean;
}

/**
 * Resolves an IP set with exclusions to sorted, non-overlapping ranges of one family. As in the kernel's
 * hash:net sets, the most specific entry that covers an address decides. `nomatch` wins a tie.
 */
export function effectiveRanges(entries: readonly SetEntry[], family: IpFamily): IpRange[] {
  const size = ({ range }: SetEntry) => range.last - range.first;
  const ordered = entries
    .filter(({ range }) => range.family === family)
    .sort((a, b) =>
      size(a) === size(b) ? Number(a.nomatch) - Number(b.nomatch) : size(a) > size(b) ? -1 : 1,
    );
  let ranges: IpRange[] = [];
  for (const { range, nomatch } of ordered) {
    ranges = ranges.flatMap((existing) => subtractRange(existing, range));
    if (!nomatch) ranges.push(range);
  }
  return mergeRanges(ranges);
}

function subtractRange(source: IpRange, removed: IpRange): IpRange[] {
  if (removed.last < source.first || removed.first > source.last) return [source];
  const rest: IpRange[] = [];
  if (source.first < removed.first) rest.push({ ...source, last: removed.first - 1n });
  if (source.last > removed.last) rest.push({ ...source, first: removed.last + 1n });
  return rest;
}

function mergeRanges(ranges: readonly IpRange[]): IpRange[] {
  const result: IpRange[] = [];
  for (const range of [...ranges].sort((a, b) => (a.first < b.first ? -1 : 1))) {
    const before = result.at(-1);
    if (before && range.first <= before.last + 1n) {
      if (range.last > before.last) result[result.length - 1] = { ...before, last: range.last };
    } else result.push(range);
  }
  return result;
}

/** Returns the IPv6 link-local address derived from a MAC address (RFC 4291, appendix A). */
export function linkLocalAddress(mac: string): string {
  const octets = mac.split(':').map((octet) => Number.parseInt(octet, 16));
  const [a = 0, b = 0, c = 0, d = 0, e = 0, f = 0] = octets;
  const id = [(a ^ 2) * 256 + b, c * 256 + 0xff, 0xfe00 + d, e * 256 + f];
  return `fe80::${id.map((group) => group.toString(16)).join(':')}`;
}
