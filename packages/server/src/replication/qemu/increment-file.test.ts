import { expect, test } from 'vitest';
import { IncrementFile } from './increment-file.ts';

test('names the file system that has no space for an increment', async () => {
  const data = Buffer.alloc(1024 ** 2, 1);
  await expect(
    new IncrementFile('/dev/full').add({ disk: 0, offset: 0, length: data.length, data }),
  ).rejects.toMatchObject({
    code: 'no-space',
    message: expect.stringContaining("file system of '/dev'"),
    cause: { code: 'ENOSPC' },
  });
});
