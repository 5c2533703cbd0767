/**
 * Tests the datastore formats against known vectors, and the chunk lifecycle when backups are created,
 * removed or interrupted.
 *
 * @module-tag safety
 */
import { generateKeyPairSync } from 'node:crypto';
import { mkdtemp, readdir, readFile, rm, stat, symlink, truncate, utimes, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { ParameterError } from '@ryokan/api/errors.ts';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { run } from '../../host/process/exec.ts';
import { decodeBlob, encodeBlob } from './blob.ts';
import { ChunkStore } from './chunk-store.ts';
import { DataKey, formatKeyFile, parseKeyFile, parseMasterKey } from './data-key.ts';
import { addChunk, digestOf } from './datastore.ts';
import { FolderDatastore, type NewFolderBackup } from './folder-datastore.ts';
import { collectGarbage } from './garbage-collection.ts';
import { chunkSize, DynamicIndex, digestsIn, FixedIndex, sha256, zerosDigest } from './index-file.ts';
import { newManifest } from './manifest.ts';
import { changeManifest, listSnapshots, readManifest, removeSnapshot } from './snapshots.ts';
import { verifyBackup } from './verify.ts';

let root: string;
beforeEach(async () => {
  root = await mkdtemp('/tmp/ryokan-datastore-');
});
afterEach(() => rm(root, { recursive: true }));

const [hello, zzz] = [Buffer.from('hello'), Buffer.from('z'.repeat(40))];
const uuid = Buffer.from('000102030405060708090a0b0c0d0e0f', 'hex');
const hash = (data: Buffer) => sha256(data).toString('hex');

test('encodes blobs like Proxmox Backup Server and detects corruption', async () => {
  expect((await encodeBlob(hello)).toString('hex')).toBe('42ab3807be8370a186a6103668656c6c6f');
  const packed = Buffer.from('31b958426fb6a37fa94afe2128b52ffd2028450000107a7a01001f8005', 'hex');
  expect(await decodeBlob(packed)).toEqual(zzz);
  expect(await decodeBlob(await encodeBlob(zzz))).toEqual(zzz);
  for (let offset = 0; offset < packed.length; offset++) {
    const damaged = Buffer.from(packed);
    damaged[offset] = (damaged[offset] ?? 0) ^ 1;
    await expect(decodeBlob(damaged)).rejects.toThrow(/damaged/);
  }
});

const key = new DataKey(Buffer.from(Array.from({ length: 32 }, (_, offset) => offset)));

test('matches Proxmox Backup Server for keys, encrypted blobs and signatures', async () => {
  expect(key.fingerprint.replaceAll(':', '')).toBe(
    '0eabd4460b6eb9ca345023dee2b778c790e54a1683b9659c0a57ae199090159b',
  );
  expect(parseKeyFile(formatKeyFile(key)).fingerprint).toBe(key.fingerprint);
  for (const text of ['{"kdf":{"Scrypt":{}},"data":""}', 'secret', '{"data":"c2hvcnQ="}', 'null'])
    expect(() => parseKeyFile(text)).toThrow(ParameterError);
  for (const [hex, content] of [
    [
      '7b6785be222d4cf093a6a883a0a1a2a3a4a5a6a7a8a9aaabacadaeaf9df2249feea0c8e5eead5edf2badeb2842c64fd077',
      hello,
    ],
    [
      'e6591bbf0bbfd80bd645931aa0a1a2a3a4a5a6a7a8a9aaabacadaeaf2b9c20208b306af0ea52a737c458435902160c4138e58876c38e65cbec14921087',
      zzz,
    ],
  ] as const) {
    const sealed = Buffer.from(hex, 'hex');
    expect(await decodeBlob(sealed, key)).toEqual(content);
    expect(await decodeBlob(await encodeBlob(content, key), key)).toEqual(content);
    await expect(decodeBlob(sealed)).rejects.toThrow(/encrypted/);
    await expect(decodeBlob(sealed, DataKey.create())).rejects.toThrow(/encrypted/);
  }
  const files = [
    ['qemu-server.conf.blob', 23, '2e8f69809da3d25768de01a01e894a690d2725dc629e41f278ce58b6aab40a9c'],
    ['drive-scsi0.img.fidx', 4194309, '1d77917af4c67365bbe8f81698b464912c59b4261bbe4ee013b7243f2ab57ef1'],
  ] as const;
  const manifest = newManifest({
    type: 'vm',
    vmid: 100,
    time: 1_700_000_000,
    key,
    files: files.map(([filename, size, csum]) => ({ filename, size, csum, 'crypt-mode': 'none' })),
  });
  expect(manifest.signature).toBe('0b5c76a2bd60f75cd9985adb9173833457edc5af1098665d44695ce8191d0cb3');
});

test('lists an encrypted backup without its key but requires the key to read it', async () => {
  const created = await backUp(100, ['one', 'two'], 1000, key);
  await created.finish();
  expect(await listSnapshots(root)).toMatchObject([{ encrypted: key.fingerprint }]);
  const name = keyedDigest('one', key);
  expect(name).not.toBe(hash(Buffer.from('one')));
  expect((await (await new FolderDatastore(root, { key }).open(created.name)).chunk(name)).toString()).toBe(
    'one',
  );
  const without = await new FolderDatastore(root).open(created.name);
  await expect(without.chunk(name)).rejects.toThrow(/encrypted/);
  await expect(without.blob('pct.conf')).rejects.toThrow(/encrypted/);
  // Only a backup with the same key can reuse these chunks.
  const plain = await new FolderDatastore(root).begin({ type: 'ct', vmid: 100, time: 2000 });
  expect(await plain.previous('root.tar.didx')).toBeUndefined();
  const next = await new FolderDatastore(root, { key }).begin({ type: 'ct', vmid: 100, time: 2000 });
  expect(await next.previous('root.tar.didx')).toMatchObject({ uuid: created.uuid });
});

const keyedDigest = (text: string, by: DataKey) => hash(Buffer.concat([Buffer.from(text), by.idKey]));

test('stores a copy of the encryption key that can be decrypted with the private master key', async () => {
  const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 3072 });
  const pem = publicKey.export({ type: 'spki', format: 'pem' }).toString();
  expect(parseMasterKey(Buffer.from(pem).toString('base64'))).toBe(pem);
  const small = generateKeyPairSync('rsa', { modulusLength: 1024 }).publicKey;
  for (const text of ['rubbish', small.export({ type: 'spki', format: 'pem' }).toString()])
    expect(() => parseMasterKey(text)).toThrow(ParameterError);
  const created = await backUp(100, ['one'], 1000, parseKeyFile(formatKeyFile(key), pem));
  await created.finish();
  // Open the backup without the data key, which is the case that the master key is meant for.
  const backup = await new FolderDatastore(root).open(created.name);
  const sealed = (await backup.blob('rsa-encrypted.key')) ?? Buffer.alloc(0);
  const [file, master] = [join(root, 'sealed'), join(root, 'master.pem')];
  await writeFile(file, sealed);
  await writeFile(master, privateKey.export({ type: 'pkcs8', format: 'pem' }));
  const { stdout } = await run('openssl', ['pkeyutl', '-decrypt', '-inkey', master, '-in', file]);
  expect(parseKeyFile(stdout).fingerprint).toBe(key.fingerprint);
}, 60_000);

