import { expect, test } from 'vitest';
import { type Consequence, groupConsequences, isSurprising } from './consequences.ts';

const snapshot: Consequence = { action: 'delete', kind: 'snapshot', id: 'old', name: 'old' };
const disk: Consequence = { action: 'trash', kind: 'volume', id: 'disk', name: 'disk' };

test.each([
  ['deletes a snapshot', [snapshot], false],
  ['trashes a disk', [disk], false],
  ['trashes a disk but deletes a snapshot', [snapshot, disk], true],
])('decides whether to ask about a request that %s', (_title, consequences, asks) => {
  expect(isSurprising(groupConsequences([{ blocked: [], consequences }]))).toBe(asks);
});
