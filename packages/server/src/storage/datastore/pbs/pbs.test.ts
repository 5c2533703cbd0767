/**
 * Tests backup and restore against a mock that implements the Proxmox Backup Server protocol. See
 * server-testbed.ts.
 *
 * @module-tag safety
 */

import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { run } from '../../../host/process/exec.ts';
import { decodeBlob, encodeBlob } from '../blob.ts';
import { copyBackup } from '../copy.ts';
import { DataKey, formatKeyFile, parseKeyFile } from '../data-key.ts';
import { addChunk, addZeros, type Datastore, type NewBackup, type NewBackupRequest } from '../datastore.ts';
import { FolderDatastore } from '../folder-datastore.ts';
import { chunkSize, DynamicIndex, FixedIndex, sha256 } from '../index-file.ts';
import type { SuspectRecords } from '../integrity/suspect-chunks.ts';
import { decodeManifest, encodeManifest } from '../manifest.ts';
import { verifyBackup } from '../verify.ts';
import { BackupServerApi, BackupServerHttpError, type BackupServerLogin, serverError } from './api.ts';
import { ServerDatastore } from './server-datastore.ts';
import { TestBackupServer, type TestCredentials } from './testing/server-testbed.ts';

// Client and server share one thread, and both hash and encrypt every chunk.
vi.setConfig({ testTimeout: 60_000 });

let credentials: TestCredentials;
let server: TestBackupServer;
beforeAll(async () => {
  const folder = await mkdtemp('/tmp/ryokan-certificate-');
  const [key, cert] = [join(folder, 'key'), join(folder, 'cert')];
  const curve = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1'];
  await run('openssl', [
    ...['req', '-x509', '-nodes', '-subj', '/CN=backup', '-days', '2', ...curve],
    ...['-keyout', key, '-out', cert],
  ]);
  credentials = { key: await readFile(key, 'utf8'), cert: await readFile(cert, 'utf8') };
  await rm(folder, { recursive: true });
});
beforeEach(async () => {
  await server?.close();
  server = await TestBackupServer.start(credentials);
});
afterAll(() => server?.close());

interface DatastoreOptions {
  readonly login?: BackupServerLogin;
  readonly fingerprint?: string | undefined;
  readonly key?: DataKey;
  readonly namespace?: string;
  readonly address?: string;
  readonly suspects?: SuspectRecords;
}

function datastore({
  login,
  key,
  namespace,
  suspects,
  address = '127.0.0.1',
  ...overrides
}: DatastoreOptions = {}): ServerDatastore {
  const fingerprint = 'fingerprint' in overrides ? overrides.fingerprint : server.fingerprint;
  const api = new BackupServerApi(
    { server: address, port: server.port, fingerprint },
    login ?? { username: server.token, password: server.secret },
  );
  return new ServerDatastore(api, {
    store: 'store',
    key,
    namespace,
    suspects,
    retries: { budgetMs: 10_000, sleep: async () => {} },
  });
}

/** Returns the chunks of a test disk: a full data chunk, a zero chunk and a short data chunk. */
const disk = (content: string) => [
  Buffer.alloc(chunkSize, content),
  undefined,
  Buffer.from(`the end ${content}`),
];

async function fill(backup: NewBackup, contents: readonly (Buffer | undefined)[]): Promise<void> {
  const size = 2 * chunkSize + (contents[2]?.length ?? 0);
  const target = await backup.beginIndex('drive-scsi0.img', size);
  const index = new FixedIndex(size);
  const put = async (chunk: number) => {
    const content = contents[chunk];
    const added = await (content ? addChunk(target, content) : addZeros(target, chunkSize));
    index.set(chunk, added.digest);
  };
  await Promise.all([0, 1, 2].map(put));
  await target.finish(index);
  await backup.addBlob('qemu-server.conf', Buffer.from('name: demo\n'));
  const files = await backup.beginIndex('root.tar');
  const stream = new DynamicIndex();
  for (const text of ['one', 'two'])
    stream.add((await addChunk(files, Buffer.from(text))).digest, text.length);
  await files.finish(stream);
  await backup.finish();
  backup.close();
}

