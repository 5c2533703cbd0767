import { overlaps, parseNetwork } from '@ryokan/api/ip-address.ts';
import { seededRandom } from '@ryokan/api/testing/random.fixture.ts';
import { expect, test } from 'vitest';
import { findOverlaps } from './overlaps.ts';

test('finds the same networks as a comparison of all pairs', () => {
  const random = seededRandom(4711);
  const below = (count: number) => Math.floor(random() * count);
  const scopes = () => Array.from({ length: below(3) }, () => `scope${below(4)}`);
  for (let round = 0; round < 200; round++) {
    const items = Array.from({ length: 12 }, (_, id) => {
      const cidr = below(4)
        ? `10.0.${below(16)}.${below(256)}/${20 + below(7)}`
        : `a00:${below(9)}::/${24 + below(40)}`;
      return [parseNetwork(cidr) ?? []]
        .flat()
        .map((network) => ({ id, network, scopes: scopes(), rivals: scopes() }));
    }).flat();
    const found = findOverlaps(items);
    const expected = items.map((own) =>
      items.find(
        (other) =>
          other !== own &&
          overlaps(other.network, own.network) &&
          own.rivals.some((scope) => other.scopes.includes(scope)),
      ),
    );
    expect(items.map((item) => found.get(item)?.id)).toEqual(expected.map((item) => item?.id));
  }
});
