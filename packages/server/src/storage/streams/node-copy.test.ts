import { expect, test } from 'vitest';
import { reportRemoteResult } from './node-copy.ts';

test.each([
  ['OK', 0],
  ['WARNINGS: 2', 1],
])('a remote copy that ends with "%s" succeeds with %i warnings', (status, count) => {
  const warnings: unknown[] = [];
  reportRemoteResult('pve2', 'UPID:pve2', status, { warn: (line) => void warnings.push(line) });
  expect(warnings).toHaveLength(count);
});

test('a remote copy that ends with an error fails', () => {
  expect(() => reportRemoteResult('pve2', 'UPID:pve2', 'disk full', { warn() {} })).toThrow('disk full');
});