test('keeps the immutability deadline of a backup after its manifest is updated', async () => {
  const store = new FolderDatastore(root, { immutableDays: 3 });
  const created = await store.begin({ type: 'ct', vmid: 100, time: 1000 });
  await created.finish();
  await changeManifest(created.folder, { notes: 'a' });
  const [found] = await listSnapshots(root);
  expect(found?.immutableUntil).toBeGreaterThan(Date.now() / 1000 + 2 * 86_400);
});

test('encodes indexes like Proxmox Backup Server and detects truncation', () => {
  const disk = new FixedIndex(chunkSize + 5);
  disk.set(0, sha256(Buffer.alloc(chunkSize)));
  disk.set(1, sha256(hello));
  const fixed = disk.encode(1_700_000_000, uuid);
  expect(hash(fixed)).toBe('2450d5c5e13fcce000a58198a8b172804226aba76d7f627a1238730c816b4285');
  expect(FixedIndex.decode(fixed)).toEqual(disk);
  const stream = new DynamicIndex();
  stream.add(sha256(hello), 5);
  stream.add(sha256(zzz), 40);
  const dynamic = stream.encode(1_700_000_000, uuid);
  expect(hash(dynamic)).toBe('4fa3af5e27e27c055a207581a7d7376bb524361e676e686a74cad8f4a903c972');
  expect([...DynamicIndex.decode(dynamic)]).toEqual([...stream]);
  for (const file of [fixed, dynamic]) {
    expect([...digestsIn(file)].map((digest) => digest.toString('hex'))).toContain(hash(hello));
    expect(() => [...digestsIn(file.subarray(0, -1))]).toThrow(/damaged/);
  }
});

