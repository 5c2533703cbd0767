import { createHash, randomBytes } from 'node:crypto';
import { expect, it } from 'vitest';
import { sha256OnThread } from './sha256.ts';

const expected = (...parts: readonly Buffer[]) =>
  createHash('sha256').update(Buffer.concat(parts)).digest('hex');

it('computes correct digests for many concurrent inputs', async () => {
  const sizes = [0, 1, 63, 64, 65, 4 * 1024 ** 2, ...Array.from({ length: 40 }, (_, i) => i * 1000)];
  const pieces = sizes.map((size) => randomBytes(size));
  const digests = await Promise.all(pieces.map((piece) => sha256OnThread(piece)));
  expect(digests.map((digest) => digest.toString('hex'))).toEqual(pieces.map((piece) => expected(piece)));
});

it('hashes a subarray followed by a suffix', async () => {
  const [data, key] = [randomBytes(1000), randomBytes(32)];
  expect((await sha256OnThread(data.subarray(3, 900), key)).toString('hex')).toBe(
    expected(data.subarray(3, 900), key),
  );
});
