/** Tests the reader and the range lists against a disk in memory, with seeded layouts, delays and faults. */
import { setImmediate } from 'node:timers/promises';
import { seededRandom } from '@ryokan/api/testing/random.fixture.ts';
import { expect, test } from 'vitest';
import { releaseBlockBuffer, shareBlockBuffer } from './buffers.ts';
import { type Block, chunksIn, type Piece, piecesIn } from './ranges.ts';
import { type BlockVisitor, type ReadDisk, readBlocks } from './reader.ts';

const seeds = Array.from({ length: 300 }, (_, index) => 7919 * (index + 1));

/** `onStep` is called in each query, read and visit, and may throw. */
function scenario(seed: number, onStep: () => void = () => {}) {
  const random = seededRandom(seed);
  const below = (limit: number) => Math.floor(random() * limit);
  const content = Buffer.alloc(below(8) === 0 ? 256 * below(4) : below(6000));
  const isHole = new Uint8Array(content.length);
  for (let offset = 0, end = 0; offset < content.length; offset = end) {
    end = Math.min(content.length, offset + 1 + below(900));
    const kind = below(5);
    if (kind < 2) isHole.fill(1, offset, end);
    // The remaining kind is allocated, but has only zeros.
    else if (kind < 4) for (let at = offset; at < end; at++) content[at] = 1 + below(255);
  }
  const active = { reads: 0, visits: 0 };
  const most = { reads: 0, pieces: 0 };
  const pause = async () => {
    for (let turns = below(4); turns > 0; turns--) await (below(2) ? setImmediate() : undefined);
    onStep();
  };
  const counted = async (kind: keyof typeof active, work: () => Promise<void>) => {
    active[kind]++;
    most.reads = Math.max(most.reads, active.reads);
    most.pieces = Math.max(most.pieces, active.reads + active.visits);
    await work().finally(() => active[kind]--);
  };
  const disk: ReadDisk = {
    size: content.length,
    // Like a server, this covers less than the query, or more.
    async extents(offset) {
      await pause();
      const extents = [];
      for (let left = 1 + below(3), at = offset; left > 0 && at < content.length; left--) {
        const change = isHole.indexOf(isHole[at] ? 0 : 1, at);
        const length = Math.min((change < 0 ? content.length : change) - at, 1 + below(2000));
        extents.push({ length, zero: isHole[at] === 1 });
        at += length;
      }
      return extents;
    },
    read: (offset, target) =>
      counted('reads', async () => {
        target.fill(0xee);
        await pause();
        content.copy(target, 0, offset, offset + target.length);
      }),
  };
  const [unit, isAligned, depth] = [64 << below(4), below(2) === 0, 1 + below(6)];
  const maxReads = 1 + below(depth);
  const blocks: Block[] = [];
  const visit: BlockVisitor = (block, waitForTurn) =>
    counted('visits', async () => {
      await pause();
      await waitForTurn();
      await pause();
      blocks.push({ ...block, data: block.data && shareBlockBuffer(block.data) });
    });
  const run = (signal = new AbortController().signal) => {
    const whole = { offset: 0, length: disk.size };
    const pieces = isAligned ? chunksIn(disk, disk.size, unit) : piecesIn(disk, whole, unit);
    return readBlocks(disk, pieces, { depth, maxReads, signal }, visit);
  };
  /** Checks that the blocks are a gapless start of the content, and returns its length. */
  const checkPrefix = () => {
    let position = 0;
    for (const { offset, length, data } of blocks) {
      const end = offset + length;
      expect(offset, `seed ${seed}`).toBe(position);
      expect((data ?? Buffer.alloc(length)).equals(content.subarray(offset, end)), `seed ${seed}`).toBe(true);
      expect(isHole.subarray(offset, end).includes(0), `seed ${seed}`).toBe(data !== undefined);
      if (data) expect(length, `seed ${seed}`).toBeLessThanOrEqual(unit);
      if (isAligned) expect(length < unit ? end - disk.size : length % unit, `seed ${seed}`).toBe(0);
      releaseBlockBuffer(data);
      position = end;
    }
    expect(active, `seed ${seed}`).toEqual({ reads: 0, visits: 0 });
    expect(most.reads <= maxReads && most.pieces <= depth, `seed ${seed}`).toBe(true);
    return position;
  };
  return { size: disk.size, blocks, run, checkPrefix };
}

