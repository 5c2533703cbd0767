import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import { ByteReader } from '../../../util/byte-reader.ts';
import { readSizeHeader, sizeHeader } from './format.ts';
import { receiveDisk, sendDisk } from './image-stream.ts';

const KiB = 1024;
const MiB = KiB * KiB;
const { signal } = new AbortController();

/** Returns a disk with two data regions, one of which spans a chunk boundary. */
function content(): Buffer {
  const disk = Buffer.alloc(5 * MiB + 4 * KiB);
  disk.fill(0xab, MiB - 10 * KiB, MiB + 10 * KiB);
  disk.fill(0xcd, disk.length - KiB);
  return disk;
}

const diskOf = (bytes: Buffer) => {
  const written: [number, number][] = [];
  return {
    written,
    size: bytes.length,
    extents: async (offset: number, length: number) => {
      const zero = offset >= 2 * MiB && offset < 4 * MiB;
      const end = zero ? 4 * MiB : offset < 2 * MiB ? 2 * MiB : bytes.length;
      return [{ length: Math.min(length, end - offset), zero }];
    },
    async read(offset: number, target: Buffer) {
      await new Promise((resolve) => setTimeout(resolve, Math.random() * 3));
      bytes.copy(target, 0, offset);
    },
    async write(offset: number, data: Buffer) {
      written.push([offset, data.length]);
      data.copy(bytes, offset);
    },
    async writeZeroes(offset: number, length: number) {
      bytes.fill(0, offset, offset + length);
    },
  };
};

async function sent(bytes: Buffer): Promise<Buffer> {
  const parts: Buffer[] = [];
  await sendDisk(diskOf(bytes), async (part) => void parts.push(Buffer.from(part)), { signal });
  return Buffer.concat(parts);
}

it('sends a disk in order even if reads complete out of order', async () => {
  expect((await sent(content())).equals(content())).toBe(true);
});

it('writes data at the right offsets and skips zeros on a zeroed disk', async () => {
  const target = Buffer.alloc(content().length);
  const disk = diskOf(target);
  const input = new ByteReader(Readable.from([content()]));
  await receiveDisk(input, disk, { size: target.length, zeroed: true, signal });
  expect(target.equals(content())).toBe(true);
  expect(disk.written.reduce((sum, [, length]) => sum + length, 0)).toBeLessThan(256 * KiB);
});

it('overwrites existing data on a disk that is not zeroed', async () => {
  const target = Buffer.alloc(content().length, 0xff);
  const input = new ByteReader(Readable.from([content()]));
  await receiveDisk(input, diskOf(target), { size: target.length, zeroed: false, signal });
  expect(target.equals(content())).toBe(true);
});

it('rejects a truncated stream and an invalid size header', async () => {
  const short = new ByteReader(Readable.from([Buffer.alloc(MiB)]));
  const work = receiveDisk(short, diskOf(Buffer.alloc(2 * MiB)), { size: 2 * MiB, zeroed: true, signal });
  await expect(work).rejects.toMatchObject({ code: 'failed' });
  const read = (bytes: Buffer) => readSizeHeader(new ByteReader(Readable.from([bytes])));
  expect(await read(sizeHeader(5 * MiB))).toBe(5 * MiB);
  await expect(read(Buffer.alloc(3))).rejects.toMatchObject({ code: 'failed' });
  await expect(read(Buffer.alloc(8, 0xff))).rejects.toMatchObject({ code: 'failed' });
});

it('rejects data after the disk if the input must end with it', async () => {
  const receive = (length: number, expectsEnd: boolean) =>
    receiveDisk(new ByteReader(Readable.from([Buffer.alloc(length, 1)])), diskOf(Buffer.alloc(MiB)), {
      size: MiB,
      zeroed: true,
      expectsEnd,
      signal,
    });
  await receive(MiB, true);
  await receive(MiB + 1, false);
  await expect(receive(MiB + 1, true)).rejects.toThrow('longer than the size');
});
