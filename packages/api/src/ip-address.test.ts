import { BlockList, isIPv4, isIPv6 } from 'node:net';
import { describe, expect, test } from 'vitest';
import {
  contains,
  formatIp,
  formatRange,
  type IpAddress,
  isLoopback,
  netmaskOf,
  networkOf,
  overlaps,
  parseIp,
  parseNetwork,
  parsePeerIp,
  parseRange,
  prefixOf,
  scopeOf,
} from './ip-address.ts';
import { addressBits, type IpFamily, isIpv4, isIpv4Netmask, isIpv6 } from './ip-syntax.ts';
import { seededRandom } from './testing/random.fixture.ts';

function valid<T>(value: T | undefined): T {
  if (value === undefined) throw new Error('the input was rejected');
  return value;
}

const format = (text: string): string | undefined => {
  const range = parseRange(text);
  return range && formatRange(range);
};

test.each([
  ['192.0.2.1', '192.0.2.1'],
  ['192.0.2.77/24', '192.0.2.0/24'],
  ['0.0.0.0/0', '0.0.0.0/0'],
  ['192.0.2.1-192.0.2.9', '192.0.2.1-192.0.2.9'],
  ['192.0.2.0-192.0.2.255', '192.0.2.0/24'],
  ['2001:0db8:0:0:1:0:0:1', '2001:db8::1:0:0:1'],
  ['2001:db8:0:1:1:1:1:1', '2001:db8:0:1:1:1:1:1'],
  ['::', '::'],
  ['::1', '::1'],
  ['fe80::/10', 'fe80::/10'],
  ['1::', '1::'],
  ['::ffff:192.0.2.1', '::ffff:c000:201'],
  ['::192.0.2.1', '::c000:201'],
  ['::/0', '::/0'],
  ['ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff', 'ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff'],
])('normalizes %s to %s', (text, expected) => {
  expect(format(text)).toBe(expected);
});

test.each([
  '',
  '192.0.2',
  '192.0.2.1/33',
  '::/129',
  '192.0.2.2-192.0.2.1',
  '192.0.2.1-::1',
  'a-b',
  '1/2/3',
  ':::',
])('rejects %j as a range', (text) => {
  expect(parseRange(text)).toBeUndefined();
});

test.each([
  ...['', '1', '1.2.3', '1.2.3.4.5', '256.0.0.1', '1.2.3.x', ' 1.2.3.4', '1.2.3.4\n', '1.2.3.4/32'],
  ...['010.0.0.1', '0x7f.0.0.1', '127.1', '2130706433', 'fe80::1%eth0', '::ffff:01.2.3.4', '1.2.3.4::'],
  ...[':', ':::', '1::2::3', '1:2:3:4:5:6:7', '1:2:3:4:5:6:7:8:9', '12345::', '::1.2.3', 'g::'],
])('rejects %j as an address', (text) => {
  expect(parseIp(text)).toBeUndefined();
});

test('parses a network and keeps the host bits of its address', () => {
  const expected = { family: 4, first: 0xc0000280n, last: 0xc00002ffn, address: 0xc0000282n, prefix: 25 };
  expect(parseNetwork('192.0.2.130/25')).toEqual(expected);
  expect(parseNetwork('192.0.2.1')?.prefix).toBe(32);
  expect(parseNetwork('::1')?.prefix).toBe(128);
});

test.each(['default', '10.0.0.0/', '10.0.0.0/33', '10.0.0.0/-1', '10.0.0.0/8/9', '10.0.0.0/x'])(
  'rejects %j as a network',
  (text) => expect(parseNetwork(text)).toBeUndefined(),
);

test.each([
  ['10.77.0.0/24', '10.77.0.0/23', true],
  ['10.77.0.0/24', '10.77.0.255', true],
  ['10.77.0.0/24', '10.77.1.0/24', false],
  ['255.255.255.0/24', '255.255.255.255', true],
  ['10.77.0.0/24', '::/0', false],
])('reports the overlap of %s and %s as %s', (first, second, expected) => {
  const [a, b] = [valid(parseNetwork(first)), valid(parseNetwork(second))];
  expect([overlaps(a, b), overlaps(b, a)]).toEqual([expected, expected]);
});

test.each([
  ['127.8.0.1', true],
  ['::1', true],
  ['::ffff:127.0.0.1', true],
  ['::127.0.0.1', false],
  ['0.0.0.1', false],
  ['::ffff:192.0.2.1', false],
])('reports the peer %s as loopback: %s', (text, expected) => {
  expect(isLoopback(valid(parsePeerIp(text)))).toBe(expected);
});

