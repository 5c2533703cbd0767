import { expect, test } from 'vitest';
import { unusedName } from './unused-name.ts';

test.each([
  [['web-2'], 'web'],
  [['web'], 'web-2'],
  [['web', 'web-2', 'web-4'], 'web-3'],
])('unusedName avoids %j by returning %s', (taken, expected) => {
  expect(unusedName('web', (name) => taken.includes(name))).toBe(expected);
});
