/** Tests copying backups from a datastore directory that another cluster node serves. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { copyBackup } from './copy.ts';
import { DataKey } from './data-key.ts';
import { addChunk } from './datastore.ts';
import { FolderDatastore } from './folder-datastore.ts';
import { DynamicIndex } from './index-file.ts';
import { NodeFolder, type ServedFolder, serveFolder } from './node-folder.ts';
import { BucketDatastore } from './s3/bucket-datastore.ts';

let root: string;
let served: ServedFolder;
beforeEach(async () => {
  root = await mkdtemp('/tmp/ryokan-node-folder-');
  served = await serveFolder(join(root, 'one'), '127.0.0.1');
});
afterEach(async () => {
  served.close();
  await rm(root, { recursive: true });
});

const signal = new AbortController().signal;
const exclusive = () => Promise.reject(new Error('not here'));

test('copies an encrypted backup from another node, and rejects wrong keys and requests for other files', async () => {
  const key = DataKey.create();
  const created = await new FolderDatastore(join(root, 'one'), { key }).begin({
    type: 'ct',
    vmid: 100,
    time: 1,
  });
  const files = await created.beginIndex('root.pxar');
  const index = new DynamicIndex();
  for (const text of ['first', 'second'])
    index.add((await addChunk(files, Buffer.from(text))).digest, text.length);
  await created.addBlob('pct.conf', Buffer.from('hostname: a\n'));
  await files.finish(index);
  await created.finish();
  await writeFile(join(root, 'secret'), 'x');
  await writeFile(join(root, 'one/secret'), 'x');

  const folder = new NodeFolder(served.address, signal);
  try {
    const source = new BucketDatastore(folder, 'one', { prefix: '', key, exclusive });
    expect(await source.list()).toMatchObject([{ name: created.name, encrypted: key.fingerprint }]);
    const target = new FolderDatastore(join(root, 'two'));
    const copy = await target.begin({ type: 'ct', vmid: 100, time: 1 });
    const options = { signal, onProgress: () => {} };
    expect(await copyBackup(await source.open(created.name), copy, options)).toBeGreaterThan(0);
    const stored = await target.open(copy.name);
    expect((await stored.blob('pct.conf'))?.toString()).toBe('hostname: a\n');
    const [first] = DynamicIndex.decode(await stored.index('root.pxar.didx'));
    expect((await stored.chunk(first?.digest.toString('hex') ?? '')).toString()).toBe('first');
    for (const path of ['secret', '../secret', `${created.name}/../../../secret`, `${created.name}/../owner`])
      expect(await folder.get(path)).toBeUndefined();
  } finally {
    folder.close();
  }
  const unauthorized = new NodeFolder({ ...served.address, key: '00'.repeat(32) }, signal);
  await expect(unauthorized.list('')).rejects.toThrow();
  unauthorized.close();
});
