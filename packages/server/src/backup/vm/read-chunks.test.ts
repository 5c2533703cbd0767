import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { dataBytesByChunk } from './read-chunks.ts';

const size = 2 ** 40;

test('overlaps the queries for the allocation of a large disk, and counts an overlong extent once', async () => {
  let [pending, most] = [0, 0];
  const extents = async (offset: number) => {
    most = Math.max(most, ++pending);
    await setImmediate();
    pending--;
    return [{ length: size - offset, zero: false }];
  };
  expect(new Set(await dataBytesByChunk({ extents }, size))).toEqual(new Set([2 ** 22]));
  expect(most).toBeGreaterThan(100);
});

test('queries only the ranges that have a wanted chunk', async () => {
  const offsets: number[] = [];
  const extents = async (offset: number, length: number) => {
    offsets.push(offset);
    return [{ length, zero: false }];
  };
  const chunks = await dataBytesByChunk({ extents }, size, new Uint32Array(2 ** 18).fill(1, 511, 512));
  expect([offsets, chunks[511]]).toEqual([[2 ** 30], 2 ** 22]);
});
