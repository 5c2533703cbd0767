import { expect, test } from 'vitest';
import { workingLinks } from './link-watch.ts';

test.each([
  ['a failed link', 'b', 'b', [false, true]],
  ['a failed link to a member that is too busy to respond', '', 'b', [false, true]],
  ['a busy member', '', 'ab', [true, true]],
  ['a member that is off', '', '', [false, false]],
])('recognizes %s', async (_name, responding, reachable, expected) => {
  const links = await workingLinks(
    ['a', 'b'],
    async (address) => responding.includes(address),
    async (address) => (reachable.includes(address) ? 'open' : 'silent'),
  );
  expect(links).toEqual(expected);
});
