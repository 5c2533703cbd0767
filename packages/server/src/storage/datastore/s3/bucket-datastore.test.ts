/**
 * Tests backups against a minimal in-memory S3 server. See test/integration/backup/s3.test.ts for tests
 * against a real service.
 *
 * @module-tag safety
 */
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { withClusterLock } from '../../../cluster/cluster-lock.ts';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { withOperationCache } from '../../../util/operation-cache.ts';
import { createS3Driver } from '../../drivers/backup-only.ts';
import { addChunk } from '../datastore.ts';
import { DynamicIndex } from '../index-file.ts';
import { verifyBackup } from '../verify.ts';
import type { BucketOptions } from './bucket-access.ts';
import { BucketDatastore } from './bucket-datastore.ts';
import { S3Client } from './client.ts';

const objects = new Map<string, Buffer>();
let server: Server;
/** Status codes to fail the next requests with, before normal responses resume. */
let failures: number[] = [];
/** Replaces the response to every GET request whose URL contains `match`. */
let fault: { match: string; status: number; body: string } | undefined;
/** Number of DELETE requests that succeed before the others are refused. */
let allowedDeletions = 0;
let beforeChunkList: (() => Promise<void>) | undefined;
/** The chunks are listed with several requests, which all wait for one call of `beforeChunkList`. */
let chunkListHook: Promise<void> | undefined;
let requestUrls: string[] = [];
let beforeIndexRead: ((key: string) => unknown) | undefined;

beforeEach(async () => {
  objects.clear();
  allowedDeletions = Number.POSITIVE_INFINITY;
  fault = undefined;
  beforeChunkList = undefined;
  chunkListHook = undefined;
  beforeIndexRead = undefined;
  server = createServer(async (request, response) => {
    const parts: Buffer[] = [];
    for await (const part of request) parts.push(part as Buffer);
    requestUrls.push(request.url ?? '');
    const failure = failures.shift();
    if (failure !== undefined) return response.writeHead(failure).end('<Code>Busy</Code>');
    if (fault && request.method === 'GET' && request.url?.includes(fault.match))
      return response.writeHead(fault.status).end(fault.body);
    if (request.method === 'DELETE' && allowedDeletions-- <= 0) return response.writeHead(403).end();
    const url = new URL(request.url ?? '', 'http://server');
    const key = decodeURIComponent(url.pathname.slice('/bucket/'.length));
    if (url.searchParams.get('prefix')?.includes('.chunks/')) {
      chunkListHook ??= beforeChunkList?.();
      await chunkListHook;
    }
    if (url.searchParams.get('list-type') === '2') return response.end(listResponse(url.searchParams));
    if (request.method === 'GET' && key.endsWith('.didx')) await beforeIndexRead?.(key);
    if (request.method === 'PUT') objects.set(key, Buffer.concat(parts));
    if (request.method === 'DELETE') objects.delete(key);
    const found = objects.get(key);
    if (request.method === 'HEAD' && found) response.setHeader('Content-Length', found.length);
    response.writeHead(request.method === 'DELETE' ? 204 : found ? 200 : 404);
    return response.end(request.method === 'GET' ? found : undefined);
  });
  await new Promise<void>((resolve) => {
    server.listen(0, '127.0.0.1', resolve);
  });
});
afterEach(() => {
  server.closeAllConnections();
  server.close();
});

/** Returns two keys per page to force the client to paginate. */
function listResponse(query: URLSearchParams): string {
  const from = query.get('continuation-token') ?? '';
  const keys = [...objects.keys()]
    .sort()
    .filter((key) => key.startsWith(query.get('prefix') ?? '') && key > from);
  const part = keys.slice(0, 2);
  const rows = part.map(
    (key) =>
      `<Contents><Key>${encodeURIComponent(key)}</Key><Size>${objects.get(key)?.length}</Size></Contents>`,
  );
  const next = part.at(-1)?.replaceAll('&', '&amp;') ?? '';
  const more = keys.length > 2;
  return `<ListBucketResult>${rows.join('')}<IsTruncated>${more}</IsTruncated><NextContinuationToken>${next}</NextContinuationToken></ListBucketResult>`;
}

function datastore(
  immutableDays = 0,
  exclusive: BucketOptions['exclusive'] = (work) => work(),
): BucketDatastore {
  const { port } = server.address() as AddressInfo;
  const login = { accessKey: 'a', secretKey: 'b', region: 'us-east-1' };
  const client = new S3Client({ endpoint: `http://127.0.0.1:${port}`, bucket: 'bucket', ...login });
  return new BucketDatastore(client, 'bucket', {
    prefix: 'a & b/',
    immutableDays,
    exclusive,
  });
}