test('visits every byte once and in order, reads no hole, and keeps shared data intact', async () => {
  for (const seed of seeds) {
    const { size, run, checkPrefix } = scenario(seed);
    await run();
    expect(checkPrefix(), `seed ${seed}`).toBe(size);
  }
}, 60_000);

test('rejects with the error of a query, read or visit, and visits nothing in order after it', async () => {
  let failures = 0;
  for (const seed of seeds) {
    const fault = new Error('I/O error');
    let stepsLeft = seed % 40;
    const { size, run, checkPrefix } = scenario(seed, () => {
      if (stepsLeft-- === 0) throw fault;
    });
    const outcome = await run().catch((error: unknown) => error);
    const hasFailed = stepsLeft < 0;
    expect(outcome, `seed ${seed}`).toBe(hasFailed ? fault : undefined);
    // A query within the last chunk can fail after that chunk has been visited.
    expect(checkPrefix() === size || hasFailed, `seed ${seed}`).toBe(true);
    if (hasFailed) failures++;
  }
  expect(failures).toBeGreaterThan(100);
}, 60_000);

test('finishes at most the current visit after an abort, and never resolves with a part of the disk', async () => {
  let aborts = 0;
  for (const seed of seeds) {
    const controller = new AbortController();
    let [stepsLeft, visitedAtAbort] = [seed % 40, Number.POSITIVE_INFINITY];
    const { size, blocks, run, checkPrefix } = scenario(seed, () => {
      if (stepsLeft-- !== 0) return;
      controller.abort();
      visitedAtAbort = blocks.length;
    });
    const outcome = await run(controller.signal).catch((error: unknown) => error);
    if (checkPrefix() < size) {
      expect(outcome, `seed ${seed}`).toBeInstanceOf(Error);
      expect(outcome, `seed ${seed}`).toBe(controller.signal.reason);
      aborts++;
    }
    expect(blocks.length, `seed ${seed}`).toBeLessThanOrEqual(visitedAtAbort + 1);
  }
  expect(aborts).toBeGreaterThan(100);
}, 60_000);

const { signal } = new AbortController();
const dataPieces = (count: number): Piece[] =>
  Array.from({ length: count }, (_, offset) => ({ offset, length: 1, zero: false }));

test('continues past a slow visit if the others do not wait for their turn', async () => {
  const visited: number[] = [];
  await readBlocks({ read: async () => {} }, dataPieces(20), { depth: 2, signal }, async ({ offset }) => {
    while (offset === 0 && visited.length < 19) await setImmediate();
    visited.push(offset);
  });
  expect(visited.at(-1)).toBe(0);
});

test('reads ahead, but takes a piece only when its read can begin', async () => {
  let [taken, completed] = [0, 0];
  const ahead: number[] = [];
  function* pieces() {
    for (const piece of dataPieces(20)) {
      ahead.push(++taken - completed);
      yield piece;
    }
  }
  const read = () => setImmediate().then(() => void completed++);
  await readBlocks({ read }, pieces(), { depth: 8, maxReads: 3, signal }, async () => {});
  expect(Math.max(...ahead)).toBe(3);
});

test('rejects a piece that is larger than a buffer, instead of reading a part of it', async () => {
  const pieces = [{ offset: 0, length: 8 * 1024 ** 2, zero: false }];
  const reading = readBlocks({ read: async () => {} }, pieces, { depth: 1, signal }, async () => {});
  await expect(reading).rejects.toThrow('does not fit');
});

test('merges the empty chunks of a large disk up to the length of one request', async () => {
  const [mib, gib] = [1024 ** 2, 1024 ** 3];
  const extents = async (offset: number, length: number) => [
    offset === 0 ? { length: 1, zero: false } : { length, zero: true },
  ];
  const lengths: number[] = [];
  for await (const { length } of chunksIn({ extents }, 3 * gib + 512, mib)) lengths.push(length);
  expect(lengths).toEqual([mib, gib, gib, gib - mib, 512]);
});