test('round-trips fixed indexes of various sizes', () => {
  for (const size of [1, chunkSize - 1, chunkSize, chunkSize + 1, 17 * chunkSize + 4096]) {
    const index = new FixedIndex(size);
    for (let chunk = 0; chunk < index.count; chunk++)
      index.set(chunk, sha256(Buffer.from(`${size} ${chunk}`)));
    const read = FixedIndex.decode(index.encode(0));
    expect([read.size, read.checksum(), read.lengthOf(read.count - 1)]).toEqual([
      ...[size, index.checksum(), size % chunkSize || chunkSize],
    ]);
  }
});

async function backUp(
  vmid: number,
  contents: readonly string[],
  time = 1000,
  key?: DataKey,
): Promise<NewFolderBackup> {
  const snapshot = await new FolderDatastore(root, { key }).begin({ type: 'ct', vmid, time });
  const index = new DynamicIndex();
  const files = await snapshot.beginIndex('root.tar');
  for (const content of contents)
    index.add((await addChunk(files, Buffer.from(content))).digest, content.length);
  await snapshot.addBlob('pct.conf', Buffer.from('hostname: a\n'));
  await files.finish(index);
  return snapshot;
}

const stored = async () => {
  const store = new ChunkStore(root);
  const groups = await readdir(store.chunks);
  return (await Promise.all(groups.map((group) => readdir(join(store.chunks, group))))).flat();
};

test('lists a backup once it is finished and reads its files through the manifest', async () => {
  const snapshot = await backUp(100, ['one', 'two']);
  expect(await listSnapshots(root)).toEqual([]);
  await snapshot.finish();
  await changeManifest(snapshot.folder, { notes: 'kept' });
  const [found] = await listSnapshots(root, 100);
  expect(found).toMatchObject({
    name: 'ct/100/1970-01-01T00:16:40Z',
    vmid: 100,
    notes: 'kept',
    protected: false,
  });
  const backup = await new FolderDatastore(root).open(snapshot.name);
  expect((await backup.blob('pct.conf'))?.toString()).toBe('hostname: a\n');
  const { files } = await readManifest(snapshot.folder);
  expect(files.map(({ filename }) => filename)).toEqual(['pct.conf.blob', 'root.tar.didx']);
  const index = DynamicIndex.decode(await backup.index('root.tar.didx'));
  const parts = await Promise.all(
    [...index].map(({ digest }) => snapshot.store.read(digest.toString('hex'))),
  );
  expect(Buffer.concat(parts).toString()).toBe('onetwo');
  await writeFile(snapshot.store.path(hash(Buffer.from('one'))), await encodeBlob(hello));
  await expect(snapshot.store.read(hash(Buffer.from('one')))).rejects.toThrow(/is damaged/);
});