test('converts between prefix lengths and netmasks', () => {
  expect([netmaskOf(4, 20), netmaskOf(6, 64)]).toEqual(['255.255.240.0', 'ffff:ffff:ffff:ffff::']);
  for (let prefix = 0; prefix <= 32; prefix++) {
    const netmask = netmaskOf(4, prefix);
    expect([isIpv4Netmask(netmask), prefixOf(netmask), prefixOf(String(prefix))]).toEqual([
      true,
      prefix,
      prefix,
    ]);
  }
  expect(isIpv4Netmask('255.0.255.0')).toBe(false);
});

describe('compared with node:net on seeded random input', () => {
  function generator(seed: number) {
    const random = seededRandom(seed);
    const below = (limit: number) => Math.floor(random() * limit);
    /** Many groups are zero, so that runs of zeros occur at every position. */
    const address = (family: IpFamily): IpAddress => {
      let value = 0n;
      for (let bits = 0; bits < addressBits[family]; bits += 16)
        value = (value << 16n) | BigInt(below(2) * below(65_536));
      return { family, value };
    };
    /** Returns a valid address in any notation, with up to two random edits. */
    const text = (): string => {
      const [ipv4, ipv6] = [formatIp(address(4)), formatIp(address(6))];
      let result =
        [ipv4, ipv6, ipv6.toUpperCase(), ipv6.replace(/\w*:?\w*$/, ipv4), `::${ipv4}`][below(5)] ?? '';
      const insertions = ['', '', ':', '::', '.', '0', '00', '9', 'f', 'g', '0x', ' ', '-', '/', ':1', ipv4];
      for (let edits = below(3); edits > 0; edits--) {
        const index = below(result.length + 1);
        result =
          result.slice(0, index) + insertions[below(insertions.length)] + result.slice(index + below(3));
      }
      return result;
    };
    return { below, address, text };
  }

  test('accepts the same strings and reads the same addresses', () => {
    const { text } = generator(4291);
    const inputs = Array.from({ length: 20_000 }, text);
    const disagreements = inputs.filter((input) => {
      if (isIpv4(input) !== isIPv4(input) || isIpv6(input) !== isIPv6(input)) return true;
      const address = parseIp(input);
      if (!address) return isIPv4(input) || isIPv6(input);
      const list = new BlockList();
      list.addAddress(input, `ipv${address.family}`);
      return !list.check(formatIp(address), `ipv${address.family}`);
    });
    expect(disagreements).toEqual([]);
    expect(inputs.filter(isIpv6).length).toBeGreaterThan(4000);
    expect(inputs.filter((input) => !parseIp(input)).length).toBeGreaterThan(4000);
  });

  test('formats IPv6 addresses like the URL parser and parses them back', () => {
    const { address } = generator(5952);
    for (let round = 0; round < 2000; round++) {
      const original = address(6);
      const full = original.value
        .toString(16)
        .padStart(32, '0')
        .replace(/.{4}(?!$)/g, '$&:');
      expect(`[${formatIp(original)}]`).toBe(new URL(`http://[${full}]`).hostname);
      expect(parseIp(formatIp(original))).toEqual(original);
    }
  });

  test.each([4, 6] as const)('agrees on the members of IPv%i networks', (family) => {
    const { below, address } = generator(4632);
    for (let round = 0; round < 2000; round++) {
      const [base, prefix] = [address(family), below(addressBits[family] + 1)];
      const network = valid(parseNetwork(`${formatIp(base)}/${prefix}`));
      expect(parseNetwork(formatRange(network))).toEqual(networkOf({ family, value: network.first }, prefix));
      const list = new BlockList();
      list.addSubnet(formatIp(base), prefix, `ipv${family}`);
      for (const edge of [network.first - 1n, network.first, network.last, network.last + 1n]) {
        const probe = { family, value: BigInt.asUintN(addressBits[family], edge) };
        expect(contains(network, probe)).toBe(list.check(formatIp(probe), `ipv${family}`));
      }
    }
  });
});

test.each([
  ['127.0.1.1', 'loopback'],
  ['::1', 'loopback'],
  ['169.254.0.7', 'link-local'],
  ['FE80::1%eth0', 'link-local'],
  ['fe8::1', 'global'],
  ['192.0.2.1', 'global'],
  ['pve1', undefined],
])('the scope of %s is %s', (text, scope) => {
  expect(scopeOf(text)).toBe(scope);
});
