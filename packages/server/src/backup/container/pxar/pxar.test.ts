/** Tests the conversion from tar to pxar and back against a known-good archive and GNU tar. */

import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { link, mkdir, mkdtemp, rm, stat, symlink, truncate, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { run } from '../../../host/process/exec.ts';
import { FolderDatastore } from '../../../storage/datastore/folder-datastore.ts';
import { DynamicIndex } from '../../../storage/datastore/index-file.ts';
import { StoredStream } from '../../../storage/datastore/stored-stream.ts';
import { StreamWriter } from '../../../storage/datastore/stream.ts';
import { ByteReader } from '../../../util/byte-reader.ts';
import { tarEnd, tarPadding } from '../../../util/tar.ts';
import type { FileEntry } from '../../../util/tar-stream/file-entry.ts';
import { modeTypes } from '../../../util/tar-stream/file-entry.ts';
import { tarHeader } from '../../../util/tar-stream/tar-writer.ts';
import { xattrKeywordOf } from '../../../util/tar-stream/xattr-name.ts';
import { AclReader } from './acl.ts';
import { Catalog } from './catalog.ts';
import { asTree, nameHash, numbers, record, unset } from './format.ts';
import { filesAsTar, readPxar } from './reader.ts';
import { writePxar } from './writer.ts';

let folder: string;
beforeEach(async () => {
  folder = await mkdtemp('/tmp/ryokan-pxar-');
});
afterEach(() => rm(folder, { recursive: true }));

const facts = (path: string, type: FileEntry['type'], mode: number, size = 0): FileEntry => ({
  path,
  type,
  mode,
  size,
  uid: 0,
  gid: 0,
  link: '',
  device: { major: 0, minor: 0 },
  xattrs: new Map(),
  time: { seconds: 1_700_000_000, nanoseconds: 0 },
});

class Memory {
  readonly parts: Buffer[] = [];
  taken = 0;
  async write(bytes: Buffer) {
    this.parts.push(Buffer.from(bytes));
    this.taken += bytes.length;
  }
  zeros(length: number) {
    return this.write(Buffer.alloc(length));
  }
}

async function* tarOf(...files: readonly [FileEntry, string?][]): AsyncGenerator<Buffer> {
  for (const [entry, content = ''] of files) {
    yield tarHeader(entry, content === '' ? [] : [{ offset: 0, length: content.length }]);
    yield Buffer.from(content);
    yield tarPadding(content.length);
  }
  yield tarEnd;
}

test('writes an archive that matches the reference byte for byte', async () => {
  const [output, list] = [new Memory(), new Memory()];
  const catalog = new Catalog(list);
  await catalog.begin('root.pxar.didx');
  const files = tarOf([facts('', 'folder', 0o755)], [facts('a', 'file', 0o644, 5), 'hello']);
  await writePxar(new ByteReader(files), output, catalog);
  const archive = Buffer.concat(output.parts);
  expect(nameHash(Buffer.from('a')).toString(16).padStart(16, '0')).toBe('0c26e9067c2c7bcf');
  expect(asTree([0, 1, 2, 3, 4])).toEqual([3, 1, 4, 0, 2]);
  expect(archive.length).toBe(215);
  expect(createHash('sha256').update(archive).digest('hex')).toBe(
    'e62809cef51c828ac576b8df35186a26a8c8f33be53aa752a2d71ce7cad1ce13',
  );
  // The catalog consists of the magic number, a directory that lists the file `a`, a root directory that
  // lists the archive, and the offset of that root directory.
  const names = Buffer.concat(list.parts).toString('latin1');
  expect([names.includes('f\x01a\x05'), names.includes('d\x0eroot.pxar.didx')]).toEqual([true, true]);
});

/** Newer clients store containers this way, with metadata in one stream and file contents in another. */
test('reads a split archive whose file contents are in a second stream', async () => {
  const store = await new FolderDatastore(folder).begin({ type: 'ct', vmid: 100, time: 1 });
  const put = async (name: string, ...parts: readonly Buffer[]) => {
    const target = await store.beginIndex(name);
    const writer = new StreamWriter(target);
    await writer.write(Buffer.concat(parts));
    await writer.finish();
    await target.finish(writer.index);
    return writer.index;
  };
  const entry = (mode: number) => {
    const content = Buffer.alloc(40);
    content.writeBigUInt64LE(BigInt(mode));
    return record('entry', content);
  };
  const marker = Buffer.alloc(16);
  const contents = await put('root.ppxar', marker, record('payload', Buffer.from('hello')));
  const names = await put(
    'root.mpxar',
    ...[record('version', numbers(2)), record('prelude', Buffer.from('{}')), entry(modeTypes.folder | 0o755)],
    ...[
      record('filename', Buffer.from('a\0')),
      entry(modeTypes.file | 0o600),
      record('payloadRef', numbers(16, 5)),
    ],
    ...[
      record('filename', Buffer.from('s\0')),
      entry(modeTypes.socket | 0o600),
      record('goodbye', Buffer.alloc(72)),
    ],
  );
  await store.finish();
  const backup = await new FolderDatastore(folder).open(store.name);
  const [meta, data] = [new StoredStream(backup, names), new StoredStream(backup, contents)];
  const parts: Buffer[] = [];
  for await (const part of filesAsTar(readPxar(meta, data))) parts.push(part);
  await writeFile(join(folder, 'a.tar'), Buffer.concat(parts));
  expect((await run('tar', ['-tf', join(folder, 'a.tar')])).stdout).toBe('./\n./a\n');
  expect((await run('tar', ['-xOf', join(folder, 'a.tar'), './a'])).stdout).toBe('hello');
  const damaged = new StoredStream(backup, contents);
  await expect(filesAsTar(readPxar(damaged)).next()).rejects.toThrow(/damaged|ends/);
});

test('reads a directory whose lookup table is larger than any other record may be', async () => {
  const mode = Buffer.concat([numbers(modeTypes.folder | 0o755), Buffer.alloc(32)]);
  const folderStart = (name: string) => [record('filename', Buffer.from(`${name}\0`)), record('entry', mode)];
  const goodbye = (items: number) => record('goodbye', Buffer.alloc(24 * (items + 1)));
  const bytes = Buffer.concat([
    ...[record('entry', mode), ...folderStart('mail'), goodbye(700_000)],
    ...[...folderStart('var'), goodbye(0), goodbye(2)],
  ]);
  const read = async (offset: number, length: number) => bytes.subarray(offset, offset + length);
  const paths = [];
  for await (const { entry } of readPxar(
    partial<StoredStream>({
      size: bytes.length,
      read,
      readIfLoaded: () => undefined,
    }),
  ))
    paths.push(entry.path);
  expect(paths).toEqual(['', 'mail', 'var']);
});

test('reads the default ACL entries that follow an unset one', () => {
  const reader = new AclReader();
  reader.take('aclDefault', numbers(7, unset, 4, 5));
  expect(reader.texts(0o755)).toEqual({ defaultAcl: 'user::rwx\nother::r--\nmask::r-x\n' });
});

test('passes the escaped attribute names of older backups to tar unchanged', () => {
  expect(['user.rsync.%25stat', 'user.a%3Db', 'user.a=b'].map(xattrKeywordOf)).toEqual([
    'user.rsync.%25stat',
    'user.a%3Db',
    'user.a%3Db',
  ]);
});

test('preserves contents and metadata in a round trip from GNU tar to pxar and back', async () => {
  const tree = join(folder, 'tree');
  await mkdir(join(tree, 'etc/ssh/日本'), { recursive: true });
  await writeFile(join(tree, 'etc/ssh/日本/語'), 'text\n', { mode: 0o640 });
  await writeFile(join(tree, 'etc/empty'), '');
  await writeFile(join(tree, `long${'g'.repeat(180)}`), Buffer.alloc(1_500_000, 'noise'));
  await link(join(tree, 'etc/ssh/日本/語'), join(tree, 'twin'));
  await symlink('etc/ssh', join(tree, 'link'));
  await writeFile(join(tree, 'sparse'), 'begin');
  await truncate(join(tree, 'sparse'), 40 * 1024 ** 2);
  await writeFile(join(tree, 'sparse'), 'end', { flag: 'a' });
  await run('mkfifo', [join(tree, 'pipe')]);
  await run('chown', ['7:8', join(tree, 'etc/empty')]);
  await utimes(join(tree, 'etc/empty'), 1, -1.5);
  await run('setfattr', ['-n', 'user.note', '-v', 'kept', join(tree, 'etc/empty')]);
  const kept = ['--acls', '--xattrs', '--xattrs-include=*', '--numeric-owner'];
  const tar = join(folder, 'tar');
  await run('tar', ['--format=posix', '--sparse', '--sort=name', ...kept, '-C', tree, '-cf', tar, '.']);
  const store = await new FolderDatastore(join(folder, 'store')).begin({ type: 'ct', vmid: 100, time: 1 });
  const [archive, list] = [await store.beginIndex('root.pxar'), await store.beginIndex('catalog.pcat1')];
  const [output, catalogOutput] = [new StreamWriter(archive), new StreamWriter(list)];
  const catalog = new Catalog(catalogOutput);
  await catalog.begin('root.pxar.didx');
  await writePxar(new ByteReader(createReadStream(tar)), output, catalog);
  await output.finish();
  await archive.finish(output.index);
  await store.finish();
  // The hole in the sparse file takes up only a single chunk of zeros.
  expect(output.stored).toBeLessThan(2_000_000);
  const backup = await new FolderDatastore(join(folder, 'store')).open(store.name);
  const again = join(folder, 'again.tar');
  const parts: Buffer[] = [];
  for await (const part of filesAsTar(readPxar(new StoredStream(backup, output.index)))) parts.push(part);
  await writeFile(again, Buffer.concat(parts));
  expect(parts.reduce((sum, part) => sum + part.length, 0)).toBeLessThan(2 * 1024 ** 2);
  const out = join(folder, 'out');
  await mkdir(out);
  await run('tar', [...kept, '--same-owner', '-C', out, '-xpf', again]);
  const list2 = async (root: string) =>
    (await run('find', ['.', '-printf', '%P %y %m %U:%G %s %T@ %l %n\n'], { cwd: root })).stdout
      .split('\n')
      .sort();
  expect(await list2(out)).toEqual(await list2(tree));
  await run('diff', ['-r', '--exclude=pipe', tree, out]);
  const note = await run('getfattr', ['--only-values', '-n', 'user.note', join(out, 'etc/empty')]);
  expect(note.stdout).toBe('kept');
  expect((await stat(join(out, 'sparse'))).blocks * 512).toBeLessThan(20 * 1024 ** 2);
});

test.each([
  [7, 0x2e56152791b04886n],
  [8, 0xf78470de58b36b94n],
  [9, 0xfb43e053e18efc7dn],
  [255, 0x81ac758144f744fbn],
])('hashes a name of %i bytes as earlier versions did', (length, hash) => {
  expect(nameHash(Buffer.alloc(length, '日本'))).toBe(hash);
});

test('joins small files into one piece of tar, and yields it before reporting later damage', async () => {
  const files = ['a', 'b', 'c'].map((name): [FileEntry, string] => [facts(name, 'file', 0o644, 1), name]);
  const tar = () => tarOf([facts('', 'folder', 0o755)], ...files);
  const output = new Memory();
  await writePxar(new ByteReader(tar()), output, new Catalog(new Memory()));
  const truncated = Buffer.concat(output.parts).subarray(0, -1);
  const index = new DynamicIndex();
  index.add(Buffer.alloc(32), truncated.length);
  const pieces = filesAsTar(
    readPxar(new StoredStream({ chunk: async () => truncated, zeros: () => [] }, index)),
  );
  expect((await pieces.next()).value).toEqual((await buffer(tar())).subarray(0, -tarEnd.length));
  await expect(pieces.next()).rejects.toThrow(/damaged/);
});

test('stores hard links only to regular files, and further names of other files as copies', async () => {
  const entries = [
    facts('', 'folder', 0o755),
    facts('a', 'file', 0o644),
    { ...facts('b', 'symlink', 0o777), link: 'target' },
    facts('c', 'fifo', 0o600),
    ...['a', 'b', 'c'].map((name) => ({ ...facts(`twin-${name}`, 'hardlink', 0o644), link: name })),
  ];
  const readerOf = (parts: Buffer[]) => new ByteReader(Readable.from(parts));
  const [output, catalog] = [new Memory(), new Catalog(new Memory())];
  await catalog.begin('root.pxar.didx');
  await writePxar(
    readerOf([...entries.map((entry) => tarHeader(entry, [])), Buffer.alloc(1024)]),
    output,
    catalog,
  );
  const archive = Buffer.concat(output.parts).toString('hex');
  const count = (bytes: Buffer) => archive.split(bytes.toString('hex')).length - 1;
  expect(count(record('hardlink', Buffer.alloc(0)).subarray(0, 8))).toBe(1);
  expect(count(record('symlink', Buffer.from('target\0')))).toBe(2);
});