test.each([undefined, DataKey.create()])(
  'reads back an uploaded backup and does not upload unchanged chunks again',
  async (key) => {
    const store = datastore(key ? { key } : {});
    const first = await store.begin({ type: 'vm', vmid: 100, time: 1_700_000_000 });
    expect(await first.previous('drive-scsi0.img.fidx')).toBeUndefined();
    await fill(first, disk('a'));
    expect(server.uploads).toBe(5);
    const second = await store.begin({ type: 'vm', vmid: 100, time: 1_600_000_000 });
    expect(second.name).toBe('vm/100/2023-11-14T22:13:21Z');
    expect(await second.previous('drive-scsi0.img.fidx')).toMatchObject({ uuid: first.uuid });
    expect(await second.previous('root.tar.didx')).toBeDefined();
    await fill(second, [Buffer.alloc(chunkSize, 'b'), ...disk('a').slice(1)]);
    expect(server.uploads).toBe(6);
    expect(await store.list(100)).toMatchObject([{ name: first.name }, { name: second.name }]);
    const backup = await store.open(second.name);
    expect((await backup.blob('qemu-server.conf'))?.toString()).toBe('name: demo\n');
    expect(await backup.blob('fw.conf')).toBeUndefined();
    const index = FixedIndex.decode(await backup.index('drive-scsi0.img.fidx'));
    expect((await backup.chunk(index.digest(0).toString('hex'))).equals(Buffer.alloc(chunkSize, 'b'))).toBe(
      true,
    );
    expect(index.zeroDigests(backup).has(index.digest(1).toString('hex'))).toBe(true);
    // A guest that runs directly from its backup must survive a server restart.
    server.dropConnections();
    expect(String(await backup.chunk(index.digest(2).toString('hex')))).toBe('the end a');
    backup.close();
  },
);

test('discards an unfinished backup on disconnect and allows a new backup to start', async () => {
  const store = datastore();
  const lost = await store.begin({ type: 'vm', vmid: 100, time: 1_700_000_000 });
  await expect(store.begin({ type: 'vm', vmid: 100, time: 1_700_000_001 })).rejects.toThrow(/another backup/);
  lost.close();
  await expect.poll(() => server.snapshots.length).toBe(0);
  await fill(await store.begin({ type: 'vm', vmid: 100, time: 1_700_000_000 }), disk('a'));
  const [created] = await store.list();
  await store.setNotes(created?.name ?? '', '日本語\nsecond line');
  await store.protect(created?.name ?? '', true);
  await store.writeLog(created?.name ?? '', 'all went well');
  expect(await store.list()).toMatchObject([{ notes: '日本語', protected: true }]);
  expect(await store.info(created?.name ?? '')).toMatchObject({ notes: '日本語\nsecond line' });
  await expect(store.remove(created?.name ?? '')).rejects.toThrow(/protected/);
  await store.protect(created?.name ?? '', false);
  await store.remove(created?.name ?? '');
  expect(await store.list()).toEqual([]);
});

test('copies a backup to an encrypted datastore and back with identical content', async () => {
  const folder = await mkdtemp('/tmp/ryokan-copy-');
  try {
    const store = datastore();
    await fill(await store.begin({ type: 'vm', vmid: 100, time: 1_700_000_000 }), disk('a'));
    const key = DataKey.create();
    const options = { signal: new AbortController().signal, onProgress: () => {} };
    const name = 'vm/100/2023-11-14T22:13:20Z';
    const encrypted = new FolderDatastore(folder, { key });
    const copy = await encrypted.begin({ type: 'vm', vmid: 100, time: 1_700_000_000 });
    expect(await copyBackup(await store.open(name), copy, options)).toBeGreaterThan(0);
    // Copy it back to the server, which already has all the chunks.
    const again = await store.begin({ type: 'vm', vmid: 100, time: 1_700_000_005 });
    const uploads = server.uploads;
    expect(await copyBackup(await encrypted.open(name), again, options)).toBe(0);
    expect(server.uploads).toBe(uploads);
    const backup = await store.open(again.name);
    const index = FixedIndex.decode(await backup.index('drive-scsi0.img.fidx'));
    expect(String(await backup.chunk(index.digest(2).toString('hex')))).toBe('the end a');
    const files = DynamicIndex.decode(await backup.index('root.tar.didx'));
    expect([...files].map(({ length }) => length)).toEqual([3, 3]);
  } finally {
    await rm(folder, { recursive: true });
  }
});

