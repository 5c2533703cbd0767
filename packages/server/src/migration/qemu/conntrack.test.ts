import { expect, it } from 'vitest';
import { partsOf } from './conntrack.ts';

it('splits tracked connections into batches of whole lines', () => {
  expect(partsOf(['aaaa', 'bbbb', 'cccc'], 10)).toEqual(['aaaa\nbbbb', 'cccc']);
  expect(partsOf(['a line that is longer than a call'], 10)).toHaveLength(1);
  expect(partsOf([], 10)).toEqual([]);
});
