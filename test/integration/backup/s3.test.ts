/** Tests deduplicated backups in a bucket of a real S3-compatible service. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { DataKey } from '../../../packages/server/src/storage/datastore/data-key.ts';
import { addChunk } from '../../../packages/server/src/storage/datastore/datastore.ts';
import { chunkSize, FixedIndex } from '../../../packages/server/src/storage/datastore/index-file.ts';
import { BucketDatastore } from '../../../packages/server/src/storage/datastore/s3/bucket-datastore.ts';
import { S3Client } from '../../../packages/server/src/storage/datastore/s3/client.ts';
import {
  listingQuirks,
  runCacheModel,
} from '../../../packages/server/src/storage/datastore/s3/index-cache/testing/model-testbed.ts';
import { verifyBackup } from '../../../packages/server/src/storage/datastore/verify.ts';
import { findWeed, type ObjectStore, startObjectStore } from '../../support/storage/object-store.ts';

const program = await findWeed();
let service: ObjectStore;
beforeAll(async () => {
  if (program) service = await startObjectStore(program);
}, 360_000);
afterAll(() => service?.stop());

function datastore(key?: DataKey): BucketDatastore {
  const client = new S3Client(service.bucket);
  const exclusive = <T>(work: () => Promise<T>) => work();
  return new BucketDatastore(client, 'backups', { prefix: 'one two/', exclusive, ...(key ? { key } : {}) });
}

async function backUp(store: BucketDatastore, vmid: number, contents: readonly string[], time: number) {
  const backup = await store.begin({ type: 'vm', vmid, time });
  await backup.previous('drive-scsi0.img.fidx');
  await backup.addBlob('qemu-server.conf', Buffer.from('name: 日本語\n'));
  const index = new FixedIndex(contents.length * chunkSize);
  const disk = await backup.beginIndex('drive-scsi0.img', index.size);
  let stored = 0;
  for (const [chunk, content] of contents.entries()) {
    const added = await addChunk(disk, Buffer.alloc(chunkSize, content));
    index.set(chunk, added.digest);
    stored += added.stored;
  }
  await disk.finish(index);
  return { backup, index, stored };
}

test.skipIf(!program)(
  'shares chunks between backups and keeps referenced chunks during garbage collection',
  async () => {
    const store = datastore(DataKey.create());
    const first = await backUp(store, 100, ['a', 'b'], 1000);
    // An unfinished backup is not listed, and it blocks garbage collection.
    expect(await store.list()).toEqual([]);
    await first.backup.finish();
    const second = await backUp(store, 100, ['a', 'c'], 500);
    expect(second.stored).toBeGreaterThan(0);
    expect(second.stored).toBeLessThan(first.stored);
    await store.remove(first.backup.name);
    expect((await store.collect()).waitsFor).toEqual([second.backup.name]);
    await second.backup.finish();
    expect(await store.collect()).toMatchObject({ chunks: 1, waitsFor: [] });
    await store.setNotes(second.backup.name, 'kept');
    await store.protect(second.backup.name, true);
    expect(await store.list(100)).toMatchObject([{ notes: 'kept', protected: true, time: 1001 }]);
    const backup = await store.open(second.backup.name);
    expect(String(await backup.blob('qemu-server.conf'))).toBe('name: 日本語\n');
    const options = { upid: 'UPID:test', signal: new AbortController().signal, onProgress: () => {} };
    expect(await verifyBackup(backup, options)).toEqual([]);
    expect(await store.list(100)).toMatchObject([{ verified: 'ok' }]);
    await expect(
      datastore()
        .open(second.backup.name)
        .then((opened) => opened.blob('qemu-server.conf')),
    ).rejects.toThrow(/encrypted/);
  },
);

test.skipIf(!program)(
  'reports a wrong secret key and a missing bucket with the bucket name and status',
  async () => {
    const client = (change: object) => new S3Client({ ...service.bucket, ...change });
    await expect(client({ secretKey: 'other' }).list('')).rejects.toThrow(/backups.*403/);
    await expect(client({ bucket: 'none' }).list('')).rejects.toThrow(/none.*404/);
  },
);

test.skipIf(!program).each([
  ['MD5 ETags', 'unchanged'],
  ['header', 'constant ETags and times'],
] as const)(
  'garbage collection confirms cached indexes by their %s and removes exactly the unused chunks',
  async (_proof, quirk) => {
    const folder = await mkdtemp(join(tmpdir(), 'ryokan-index-cache-'));
    onTestFinished(() => rm(folder, { recursive: true }));
    const client = new S3Client(service.bucket);
    const model = { client, prefix: `${quirk}/`, folder, quirk: listingQuirks[quirk], seed: 1, steps: 80 };
    const { downloads, headerReads } = await runCacheModel(model);
    expect(downloads).toBe(0);
    expect(headerReads > 0).toBe(quirk !== 'unchanged');
  },
  300_000,
);