test('accepts a password login and rejects a wrong password or an untrusted certificate', async () => {
  const { user: username, password } = server;
  const byPassword = datastore({ login: { username, password } });
  for (let count = 0; count < 2; count++) {
    await byPassword.keepFile('ryokan-node-pve1.sealed', Buffer.alloc(5_000_000, 'x'), 'aaaa');
    await sleep(1000);
  }
  expect(server.snapshots.map(({ type, id }) => `${type}/${id}`)).toEqual([
    ...['host/ryokan-node-pve1', 'host/ryokan-node-pve1'],
  ]);
  expect(await byPassword.list()).toEqual([]);
  await fill(await byPassword.begin({ type: 'ct', vmid: 101, time: 1_700_000_000 }), disk('a'));
  await byPassword.remove('ct/101/2023-11-14T22:13:20Z');
  await expect(datastore({ login: { username, password: 'other' } }).status()).rejects.toThrow(/login/);
  await expect(datastore({ fingerprint: undefined }).status()).rejects.toThrow(/not trusted.*fingerprint/);
  const other = server.fingerprint.replace(/^../, (first) => (first === '00' ? '11' : '00'));
  await expect(datastore({ fingerprint: other }).status()).rejects.toThrow(/expected/);
});

const request = { type: 'vm', vmid: 100, time: 1_700_000_000 } as const;

test('sends the index of a large disk in requests that a server before 3.4 accepts', async () => {
  const backup = await datastore().begin(request);
  const index = new FixedIndex(2000 * chunkSize);
  const target = await backup.beginIndex('drive-scsi0.img', index.size);
  const { digest } = await addZeros(target, chunkSize);
  for (let chunk = 0; chunk < index.count; chunk++) index.set(chunk, digest);
  await target.finish(index);
  await backup.finish();
  backup.close();
  expect(await datastore().list()).toMatchObject([{ name: backup.name }]);
});

test('uploads 8 incompressible chunks at the same time', async () => {
  const backup = await datastore().begin(request);
  const target = await backup.beginIndex('drive-scsi0.img', 8 * chunkSize);
  await Promise.all(Array.from({ length: 8 }, () => addChunk(target, randomBytes(chunkSize))));
  backup.close();
  expect(server.uploads).toBe(8);
});

test('repeats a download that is cut off, and never reports it as a refusal or as damage', async () => {
  const created = await datastore().begin(request);
  await fill(created, disk('a'));
  const backup = await datastore().open(created.name);
  const digest = FixedIndex.decode(await backup.index('drive-scsi0.img.fidx'))
    .digest(2)
    .toString('hex');
  server.cutOffDownloads = 2;
  expect(String(await backup.chunk(digest))).toBe('the end a');
  server.cutOffDownloads = 100;
  await expect(backup.chunk(digest)).rejects.toThrow(/in the middle of the answer/);
  backup.close();
});

test('rejects a replaced blob, a changed disk size and a removed signature', async () => {
  const store = datastore({ key: DataKey.create() });
  const created = await store.begin(request);
  await fill(created, disk('a'));
  const files = server.snapshots[0]?.files ?? new Map<string, Buffer>();
  files.set('qemu-server.conf.blob', await encodeBlob(Buffer.from('name: other\n')));
  files.get('drive-scsi0.img.fidx')?.writeBigUInt64LE(BigInt(2 * chunkSize + 1), 64);
  const backup = await store.open(created.name);
  await expect(backup.blob('qemu-server.conf')).rejects.toThrow(/does not match/);
  await expect(backup.index('drive-scsi0.img.fidx')).rejects.toThrow(/does not match/);
  backup.close();
  const manifest = await decodeManifest(files.get('index.json.blob') as Buffer);
  files.set('index.json.blob', await encodeManifest({ ...manifest, signature: null }));
  await expect(store.open(created.name)).rejects.toThrow(/signature/);
});

test('retries opening and removing a snapshot only while the server reports it as locked', async () => {
  const target = { server: '127.0.0.1', port: server.port };
  const answers: string[] = [];
  const refuse = async () => {
    throw serverError(target, new BackupServerHttpError(400, answers.shift() ?? 'no answer left'));
  };
  const api = partial<BackupServerApi>({ target, call: refuse, upgrade: refuse });
  const store = new ServerDatastore(api, { store: 'store', retries: { budgetMs: 0, sleep: async () => {} } });
  for (const action of ['open', 'remove'] as const) {
    answers.push('locked by another operation', 'possibly running or in use', 'permission check failed');
    await expect(store[action]('vm/100/2026-01-01T00:00:00Z')).rejects.toThrow(/permission check failed/);
  }
});

