import { formatRange, parseRange } from '@ryokan/api/ip-address.ts';
import { expect, test } from 'vitest';
import { effectiveRanges, linkLocalAddress, type SetEntry } from './address.ts';

const set = (...texts: string[]): SetEntry[] =>
  texts.map((text) => {
    const range = parseRange(text.replace('!', ''));
    if (!range) throw new Error(`bad test: ${text}`);
    return { range, nomatch: text.startsWith('!') };
  });

test.each([
  [['10.0.0.0/8', '10.1.0.0/16'], ['10.0.0.0/8']],
  [['10.0.0.0/24', '10.0.1.0/24'], ['10.0.0.0/23']],
  [['10.0.0.0/30', '!10.0.0.0'], ['10.0.0.1-10.0.0.3']],
  [
    ['!10.0.0.0/24', '10.0.0.0/8', '10.0.0.5'],
    ['10.0.0.5', '10.0.1.0-10.255.255.255'],
  ],
  [['10.0.0.1', '!10.0.0.1'], []],
  [['::1', '10.0.0.1'], ['10.0.0.1']],
])('resolves the IP set %j to the IPv4 ranges %j', (texts, expected) => {
  expect(effectiveRanges(set(...texts), 4).map(formatRange)).toEqual(expected);
});

test('derives the link-local address from a MAC address', () => {
  expect(linkLocalAddress('BC:24:11:00:00:01')).toBe('fe80::be24:11ff:fe00:1');
});
