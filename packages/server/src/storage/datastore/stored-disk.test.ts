/** Tests reading a datastore disk that is served over NBD. */
import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { NbdClient } from '../images/nbd/client.ts';
import { NbdServer } from '../images/nbd/server.ts';
import { zeroChunkDigests } from './folder-datastore.ts';
import { chunkSize, FixedIndex, sha256 } from './index-file.ts';
import { StoredDisk } from './stored-disk.ts';

test('serves reads at any offset and reports zero extents', async () => {
  const chunks = [Buffer.alloc(chunkSize, 1), Buffer.alloc(chunkSize), Buffer.from('the end')];
  const index = new FixedIndex(2 * chunkSize + 7);
  for (const [chunk, data] of chunks.entries()) index.set(chunk, sha256(data));
  const contents = new Map(chunks.map((data) => [sha256(data).toString('hex'), data]));
  const reads: string[] = [];
  const disk = new StoredDisk(
    {
      async chunk(digest: string) {
        reads.push(digest);
        const data = contents.get(digest);
        if (!data) throw new Error('missing');
        return data;
      },
      zeros: (length) => zeroChunkDigests(length, undefined),
    },
    index,
  );
  const folder = await mkdtemp('/tmp/ryokan-nbd-');
  const server = await NbdServer.listen(join(folder, 's'), new Map([['drive-scsi0', disk]]));
  try {
    await expect(NbdClient.connect(join(folder, 's'), 'other')).rejects.toThrow(/no export/);
    const client = await NbdClient.connect(join(folder, 's'), 'drive-scsi0');
    expect(client.size).toBe(index.size);
    const all = Buffer.alloc(index.size);
    await client.read(0, all);
    expect(all.equals(Buffer.concat(chunks))).toBe(true);
    const border = Buffer.alloc(20);
    await Promise.all([client.read(chunkSize - 10, border), client.read(5, Buffer.alloc(100))]);
    expect(border).toEqual(Buffer.concat([Buffer.alloc(10, 1), Buffer.alloc(10)]));
    expect(await client.extents(1000, index.size - 1000)).toEqual([
      { length: chunkSize - 1000, zero: false },
      { length: chunkSize, zero: true },
      { length: 7, zero: false },
    ]);
    await expect(client.write(0, Buffer.from('x'))).rejects.toThrow();
    client.close();
    // Zero chunks are never fetched, and other chunks are cached after the first read.
    expect(reads.length).toBe(2);
  } finally {
    server.close();
    await rm(folder, { recursive: true });
  }
});
