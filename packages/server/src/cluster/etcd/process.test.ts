import { expect, test } from 'vitest';
import { damagesData } from './process.ts';

test.each([
  ['3.3.25', true],
  ['3.4.16', true],
  ['3.4.20', true],
  // The versions in Debian 12 and 13.
  ['3.4.23', false],
  ['3.5.16', false],
  ['3.5.2', true],
  ['3.5.5', true],
  ['3.5.6', false],
  ['3.6.0', false],
])('etcd %s can lose data: %s', (version, expected) => {
  expect(damagesData(version)).toBe(expected);
});
