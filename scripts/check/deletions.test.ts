import { expect, test } from 'vitest';
import { deletionProblems } from './deletions.ts';

const files = [{ path: 'packages/server/src/guests/tidy.ts', text: 'await driver.remove(name);' }];

test('reports a file that deletes through a driver until it has a row with a valid ground', () => {
  expect(deletionProblems(files, '')).toEqual([expect.stringContaining('guests/tidy.ts deletes data')]);
  expect(deletionProblems(files, '| `guests/tidy.ts` | disks | `unused` |')).toHaveLength(1);
  expect(deletionProblems(files, '| `guests/tidy.ts` | disks | `requested` |')).toEqual([]);
});
