/**
 * Tests that nothing relies on a chunk after a restore has found it corrupt.
 *
 * @module-tag safety
 */
import { mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { describe, expect, onTestFinished, test } from 'vitest';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { stamp } from '../chunk-stamp.ts';
import { ChunkStore } from '../chunk-store.ts';
import { corruptChunk } from '../damage.ts';
import { DataKey } from '../data-key.ts';
import { digestOf } from '../datastore.ts';
import { FailedVerifications } from '../failed-verifications.ts';
import { FolderDatastore } from '../folder-datastore.ts';
import { NodeFolder, serveFolder } from '../node-folder.ts';
import { chunkKey } from '../s3/layout.ts';
import { archiveFile, backUp, MemoryObjects, restore, siteOn } from '../s3/testing/bucket-testbed.ts';
import { DamageRecorder, type DatastoreContext } from './suspect-chunks.ts';

const key = DataKey.create();
const digest = (await digestOf(Buffer.from('shared'), key)).toString('hex');

const newRecords = () =>
  new FailedVerifications(
    { store: new MemoryStore(), node: 'pve1' },
    { storage: 'backup', type: 'dir', properties: {} },
  );

/** The byte is part of the IV, which the CRC does not cover. */
const flipBit = (blob: Buffer) => Buffer.from(blob.map((byte, offset) => (offset === 13 ? byte ^ 1 : byte)));

async function inFolder(context: DatastoreContext) {
  const root = await mkdtemp('/tmp/ryokan-suspects-');
  onTestFinished(() => rm(root, { recursive: true }));
  const path = new ChunkStore(root).path(digest);
  // A read-only mount keeps the stamp of a corrupt chunk.
  const keepStamp = async () => stamp(path, (await stat(path)).size);
  return {
    store: new FolderDatastore(root, context),
    read: () => readFile(path),
    write: (blob: Buffer) => writeFile(path, blob).then(keepStamp),
    afterRestore: keepStamp,
  };
}

async function inBucket(context: DatastoreContext) {
  const bucket = new MemoryObjects();
  return {
    store: siteOn(bucket, undefined, context),
    read: async () => (await bucket.get(chunkKey(digest))) as Buffer,
    write: (blob: Buffer) => bucket.put(chunkKey(digest), blob),
    afterRestore: async () => {},
  };
}

describe.each([
  ['a read-only folder', inFolder],
  ['a bucket', inBucket],
])('after a failed restore from %s', (_kind, create) => {
  async function failRestore() {
    const place = await create({ key, suspects: newRecords() });
    const name = await backUp(place.store, ['own', 'shared']);
    const intact = await place.read();
    await place.write(flipBit(intact));
    await expect(restore(place.store, name)).rejects.toThrow(/damaged/);
    await place.afterRestore();
    const findGone = async () => (await place.store.open(name)).findGoneChunk?.([digest]);
    const previous = async () => {
      const next = await place.store.begin({ type: 'ct', vmid: 100, time: 1000 });
      return next.previous(archiveFile).finally(() => next.close());
    };
    return { ...place, name, intact, findGone, previous };
  }

  test('retention and incremental backups do not rely on the chunk, which stays in place', async () => {
    const { read, intact, findGone, previous, afterRestore } = await failRestore();
    expect(await findGone()).toBe(digest);
    await afterRestore();
    expect(await previous()).toBeUndefined();
    expect(await read()).toEqual(flipBit(intact));
  });

  test.each([100, 101])('the next backup of guest %d stores the chunk again', async (vmid) => {
    const { store, name, findGone, previous } = await failRestore();
    await backUp(store, ['shared'], { vmid });
    expect(await restore(store, name)).toEqual(['own', 'shared']);
    expect(await findGone()).toBeUndefined();
    expect(await previous()).toBeDefined();
  });

  test('the chunk is reused if the fault was transient', async () => {
    const { store, read, write, intact, findGone, previous } = await failRestore();
    await write(intact);
    expect(await findGone()).toBeUndefined();
    expect(await previous()).toBeDefined();
    await backUp(store, ['shared'], { vmid: 101 });
    // A new upload would have another IV.
    expect(await read()).toEqual(intact);
  });
});

test('a restore reports the damage even if it cannot be recorded', async () => {
  const suspects = {
    suspectChunks: () => undefined,
    noteSuspect: () => Promise.reject(new Error('no quorum')),
  };
  const { store, read, write } = await inBucket({ key, suspects });
  const name = await backUp(store, ['shared']);
  await write(flipBit(await read()));
  await expect(restore(store, name)).rejects.toThrow(/damaged/);
});

test.each(['site', 'node'])('records a corrupt chunk that it serves to another %s', async (reader) => {
  const suspects = newRecords();
  const { store, read, write } = await inFolder({ key, suspects });
  const backup = await store.open(await backUp(store, ['shared']));
  const served = await serveFolder(store.place, '127.0.0.1', suspects);
  const folder = new NodeFolder(served.address, new AbortController().signal);
  onTestFinished(() => {
    folder.close();
    served.close();
  });
  const serve = () => (reader === 'site' ? backup.storedChunk?.(digest) : folder.get(chunkKey(digest)));
  await serve();
  expect(suspects.suspectChunks()).toBeUndefined();
  await write(Buffer.concat([await read(), Buffer.from('x')]));
  await serve();
  expect(await backup.findGoneChunk?.([digest])).toBe(digest);
});

test('records a second chunk after any number of attempts to read the first', async () => {
  const suspects = newRecords();
  const damage = new DamageRecorder(suspects);
  for (const name of [...Array(100).fill('aaaaaaaa'), 'bbbbbbbb'])
    await expect(damage.decoded(name, Promise.reject(corruptChunk(name)))).rejects.toThrow(/damaged/);
  expect(suspects.suspectChunks()?.('bbbbbbbb')).toBe(true);
});
