import { expect, it } from 'vitest';
import { shown } from './overrides.ts';

it.each([
  ['env', 'PASSWORD=secret', 'PASSWORD=**********'],
  ['cipassword', 'secret', '**********'],
  ['memory', '512', '512'],
])('quotes the option %s in a note without its secret', (key, text, expected) => {
  expect(shown(key, text)).toBe(expected);
});
