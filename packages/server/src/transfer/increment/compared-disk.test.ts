/** Tests the comparison of two sparse disks by their digests. */

import { PassThrough, Readable } from 'node:stream';
import { expect, test } from 'vitest';
import type { ReadDisk } from '../../storage/copy/blocks/reader.ts';
import { ByteReader } from '../../util/byte-reader.ts';
import { RateLimit } from '../../util/rate-limit.ts';
import { digestParts, encodeDigests } from './compared-disk.ts';
import { isMark, maxRecordBytes as part } from './format.ts';
import { IncrementWriter } from './writer.ts';

const signal = new AbortController().signal;

/** Returns a disk in which the parts with the given numbers are filled with a byte, and all others are holes. */
const sparseDisk = (size: number, bytes: Readonly<Record<number, number>>): ReadDisk => ({
  size,
  async extents(offset, length) {
    const next = Math.min(
      ...Object.keys(bytes)
        .map((number) => Number(number) * part)
        .filter((start) => start >= offset),
    );
    return [
      next === offset
        ? { length: Math.min(length, part), zero: false }
        : { length: Math.min(length, next - offset), zero: true },
    ];
  },
  read: async (offset, target) => void target.fill(bytes[offset / part] ?? 0),
});

test('sends only the differing parts, for which the target sends few digests', async () => {
  const parts = 2 ** 24;
  const size = parts * part + 512;
  const target = sparseDisk(size, { 0: 1, 1023: 2, 1024: 3, 2000: 4, 2500: 0, [parts]: 5 });
  const disk = sparseDisk(size, { 0: 1, 7: 6, 2000: 7 });
  const digests: Buffer[] = [];
  await digestParts(target, signal, async (digested) => void digests.push(encodeDigests(digested)));
  expect(Buffer.concat(digests).length).toBeLessThanOrEqual(1024 ** 2);

  const input = new ByteReader(Readable.from([Buffer.concat(digests)]));
  const writer = new IncrementWriter(new PassThrough(), input, new RateLimit(undefined), signal);
  const sent: unknown[] = [];
  writer.add = async (record) => {
    if (!isMark(record)) sent.push([record.offset / part, record.length, record.data?.[0]]);
  };
  await writer.sendDisk({ number: 0, disk, changes: undefined, mode: 'compare', onProgress() {} });
  expect(sent).toEqual([
    [7, part, 6],
    [1023, 2 * part, undefined],
    [2000, part, 7],
    [parts, 512, undefined],
  ]);
}, 60_000);