test("stores a node's config backup without the storage's key, which only that backup may contain", async () => {
  await datastore({ key: DataKey.create() }).keepFile(
    'ryokan-node-pve1.sealed',
    Buffer.from('sealed'),
    'aaaa',
  );
  const [chunk = Buffer.alloc(0)] = server.chunks.values();
  expect(String(await decodeBlob(chunk))).toBe('sealed');
});

test("prunes only a node's config backups that were made for the same recovery key", async () => {
  vi.useFakeTimers({ toFake: ['Date'] });
  onTestFinished(() => void vi.useRealTimers());
  for (let time = 1; time <= 8; time++) {
    vi.setSystemTime(time * 1000);
    await datastore().keepFile(
      'ryokan-node-pve1.sealed',
      Buffer.from('sealed'),
      time === 1 ? 'aaaa' : 'bbbb',
    );
  }
  expect(server.snapshots.map(({ time }) => time)).toEqual([1, 4, 5, 6, 7, 8]);
});

/** Backs up one chunk for each string, and reuses what the server allows. */
async function backUp(
  store: Datastore,
  contents: readonly string[],
  options: Partial<NewBackupRequest> = {},
) {
  const backup = await store.begin({ ...request, ...options });
  const isIncremental = (await backup.previous('root.tar.didx')) !== undefined;
  const [files, index] = [await backup.beginIndex('root.tar'), new DynamicIndex()];
  for (const text of contents) index.add((await addChunk(files, Buffer.from(text))).digest, text.length);
  await files.finish(index);
  await backup.addBlob('fw.conf', Buffer.from('[OPTIONS]'));
  await backup.finish();
  backup.close();
  return { name: backup.name, isIncremental };
}

async function verify(name: string, store: Datastore = datastore()): Promise<string[]> {
  const backup = await store.open(name);
  const upid = 'UPID:pve1:00000001:00000002:00000003:verify:100:root@pam:';
  const { signal } = new AbortController();
  return verifyBackup(backup, { upid, signal, onProgress() {} }).finally(() => backup.close());
}

const digestOf = (text: string) => sha256(Buffer.from(text)).toString('hex');

test('reports a missing chunk as damage, and uploads it once more for any guest that shares it', async () => {
  const store = datastore();
  const { name } = await backUp(store, ['shared']);
  await backUp(store, ['shared', 'own'], { vmid: 101 });
  server.chunks.delete(digestOf('shared'));
  expect(await verify(name)).toEqual(['root.tar.didx']);
  server.uploads = 0;
  const next = () => backUp(store, ['shared', 'own'], { vmid: 101, damaged: [name] });
  for (const isIncremental of [false, true, true]) expect(await next()).toMatchObject({ isIncremental });
  expect(server.uploads).toBe(1);
  expect(await verify(name)).toEqual([]);
});

test('records a chunk that a restore finds damaged, and checks it before a removal', async () => {
  const noteSuspect = vi.fn(async () => {});
  const store = datastore({ suspects: { suspectChunks: () => () => true, noteSuspect } });
  const backup = await store.open((await backUp(store, ['good', 'bad'])).name);
  server.chunks.delete(digestOf('bad'));
  await backup.index('root.tar.didx');
  await backup.chunk(digestOf('good'));
  await expect(backup.chunk(digestOf('bad'))).rejects.toThrow(/missing/);
  backup.close();
  expect(noteSuspect.mock.calls).toEqual([[digestOf('bad')]]);
  const again = await store.open(backup.name);
  expect(await again.findGoneChunk?.(['good', 'bad'].map(digestOf))).toBe(digestOf('bad'));
  again.close();
});

test('uploads a missing chunk again after the damaged backup has been removed', async () => {
  const store = datastore();
  await backUp(store, ['shared']);
  const { name } = await backUp(store, ['shared'], { time: request.time + 100 });
  server.chunks.delete(digestOf('shared'));
  await store.remove(name);
  const next = () => backUp(store, ['shared'], { damaged: [name] });
  expect(await verify((await next()).name)).toEqual([]);
  expect(await next()).toMatchObject({ isIncremental: true });
});