test('keeps backup timestamps increasing when the clock goes backwards', async () => {
  await (await backUp(100, ['one'], 5000)).finish();
  await (await backUp(100, ['one'], 3000)).finish();
  expect((await listSnapshots(root)).map(({ time }) => time)).toEqual([5000, 5001]);
});

test('garbage-collects unreferenced chunks but keeps those that a running backup relies on', async () => {
  const first = await backUp(100, ['shared', 'first']);
  await first.finish();
  await (await backUp(101, ['shared', 'second'])).finish();
  expect(await collectGarbage(root)).toEqual({ chunks: 0, bytes: 0, waitsFor: [] });
  const running = await backUp(102, ['first', 'new']);
  // Simulate a backup that has not written its index yet, so the chunks it relies on are unknown.
  const late = await readFile(join(running.folder, 'root.tar.didx'));
  await rm(join(running.folder, 'root.tar.didx'));
  await removeSnapshot(root, first.name);
  expect((await collectGarbage(root)).waitsFor).toEqual([running.name]);
  expect((await running.store.read(hash(Buffer.from('first')))).toString()).toBe('first');
  await writeFile(join(running.folder, 'root.tar.didx'), late);
  await running.finish();
  expect(await collectGarbage(root)).toMatchObject({ chunks: 0, waitsFor: [] });
  expect((await stored()).length).toBe(4);
  await removeSnapshot(root, running.name);
  expect(await collectGarbage(root)).toMatchObject({ chunks: 2, waitsFor: [] });
  expect((await stored()).sort()).toEqual([hash(Buffer.from('shared')), hash(Buffer.from('second'))].sort());
  expect(await running.store.collections()).toEqual([]);
});

test('restores a trashed chunk when a new backup needs it', async () => {
  const first = await backUp(100, ['one']);
  await first.finish();
  const holding = await backUp(101, ['two']);
  await removeSnapshot(root, first.name);
  await collectGarbage(root);
  expect(await stored()).toEqual([hash(Buffer.from('two'))]);
  await (await backUp(102, ['one'])).finish();
  await holding.finish();
  expect(await collectGarbage(root)).toMatchObject({ chunks: 0, waitsFor: [] });
  expect((await stored()).length).toBe(2);
});

test('a new backup leaves an unfinished backup with the same VMID and time alone', async () => {
  const other = await backUp(100, ['other']);
  await (await backUp(100, ['own'])).finish();
  await other.finish();
  expect((await listSnapshots(root)).length).toBe(2);
});

test('keeps and lists a backup that has lost its manifest', async () => {
  const old = await backUp(100, ['old']);
  await old.finish();
  await rm(join(old.folder, 'index.json.blob'));
  await utimes(old.folder, 0, 0);
  await (await backUp(100, ['new'], 2000)).finish();
  expect(await listSnapshots(root)).toMatchObject([{ unreadable: 'it has no manifest' }, { time: 2000 }]);
});

test('an unreadable guest directory does not hide the backups of other guests', async () => {
  await (await backUp(100, ['one'])).finish();
  await symlink('101', join(root, 'ct/101'));
  expect(await listSnapshots(root, 101)).toMatchObject([
    { vmid: 101, unreadable: expect.stringMatching(/ELOOP/) },
  ]);
  expect(await listSnapshots(root)).toContainEqual(expect.objectContaining({ vmid: 100 }));
});

test('deletes no chunks when garbage collection cannot read an index', async () => {
  const first = await backUp(100, ['one']);
  await first.finish();
  const second = await backUp(101, ['two']);
  await second.finish();
  await writeFile(join(second.folder, 'root.tar.didx'), 'rubbish');
  await removeSnapshot(root, first.name);
  await expect(collectGarbage(root)).rejects.toThrow(/damaged/);
  expect((await stored()).length).toBe(2);
});

/** Replaces a file with a symlink loop, so that every access fails with an error other than ENOENT, even for root. */
async function makeUnreadable(path: string): Promise<void> {
  await rm(path, { force: true });
  await symlink(basename(path), path);
}

