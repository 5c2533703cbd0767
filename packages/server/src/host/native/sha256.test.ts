import { createHash, randomBytes } from 'node:crypto';
import { seededRandom } from '@ryokan/api/testing/random.fixture.ts';
import { expect, it } from 'vitest';
import { sha256OnThread } from './sha256.ts';
import { instructionSets, laneCount, lanes, sha256InLanes } from './sha256-lanes.ts';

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

it('returns the right digest to each caller when chunks with different suffixes are batched', async () => {
  const memory = randomBytes(4 * 1024 ** 2 + 40);
  const key = randomBytes(32);
  const chunks = Array.from({ length: 25 }, (_, number) => ({
    data: memory.subarray(number, number + 4 * 1024 ** 2),
    suffix: number < 13 || number === 20 ? undefined : key,
  }));
  const digests = await Promise.all(chunks.map(({ data, suffix }) => sha256OnThread(data, suffix)));
  expect(digests.map((digest) => digest.toString('hex'))).toEqual(
    chunks.map(({ data, suffix }) => expected(data, suffix ?? Buffer.alloc(0))),
  );
});

it.for(['avx2', 'avx512', 'sha'] as const)(
  'hashes in lanes with %s as libcrypto does',
  async (name, { skip }) => {
    const { instructionSet, hasShaExtensions } = await lanes();
    if (name === 'sha' ? !hasShaExtensions : instructionSet < instructionSets[name])
      skip(`this CPU has no ${name}`);
    const random = seededRandom(1);
    const below = (limit: number) => Math.floor(random() * limit);
    const bytes = (length: number) => Buffer.from(Array.from({ length }, () => below(256)));
    for (let round = 0; round < 200; round++) {
      const length = 64 * below(12);
      const buffers = Array.from({ length: 1 + below(laneCount(instructionSets[name])) }, () =>
        bytes(length),
      );
      const suffix = bytes(round % 56);
      const digests = await sha256InLanes(buffers, suffix, instructionSets[name]);
      expect(digests.map((digest) => digest.toString('hex'))).toEqual(
        buffers.map((data) => expected(data, suffix)),
      );
    }
  },
);
