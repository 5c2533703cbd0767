import { setTimeout } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { applyParts } from './apply-increment.ts';

/** Applies one record per offset. Each has two bytes, and the first is the slowest. */
async function apply(offsets: readonly number[], failsAt?: number) {
  const finished: number[] = [];
  const write = async (offset: number) => {
    await setTimeout(offset === offsets[0] ? 30 : 0);
    if (offset === failsAt) throw new Error('write error');
    finished.push(offset);
  };
  async function* records() {
    for (const offset of offsets) yield { disk: 0, offset, length: 2, data: Buffer.alloc(2) };
  }
  const open = <T>(work: (disks: { write: typeof write; writeZeroes: typeof write }[]) => Promise<T>) =>
    work([{ write, writeZeroes: write }]);
  const error = await applyParts({ open, take: async () => {}, fit: async () => [] }, records()).catch(
    String,
  );
  return { finished, error };
}

test('writes separate ranges concurrently', async () => {
  expect((await apply([0, 2])).finished).toEqual([2, 0]);
});

test('writes overlapping ranges in their order', async () => {
  expect((await apply([0, 1])).finished).toEqual([0, 1]);
});

test('reports a failed write, after the others have ended', async () => {
  expect(await apply([0, 2], 2)).toEqual({ finished: [0], error: 'Error: write error' });
});
