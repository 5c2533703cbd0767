/** @module-tag safety */
import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { DigestSet } from './digest-set.ts';

test('finds every added digest after growing, and no others', () => {
  const random = () => Array.from({ length: 5000 }, () => randomBytes(32));
  const added = [Buffer.alloc(32), Buffer.alloc(32, 0xff), ...random()];
  const set = new DigestSet();
  for (const digest of [...added, ...added]) set.add(digest);
  const has = (digest: Buffer) => set.has(digest.toString('hex'));
  expect([added.every(has), random().some(has)]).toEqual([true, false]);
});
