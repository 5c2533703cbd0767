import { seededRandom } from '@ryokan/api/testing/random.fixture.ts';
import { expect, test } from 'vitest';
import { isAllZeros, splitAtZeros } from './compare.ts';
import { writeDifferences } from './writer.ts';

const cluster = 64 * 1024;

test('finds a single byte that is not zero, at the edges of the compared parts', () => {
  for (const position of [0, 1, cluster - 1, cluster, 2 * cluster + 6]) {
    const data = Buffer.alloc(2 * cluster + 7).fill(1, position, position + 1);
    const results = [isAllZeros(data), isAllZeros(data, 0, position), isAllZeros(data, position + 1)];
    expect(results).toEqual([false, true, true]);
  }
});

test('splits data at the cluster boundaries of the disk', () => {
  const data = Buffer.alloc(4 * cluster).fill(1, 2 * cluster, 2 * cluster + 1);
  expect(splitAtZeros(512, data).map((block) => [block.offset, block.length, block.data?.length])).toEqual([
    [512, 2 * cluster - 512, undefined],
    [2 * cluster, cluster, cluster],
    [3 * cluster, cluster + 512, undefined],
  ]);
});

test('writes exactly the clusters that differ, and none of their zeros as data', async () => {
  const random = seededRandom(104_729);
  const below = (limit: number) => Math.floor(random() * limit);
  const scattered = (length: number) => {
    const data = Buffer.alloc(length);
    for (let left = below(5); left > 0; left--) data[below(length)] = 1;
    return data;
  };
  for (let round = 0; round < 200; round++) {
    const size = 1 + below(6 * cluster);
    const [disk, wanted] = [scattered(size), scattered(size)];
    let differing = 0;
    for (let at = 0; at < size; at += cluster)
      if (!disk.subarray(at, at + cluster).equals(wanted.subarray(at, at + cluster)))
        differing += Math.min(cluster, size - at);
    const target = {
      async write(offset: number, data: Buffer) {
        for (let at = 0; at < data.length; at += cluster)
          expect(data.subarray(at, at + cluster).includes(1)).toBe(true);
        data.copy(disk, offset);
      },
      writeZeroes: async (offset: number, length: number) => void disk.fill(0, offset, offset + length),
    };
    expect(await writeDifferences(target, 0, Buffer.from(disk), wanted)).toBe(differing);
    expect(disk.equals(wanted)).toBe(true);
  }
});