async function backUp(store: BucketDatastore, contents: readonly string[], time = 1000) {
  const backup = await store.begin({ type: 'ct', vmid: 100, time });
  await backup.previous('root.pxar.didx');
  const files = await backup.beginIndex('root.pxar');
  const index = new DynamicIndex();
  for (const content of contents)
    index.add((await addChunk(files, Buffer.from(content))).digest, content.length);
  await files.finish(index);
  return backup;
}

const chunks = () => [...objects.keys()].filter((key) => key.includes('/.chunks/')).length;

test('garbage collection removes only unreferenced chunks, and none while a backup is running', async () => {
  const store = datastore(2);
  failures = [503];
  const first = await backUp(store, ['one', 'two']);
  await first.finish();
  const second = await backUp(store, ['two', 'three']);
  await store.remove(first.name);
  expect(await store.collect()).toMatchObject({ chunks: 0, waitsFor: [second.name] });
  await second.finish();
  expect(await store.collect()).toMatchObject({ chunks: 1, waitsFor: [] });
  expect(chunks()).toBe(2);
  const [found] = await store.list();
  expect(found).toMatchObject({ name: second.name, time: 1001 });
  expect(found?.immutableUntil).toBeGreaterThan(Date.now() / 1000 + 86_400);
});

test('garbage collection skips a backup that is removed meanwhile, but stops at an index that is lost', async () => {
  const store = datastore();
  const create = async (content: string) => {
    const backup = await backUp(store, [content]);
    await backup.finish();
    return backup.name;
  };
  const [first, second, third] = [await create('one'), await create('two'), await create('three')];
  await create('kept');
  await store.remove(first);
  beforeIndexRead = (key) => key.includes(second) && store.remove(second);
  expect(await store.collect()).toMatchObject({ chunks: 2 });
  await store.remove(third);
  beforeIndexRead = (key) => objects.delete(key);
  await expect(store.collect()).rejects.toThrow('damaged');
  expect(chunks()).toBe(2);
});

test('only the undo of an interrupted backup removes its leftovers and frees its chunks', async () => {
  const store = datastore();
  const lost = await backUp(store, ['lost']);
  await (await backUp(store, ['kept'])).finish();
  expect((await store.list()).length).toBe(1);
  const hasLeftovers = () => [...objects.keys()].some((key) => key.includes(lost.name));
  expect(hasLeftovers()).toBe(true);
  await store.dropUnfinished(lost.name);
  expect(hasLeftovers()).toBe(false);
  expect(await store.collect()).toMatchObject({ chunks: 1 });
  expect((await store.list()).length).toBe(1);
  await store.keepFile('ryokan-node-pve1.sealed', Buffer.from('sealed'));
  expect(String(objects.get('a & b/ryokan-node-pve1.sealed'))).toBe('sealed');
});

const verify = async (store: BucketDatastore, name: string) =>
  verifyBackup(await store.open(name), {
    upid: 'UPID:test',
    signal: new AbortController().signal,
    onProgress: () => {},
  });

test.each([
  [403, 'AccessDenied'],
  [404, 'NoSuchBucket'],
])('verification changes nothing when reading a chunk fails with %i %s', async (status, code) => {
  const store = datastore();
  const backup = await backUp(store, ['one', 'two']);
  await backup.finish();
  const before = new Map(objects);
  fault = { match: '.chunks/', status, body: `<Code>${code}</Code>` };
  await expect(verify(store, backup.name)).rejects.toThrow(/Nothing was changed/);
  expect(objects).toEqual(before);
});

test('verification does not take the 404 page of a reverse proxy for a missing chunk', async () => {
  const store = datastore();
  const backup = await backUp(store, ['one']);
  await backup.finish();
  const before = new Map(objects);
  fault = { match: '.chunks/', status: 404, body: '404 page not found\n' };
  await expect(verify(store, backup.name)).rejects.toThrow(/404.*Nothing was changed/);
  expect(objects).toEqual(before);
});

test('verification quarantines a corrupt chunk instead of deleting it', async () => {
  const store = datastore();
  const backup = await backUp(store, ['one']);
  await backup.finish();
  const key = [...objects.keys()].find((one) => one.includes('/.chunks/')) ?? '';
  objects.set(key, Buffer.from('corrupt'));
  expect(await verify(store, backup.name)).toEqual(['root.pxar.didx']);
  expect(chunks()).toBe(0);
  expect(String(objects.get(`a & b/.damaged/${key.slice(-64)}`))).toBe('corrupt');
});

