/** @module-tag safety */
import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { DigestSet } from './digest-set.ts';
import { chunkSize, DynamicIndex, FixedIndex } from './index-file.ts';

test('finds every added digest after growing, and no others', () => {
  const random = () => Array.from({ length: 5000 }, () => randomBytes(32));
  const added = [Buffer.alloc(32), Buffer.alloc(32, 0xff), ...random()];
  const set = new DigestSet();
  for (const digest of [...added, ...added]) set.add(digest);
  const has = (digest: Buffer) => set.has(digest.toString('hex'));
  expect([added.every(has), random().some(has)]).toEqual([true, false]);
});

test('adds every chunk of a fixed and of a dynamic index, and refuses a damaged index', () => {
  const digests = Array.from({ length: 9 }, () => randomBytes(32));
  const dynamic = new DynamicIndex();
  for (const digest of digests) dynamic.add(digest, 100);
  for (const file of [
    new FixedIndex(8 * chunkSize + 1, Buffer.concat(digests)).encode(0),
    dynamic.encode(0),
  ]) {
    const set = new DigestSet();
    set.addIndex('index', file);
    expect(digests.filter((digest) => !set.has(digest))).toEqual([]);
    expect(() => set.addIndex('index', file.subarray(0, -1))).toThrow(/index/);
  }
});
