import { expect, test } from 'vitest';
import { packageFindings } from './health.ts';

test('reports updates that apt keeps back', () => {
  expect([...packageFindings({ updates: [], held: ['openssl'], broken: [] })]).toMatchObject([
    { id: 'packages-held', severity: 'warning', evidence: 'openssl' },
  ]);
  expect([...packageFindings({ updates: [], held: [], broken: [] })]).toEqual([]);
});