test('garbage collection removes nothing when the list of backups is incomplete', async () => {
  const store = datastore();
  await (await backUp(store, ['one'])).finish();
  await store.put('.collect', Buffer.from('1'));
  fault = { match: 'ct%2F', status: 200, body: '<ListBucketResult><IsTruncated>false</IsTruncated>' };
  await expect(store.collect()).rejects.toThrow(/incomplete/);
  expect(chunks()).toBe(1);
});

test('lists a backup whose manifest cannot be read as unreadable, next to the others', async () => {
  const store = datastore();
  const first = await backUp(store, ['one']);
  await first.finish();
  await (await backUp(store, ['two'])).finish();
  fault = { match: '40Z/index.json', status: 403, body: '' };
  expect((await store.list()).map(({ unreadable }) => unreadable)).toEqual([
    expect.stringMatching(/403/),
    undefined,
  ]);
  await expect(store.info(first.name)).rejects.toThrow(/403/);
});

const firstChunkKey = () => [...objects.keys()].find((key) => key.includes('/.chunks/')) ?? '';

test('replaces an empty chunk', async () => {
  const store = datastore();
  await backUp(store, ['one']);
  objects.set(firstChunkKey(), Buffer.alloc(0));
  const backup = await backUp(store, ['one']);
  await backup.finish();
  expect(await verify(store, backup.name)).toEqual([]);
});

test.each(['corrupt', 'missing'])(
  'stores a %s chunk again after an older backup fails verification',
  async (kind) => {
    const store = datastore();
    const old = await backUp(store, ['one']);
    await old.finish();
    await (await backUp(store, ['one'])).finish();
    const running = await backUp(store, ['one']);
    if (kind === 'missing') objects.delete(firstChunkKey());
    else objects.set(firstChunkKey(), Buffer.alloc(15));
    expect(await verify(store, old.name)).toEqual(['root.pxar.didx']);
    await expect(running.finish()).rejects.toThrow(/Run the backup again/);
    const next = await backUp(store, ['one']);
    await next.finish();
    expect(await verify(store, next.name)).toEqual([]);
  },
);

test.each([
  ['an old', '2020-01-01T00:00:00.000Z'],
  ['a truncated', '20'],
])(
  'a stale backup with %s heartbeat does not block garbage collection and cannot finish',
  async (_kind, heartbeat) => {
    const store = datastore();
    const kept = await backUp(store, ['kept']);
    await kept.finish();
    const stale = await backUp(store, ['lost']);
    await store.put(`${stale.name}/.alive`, Buffer.from(heartbeat));
    await store.put(`${stale.name}/root.pxar.didx`, Buffer.from('truncated'));
    await store.put('.collect', Buffer.alloc(0));
    expect(await store.collect()).toMatchObject({ chunks: 1, waitsFor: [], discarded: [stale.name] });
    await expect(stale.finish()).rejects.toThrow(/discarded/);
    expect(await verify(store, kept.name)).toEqual([]);
  },
);

test('garbage collection keeps an old backup that has lost its manifest, and does not wait for it', async () => {
  const store = datastore();
  const damaged = await backUp(store, ['kept']);
  await damaged.finish();
  await store.delete(`${damaged.name}/index.json.blob`);
  await store.put('.collect', Buffer.alloc(0));
  expect(await store.collect()).toEqual({ chunks: 0, bytes: 0, waitsFor: [] });
  expect(await store.get(`${damaged.name}/root.pxar.didx`)).toBeDefined();
});

test('storages with the same bucket and prefix share a lock', async () => {
  const locksOf = async (storage: string, prefix: string) => {
    const names: string[] = [];
    const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const { datastore: store } = createS3Driver(
      { storage, type: 's3', properties: { endpoint, bucket: 'bucket', prefix } },
      {
        runFolder: '',
        secret: () => undefined,
        exclusive(name, work) {
          names.push(name);
          return work();
        },
      },
    );
    (await store?.begin({ type: 'ct', vmid: 100, time: 1000 }))?.close();
    return names;
  };
  const [first, same, other] = [await locksOf('a', 'x'), await locksOf('b', '/x/'), await locksOf('c', 'y')];
  expect([same, other].map((names) => names.some((name) => first.includes(name)))).toEqual([true, false]);
});

