import { expect, test } from 'vitest';
import { hasPendingJournal } from './pending-journal.ts';

const check = (image: Buffer) =>
  hasPendingJournal({
    size: image.length,
    read: async (offset, length) => image.subarray(offset, offset + length),
  });

test('detects the needs_recovery flag of ext4', async () => {
  const image = Buffer.alloc(4096);
  image.writeUInt16LE(0xef53, 1024 + 0x38);
  expect(await check(image)).toBe(false);
  image.writeUInt32LE(0x4, 1024 + 0x60);
  expect(await check(image)).toBe(true);
});

test.each(['XFSB', '...NTFS    '])('tolerates a corrupt superblock that starts with %s', async (magic) => {
  const image = Buffer.alloc(128 * 1024, 0xff);
  image.write(magic);
  expect(await check(image)).toBe(false);
});
