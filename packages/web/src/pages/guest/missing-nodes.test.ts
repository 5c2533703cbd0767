import { expect, test } from 'vitest';
import { missingNodes } from './missing-nodes.ts';

test('lists offline nodes, and each node with a failed query once', () => {
  const results = [true, true, false].map((isError) => ({ isError }));
  expect(missingNodes(['pve4'], ['pve2', 'pve2', 'pve3'], results)).toEqual(['pve2', 'pve4']);
});