test.each([1, 2, 3])(
  'a removal that fails after %i deletions does not block garbage collection',
  async (deletions) => {
    const store = datastore();
    const removed = await backUp(store, ['one'], Math.floor(Date.now() / 1000));
    await removed.addBlob('pct.conf', Buffer.from('hostname: a\n'));
    await removed.finish();
    allowedDeletions = deletions;
    await expect(store.remove(removed.name)).rejects.toThrow(/403/);
    allowedDeletions = Number.POSITIVE_INFINITY;
    await store.put('.collect', Buffer.alloc(0));
    expect(await store.collect()).toMatchObject({ chunks: 1, waitsFor: [], discarded: [removed.name] });
  },
);

test('the user can remove a recent unfinished backup of an earlier version, which blocks garbage collection', async () => {
  const store = datastore();
  const stale = await backUp(store, ['lost'], Math.floor(Date.now() / 1000));
  expect(await store.info(stale.name)).toBeUndefined();
  await store.delete(`${stale.name}/.alive`);
  await store.put('.collect', Buffer.alloc(0));
  expect(await store.collect()).toMatchObject({ waitsFor: [stale.name] });
  expect(await store.list()).toEqual([]);
  expect(await store.info(stale.name)).toMatchObject({ unreadable: 'it has no manifest' });
  await store.remove(stale.name);
  expect(await store.collect()).toEqual({ chunks: 1, bytes: expect.any(Number), waitsFor: [] });
});

test('garbage collection stops when its node is cut off and another node takes over the lock', async () => {
  const locks = new MemoryStore();
  const onNode = (node: string) =>
    datastore(0, (work) => withClusterLock(locks, 'bucket', work, { node, expiry: 2000 }));
  const [cutOff, other] = [onNode('a'), onNode('b')];
  const commit = locks.commit.bind(locks);
  let name = '';
  await (await backUp(cutOff, ['kept'])).finish();
  const removed = await backUp(cutOff, ['new']);
  await removed.finish();
  await cutOff.remove(removed.name);
  // The second read of the index is the last step before the deletions.
  let reads = 0;
  beforeIndexRead = async () => {
    if (++reads !== 2) return;
    locks.commit = (conditions, writes, options) =>
      options?.author === 'a' ? Promise.reject(new Error('no quorum')) : commit(conditions, writes, options);
    // An earlier release takes only the lock of the cluster.
    for (const key of objects.keys()) if (key.includes('.locks/')) objects.delete(key);
    const backup = await backUp(other, ['new']);
    await backup.finish();
    name = backup.name;
  };
  const result = await cutOff.collect().catch((error: unknown) => error);
  expect(await verify(other, name)).toEqual([]);
  expect(result).toMatchObject({ message: expect.stringMatching(/could not be renewed/) });
});

test('does not start a backup if the lock was lost before the backup became visible', async () => {
  const store = datastore(0, (work) =>
    work(() => {
      throw new Error('lost');
    }),
  );
  await expect(store.begin({ type: 'ct', vmid: 100, time: 1000 })).rejects.toThrow('lost');
});

test.each(['host/web', 'ns/office/ct/100', '.cnt/ct/100', 'ct/named'])(
  'garbage collection keeps the chunks of a backup that another program has stored in %s',
  async (group) => {
    const store = datastore();
    const backup = await backUp(store, ['foreign']);
    await backup.finish();
    for (const [key, data] of [...objects]) objects.set(key.replace('ct/100', group), data);
    await store.remove(backup.name);
    expect(await store.collect()).toMatchObject({ chunks: 0, waitsFor: [] });
    expect(chunks()).toBe(1);
  },
);

test('one operation reads each manifest and the quarantine once, and the next one reads them again', async () => {
  const store = datastore();
  for (const content of ['one', 'two']) await (await backUp(store, [content])).finish();
  for (let operation = 0; operation < 2; operation++) {
    requestUrls = [];
    await withOperationCache(async () => {
      for (const { name } of await store.list()) await (await store.open(name)).hasLostChunk?.();
    });
    const count = (pattern: RegExp) => requestUrls.filter((url) => pattern.test(url)).length;
    expect([count(/\/index\.json\.blob$/), count(/\.damaged/)]).toEqual([2, 1]);
  }
});

test('garbage collection retries its concurrent requests when the service throttles them', async () => {
  const store = datastore();
  const removed = await backUp(store, ['one', 'two']);
  await removed.finish();
  await store.remove(removed.name);
  beforeChunkList = async () => {
    failures = [503, 429];
  };
  expect(await store.collect()).toMatchObject({ chunks: 2 });
  expect(failures).toEqual([]);
});
