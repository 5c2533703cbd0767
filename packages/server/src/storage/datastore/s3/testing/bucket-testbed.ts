/** A bucket in memory, and helpers for the tests of datastores. */
import { createHash } from 'node:crypto';
import { setImmediate } from 'node:timers/promises';
import { addChunk, type Datastore, type NewBackup, type NewBackupRequest } from '../../datastore.ts';
import { DynamicIndex } from '../../index-file.ts';
import type { BucketOptions } from '../bucket-access.ts';
import { BucketDatastore } from '../bucket-datastore.ts';
import type { ObjectStore } from '../client.ts';
import type { StoredObject } from '../responses.ts';

export class MemoryObjects implements ObjectStore {
  readonly objects = new Map<string, StoredObject & { readonly data: Buffer }>();
  clockMs = 0;

  async get(key: string, firstBytes?: number) {
    return this.objects.get(key)?.data.subarray(0, firstBytes);
  }
  async has(key: string, minBytes = 0) {
    const object = this.objects.get(key);
    return object !== undefined && !object.archiveClass && object.size >= minBytes;
  }
  async put(key: string, data: Buffer) {
    const etag = createHash('md5').update(data).digest('hex');
    this.objects.set(key, { key, size: data.length, etag, modifiedMs: ++this.clockMs, data });
  }
  async remove(key: string) {
    this.objects.delete(key);
  }
  async list(prefix: string): Promise<StoredObject[]> {
    const found = [...this.objects.values()].filter(({ key }) => key.startsWith(prefix));
    return found.sort((a, b) => (a.key < b.key ? -1 : 1));
  }
  async *listPages(prefix: string) {
    yield await this.list(prefix);
  }
  archive(key: string): void {
    const object = this.objects.get(key);
    if (object) this.objects.set(key, { ...object, archiveClass: 'GLACIER' });
  }
}

/** Runs before each request, which is described like `DELETE .chunks/…`. It may delay the request or fail it. */
export type RequestHook = (request: string) => unknown;

/** Returns the datastore of a node that shares no cluster lock with any other. */
export function siteOn(
  bucket: ObjectStore,
  hook: RequestHook = () => setImmediate(),
  options: Partial<BucketOptions> = {},
): BucketDatastore {
  const after = async <T>(request: string, send: () => Promise<T>) => {
    await hook(request);
    return send();
  };
  const client: ObjectStore = {
    get: (key, firstBytes) => after(`GET ${key}`, () => bucket.get(key, firstBytes)),
    has: (key, minBytes) => after(`HEAD ${key}`, () => bucket.has(key, minBytes)),
    put: (key, data) => after(`PUT ${key}`, () => bucket.put(key, data)),
    async remove(key, beforeAttempt) {
      beforeAttempt?.();
      await after(`DELETE ${key}`, () => bucket.remove(key));
    },
    list: (prefix) => after(`LIST ${prefix}`, () => bucket.list(prefix)),
    async *listPages(prefix) {
      yield await this.list(prefix);
    },
  };
  return new BucketDatastore(client, 'bucket', { prefix: '', exclusive: (work) => work(), ...options });
}

export const archiveFile = 'root.pxar.didx';

/** Writes a backup with one chunk for each of `contents`, without finishing it. */
export async function writeBackup(
  store: Datastore,
  contents: readonly string[],
  request: Partial<NewBackupRequest> = {},
): Promise<NewBackup> {
  const backup = await store.begin({ type: 'ct', vmid: 100, time: 1000, ...request });
  await backup.previous(archiveFile).catch(() => undefined);
  const files = await backup.beginIndex('root.pxar');
  const index = new DynamicIndex();
  for (const content of contents)
    index.add((await addChunk(files, Buffer.from(content))).digest, content.length);
  await files.finish(index);
  return backup;
}

/** Returns the name of the finished backup. */
export async function backUp(...args: Parameters<typeof writeBackup>): Promise<string> {
  const backup = await writeBackup(...args);
  await backup.finish();
  return backup.name;
}

export async function restore(store: Datastore, name: string): Promise<string[]> {
  const backup = await store.open(name);
  const chunks = [...DynamicIndex.decode(await backup.index(archiveFile))];
  return Promise.all(chunks.map(async ({ digest }) => String(await backup.chunk(digest.toString('hex')))));
}