test.each(['root.tar.didx', 'fw.conf.blob'])('reports a missing %s as damage', async (file) => {
  const { name } = await backUp(datastore(), ['one']);
  server.snapshots[0]?.files.delete(file);
  expect(await verify(name)).toEqual([file]);
});

test.each(['Input/output error (os error 5)', 'Too many open files (os error 24)'])(
  'does not report the status 400 with "%s" as damage',
  async (error) => {
    const { name } = await backUp(datastore(), ['one']);
    server.chunkReadError = error;
    await expect(verify(name)).rejects.toThrow(/Nothing was changed/);
  },
);

test('does not report damage when the whole datastore disappears during a read', async () => {
  const backup = await datastore().open((await backUp(datastore(), ['one'])).name);
  await backup.index('root.tar.didx');
  server.chunks.clear();
  server.snapshots[0]?.files.clear();
  await expect(backup.chunk(digestOf('one'))).rejects.toThrow(/answered: 404/);
  backup.close();
});

test('prunes the remains of a crash, but no running backup and none that has lost its manifest', async () => {
  const store = datastore();
  await store.writeLog((await backUp(store, ['old'], { time: 1 })).name, 'log');
  for (const snapshot of server.snapshots) {
    snapshot.files.delete('index.json.blob');
    snapshot.finished = false;
  }
  const crashed = await store.begin(request);
  await crashed.addBlob('fw.conf', Buffer.from('[OPTIONS]'));
  server.crash();
  expect(await store.pruneUnfinished({})).toEqual([]);
  await backUp(store, ['one']);
  const running = await store.begin(request);
  expect(await store.pruneUnfinished({ type: 'ct' })).toEqual([]);
  expect(await store.pruneUnfinished({ vmid: 101 })).toEqual([]);
  expect(await store.pruneUnfinished({ type: 'vm', vmid: 100 })).toEqual([crashed.name]);
  await running.finish();
  running.close();
  expect(server.snapshots).toHaveLength(3);
});

test('writes a backup with a master key that an encrypted-only sync copies', async () => {
  const { publicKey } = generateKeyPairSync('rsa', { modulusLength: 3072 });
  const key = parseKeyFile(
    formatKeyFile(DataKey.create()),
    String(publicKey.export({ type: 'spki', format: 'pem' })),
  );
  await backUp(datastore({ key }), ['one']);
  const [copied] = await server.syncEncryptedOnly();
  expect(await decodeBlob(copied?.files.get('rsa-encrypted.key.blob') as Buffer)).toHaveLength(384);
});

test('records a verification in a directory in a form that the server can parse', async () => {
  const store = new FolderDatastore(await mkdtemp('/tmp/ryokan-adopted-'));
  onTestFinished(() => rm(store.place, { recursive: true }));
  const { name } = await backUp(store, ['one']);
  await verify(name, store);
  expect(
    await TestBackupServer.verificationIn(await readFile(join(store.place, name, 'index.json.blob'))),
  ).toBe('ok');
});

test.each([true, false])('reports whether the user may delete: %s', async (mayDelete) => {
  server.mayDelete = mayDelete;
  expect(await datastore().mayRemove()).toBe(mayDelete);
});

test("stores the node's config without an error when the user may not delete", async () => {
  server.mayDelete = false;
  for (let count = 0; count < 7; count++)
    await datastore().keepFile('node.sealed', Buffer.from('sealed'), 'aaaa');
  expect(server.snapshots).toHaveLength(7);
});

test.each(['::ffff:127.0.0.1', '[::ffff:127.0.0.1]'])('backs up to the IPv6 address %s', async (address) => {
  const store = datastore({ address });
  expect(await verify((await backUp(store, ['one'])).name, store)).toEqual([]);
});

test('names an unknown namespace, and works once it has been created', async () => {
  const store = datastore({ namespace: 'office' });
  for (const call of [() => store.status(), () => store.list(), () => store.begin(request)])
    await expect(call()).rejects.toThrow("the namespace 'office' does not exist");
  server.namespaces.add('office');
  await store.status();
  await backUp(store, ['one']);
});
