import { expect, it } from 'vitest';
import { batchLines } from './conntrack.ts';

it('splits tracked connections into batches of whole lines', () => {
  expect(batchLines(['aaaa', 'bbbb', 'cccc'], 10)).toEqual(['aaaa\nbbbb', 'cccc']);
  expect(batchLines(['a line that is longer than a call'], 10)).toHaveLength(1);
  expect(batchLines([], 10)).toEqual([]);
});