test.each(['chunk', 'index'])('verification changes nothing when the %s cannot be read', async (part) => {
  const backup = await backUp(100, ['one']);
  await backup.finish();
  const digest = hash(Buffer.from('one'));
  await makeUnreadable(part === 'chunk' ? backup.store.path(digest) : join(backup.folder, 'root.tar.didx'));
  const options = { upid: 'UPID:test', signal: new AbortController().signal, onProgress: () => {} };
  const opened = await new FolderDatastore(root).open(backup.name);
  await expect(verifyBackup(opened, options)).rejects.toThrow(/Nothing was changed/);
  expect(await stored()).toEqual([digest]);
  expect((await listSnapshots(root))[0]?.verified).toBeUndefined();
});

test('a backup with an unreadable manifest is not removed as unfinished', async () => {
  const backup = await backUp(100, ['one']);
  await backup.finish();
  await makeUnreadable(join(backup.folder, 'index.json.blob'));
  await (await backUp(100, ['two'], 2000)).finish();
  expect(await readdir(backup.folder)).toContain('root.tar.didx');
});

test('a backup with an unreadable protection marker is listed as unreadable', async () => {
  const backup = await backUp(100, ['one']);
  await backup.finish();
  await makeUnreadable(join(backup.folder, '.protected'));
  expect(await listSnapshots(root)).toMatchObject([{ unreadable: expect.stringMatching(/ELOOP/) }]);
});

const one = hash(Buffer.from('one'));
const verify = async (name: string, key?: DataKey) =>
  verifyBackup(await new FolderDatastore(root, { key }).open(name), {
    upid: 'UPID:test',
    signal: new AbortController().signal,
    onProgress: () => {},
  });
const previousIndex = async (vmid: number) =>
  (await new FolderDatastore(root).begin({ type: 'ct', vmid, time: 1 })).previous('root.tar.didx');

/** Flips a bit without changing the size or the times of the file, as a failing disk does. */
async function flipBit(path: string, offset: number): Promise<void> {
  const [data, { atime, mtime }] = [await readFile(path), await stat(path)];
  data[offset] = (data[offset] ?? 0) ^ 1;
  await writeFile(path, data);
  await utimes(path, atime, mtime);
}

test.each([
  [0, 'an interrupted'],
  [13, 'an interrupted'],
  [0, 'a finished'],
  [13, 'a finished'],
])('replaces a chunk of %i bytes that %s backup left behind', async (size, kind) => {
  const first = await backUp(100, ['one']);
  if (kind === 'a finished') await first.finish();
  await truncate(first.store.path(one), size);
  expect(await previousIndex(100)).toBeUndefined();
  const second = await backUp(100, ['one']);
  await second.finish();
  expect(await verify(second.name)).toEqual([]);
  expect(await previousIndex(100)).toBeDefined();
});

test('marks every chunk of a long index as used, and notices that the last one is gone', async () => {
  const texts = Array.from({ length: 130 }, (_, number) => `chunk ${number}`);
  const first = await backUp(100, texts);
  await first.finish();
  const last = first.store.path(hash(Buffer.from('chunk 129')));
  await utimes(last, 1, (await stat(last)).mtime);
  expect(await previousIndex(100)).toBeDefined();
  expect((await stat(last)).atimeMs).toBeGreaterThan(1000);
  const running = await backUp(101, texts);
  await rm(last);
  expect(await previousIndex(100)).toBeUndefined();
  await expect(running.finish()).rejects.toThrow(basename(last));
});

test.each([1, 65_537, chunkSize])('computes the digest of %i zeros with and without a key', async (size) => {
  for (const used of [undefined, key])
    expect(zerosDigest(size, used)).toEqual(await digestOf(Buffer.alloc(size), used));
});

test('checks the chunks of an earlier version once and does not write them again', async () => {
  const first = await backUp(100, ['one']);
  await first.finish();
  await utimes(first.store.path(one), 1, 1);
  const { ino } = await stat(first.store.path(one));
  await (await backUp(100, ['one'])).finish();
  expect((await stat(first.store.path(one))).ino).toBe(ino);
  expect(await previousIndex(100)).toBeDefined();
});

