import { expect, test } from 'vitest';
import { partitionReplacedDisks } from './replaced-guest.ts';

test('expires replaced disks on schedule and ignores those that are no longer listed as unused', () => {
  const replaced = ['a', 'b', 'c'].map((name, place) => ({
    volume: `local:100/${name}`,
    until: 1000 * (place + 1),
  }));
  const [first, second, third] = replaced;
  const unused = [undefined, 'local:100/a', 'local:100/b', 'local:100/c', 'local:100/other'];
  expect(partitionReplacedDisks(replaced, unused, 2000)).toEqual({ waiting: [third], due: [first, second] });
  // The other disks were attached again or removed manually.
  expect(partitionReplacedDisks(replaced, ['local:100/b'], 1500)).toEqual({ waiting: [second], due: [] });
});