test('after a failed verification, no guest builds on an index that shares the chunk', async () => {
  const old = await backUp(100, ['one']);
  await old.finish();
  for (const vmid of [100, 101]) await (await backUp(vmid, ['one', 'two'])).finish();
  const running = await backUp(102, ['one']);
  await flipBit(old.store.path(one), 13);
  expect(await verify(old.name)).toEqual(['root.tar.didx']);
  expect([await previousIndex(100), await previousIndex(101)]).toEqual([undefined, undefined]);
  await expect(running.finish()).rejects.toThrow(/Run the backup again/);
  await (await backUp(100, ['one'])).finish();
  expect(await verify(old.name)).toEqual([]);
  expect(await previousIndex(101)).toBeDefined();
});

test('after a failed restore, neither retention nor the next backup relies on the corrupt chunk', async () => {
  const old = await backUp(100, ['one']);
  await old.finish();
  await flipBit(old.store.path(one), 13);
  const corrupt = await readFile(old.store.path(one));
  const backup = await new FolderDatastore(root).open(old.name);
  await expect(backup.chunk(one)).rejects.toThrow(/damaged/);
  expect(await readFile(old.store.path(one))).toEqual(corrupt);
  expect(await backup.findGoneChunk?.([one])).toBe(one);
  expect(await previousIndex(100)).toBeUndefined();
  await (await backUp(100, ['one'])).finish();
  expect(await verify(old.name)).toEqual([]);
});

test('verification reports a corrupt IV as damage and not as a missing key', async () => {
  const backup = await backUp(100, ['one'], 1000, key);
  await backup.finish();
  await flipBit(backup.store.path(keyedDigest('one', key)), 13);
  expect(await verify(backup.name, key)).toEqual(['root.tar.didx']);
});

test('garbage collection does not move an empty chunk back over its replacement', async () => {
  const lost = await backUp(100, ['one']);
  await truncate(lost.store.path(one), 0);
  // This backup lists the trash before the empty chunk is moved there.
  const running = await backUp(100, ['two'], 2000);
  await collectGarbage(root);
  const files = await running.beginIndex('more');
  const index = new DynamicIndex();
  index.add((await addChunk(files, Buffer.from('one'))).digest, 3);
  await files.finish(index);
  await running.finish();
  await collectGarbage(root);
  expect(await verify(running.name)).toEqual([]);
});

test('garbage collection recovers from a truncated state file and discards an abandoned backup', async () => {
  const first = await backUp(100, ['one']);
  await first.finish();
  const stale = await backUp(101, ['two']);
  await removeSnapshot(root, first.name);
  await collectGarbage(root);
  const [collection = ''] = await stale.store.collections();
  await truncate(join(stale.store.trash, collection, 'waiting.json'), 5);
  expect((await collectGarbage(root)).waitsFor).toEqual([stale.name]);
  await writeFile(join(stale.folder, '.alive'), '2020-01-01T00:00:00.000Z');
  expect(await collectGarbage(root)).toMatchObject({ chunks: 2, waitsFor: [], discarded: [stale.name] });
  await expect(stale.finish()).rejects.toThrow();
  expect(await listSnapshots(root)).toEqual([]);
});

test('garbage collection keeps an old backup that has lost its manifest, and does not wait for it', async () => {
  const [damaged, removed] = [await backUp(100, ['one']), await backUp(101, ['two'])];
  for (const backup of [damaged, removed]) await backup.finish();
  await rm(join(damaged.folder, 'index.json.blob'));
  await utimes(damaged.folder, 1000, 1000);
  await removeSnapshot(root, removed.name);
  expect(await collectGarbage(root)).toMatchObject({ chunks: 1, waitsFor: [] });
  expect(await stored()).toEqual([one]);
  expect(await readdir(damaged.folder)).toContain('root.tar.didx');
});
