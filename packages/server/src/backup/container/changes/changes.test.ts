/**
 * Checks that an archive which reuses unchanged files is byte-identical to an archive created by reading all
 * files.
 *
 * @module-tag safety
 */
import { createReadStream } from 'node:fs';
import {
  appendFile,
  chmod,
  link,
  mkdir,
  mkdtemp,
  readFile,
  rename,
  rm,
  symlink,
  writeFile,
} from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { run } from '../../../host/process/exec.ts';
import { ChunkStore } from '../../../storage/datastore/chunk-store.ts';
import { FolderDatastore } from '../../../storage/datastore/folder-datastore.ts';
import { DynamicIndex } from '../../../storage/datastore/index-file.ts';
import { StoredStream } from '../../../storage/datastore/stored-stream.ts';
import { StreamWriter } from '../../../storage/datastore/stream.ts';
import { ByteReader } from '../../../util/byte-reader.ts';
import { Catalog } from '../pxar/catalog.ts';
import { writePxar } from '../pxar/writer.ts';
import { journalName, readJournal } from './journal.ts';
import { ContainerChanges, lastArchiveIn, namesFile } from './last-archive.ts';
import { isBefore } from './unchanged.ts';

let folder: string;
let tree: string;
let time = 1000;
beforeEach(async () => {
  folder = await mkdtemp('/tmp/ryokan-changes-');
  tree = join(folder, 'tree');
  await mkdir(tree);
});
afterEach(() => rm(folder, { recursive: true }));

/** Returns deterministic pseudo-random data that contains no duplicate chunks. */
function noise(size: number, seed: number): Buffer {
  const data = Buffer.alloc(size);
  let value = seed;
  for (let place = 0; place + 4 <= size; place += 4) {
    value = (Math.imul(value, 1664525) + 1013904223) >>> 0;
    data.writeUInt32LE(value, place);
  }
  return data;
}

interface BackupResult {
  readonly name: string;
  /** Contents of the archive (`bytes`) and of its catalog (`listed`). */
  readonly bytes: Buffer;
  readonly listed: Buffer;
  /** Paths that tar read (`read`) and number of new bytes in the datastore (`stored`). */
  readonly read: readonly string[];
  readonly stored: number;
}

/**
 * Backs up the test tree. If `change` is given, the backup reads from a copy, and `change` modifies the
 * original files in the meantime.
 */
async function backUp(
  last?: string,
  exclude: readonly string[] = [],
  change?: () => Promise<void>,
  minPartBytes?: number,
): Promise<BackupResult> {
  const root = change ? join(folder, 'copy') : tree;
  if (change) await run('cp', ['--archive', tree, root]);
  const datastore = new FolderDatastore(join(folder, 'store'));
  const backup = await datastore.begin({ type: 'ct', vmid: 100, time: ++time });
  const names = ['root.pxar', 'catalog.pcat1', journalName];
  const indexes = await Promise.all(names.map((name) => backup.beginIndex(name)));
  const [files, list, notes] = indexes.map((index) => new StreamWriter(index)) as [
    StreamWriter,
    StreamWriter,
    StreamWriter,
  ];
  const catalog = new Catalog(list);
  await catalog.begin('root.pxar.didx');
  const known =
    last === undefined ? undefined : await lastArchiveIn(await datastore.open(last), 'root.pxar', exclude);
  const changes = new ContainerChanges(known, exclude, files, notes);
  const chosen = join(folder, `chosen${time}`);
  const { signal } = new AbortController();
  await changes.find(tree, chosen, signal, minPartBytes);
  await changes.confirm(signal);
  await change?.();
  const tar = join(folder, 'tar');
  const options = ['--format=posix', '--sparse', '--pax-option=delete=atime,delete=ctime', `--file=${tar}`];
  const which = ['--no-recursion', '--null', `--files-from=${join(chosen, namesFile)}`];
  await run('tar', ['--create', ...options, `--directory=${root}`, ...which]);
  await writePxar(new ByteReader(createReadStream(tar)), files, catalog, changes);
  await changes.finish();
  await changes.close();
  for (const [number, writer] of [files, list, notes].entries()) {
    await writer.finish();
    await indexes[number]?.finish(writer.index);
  }
  await backup.finish();
  const stored = await datastore.open(backup.name);
  const content = (writer: StreamWriter) => new StoredStream(stored, writer.index).read(0, writer.index.size);
  return {
    name: backup.name,
    stored: files.stored,
    bytes: await content(files),
    listed: await content(list),
    read: (await readFile(join(chosen, namesFile), 'utf8')).split('\0').filter(Boolean),
  };
}

/**
 * Waits until the files are old enough to be reused. A file modified within the last second always counts as
 * changed in the next backup, because a second write might not update its timestamp.
 */
const waitForSettledTimestamps = () => sleep(1100);

test('reads no unchanged file between scattered changes if parts of any size are reused', async () => {
  for (let file = 0; file < 60; file++) {
    await mkdir(join(tree, `${file % 6}/${file % 4}`), { recursive: true });
    await writeFile(join(tree, `${file % 6}/${file % 4}/${file}`), noise(50_000, file));
  }
  await waitForSettledTimestamps();
  const first = await backUp();
  for (const path of ['0/0/24', '3/1/9']) await appendFile(join(tree, path), 'more');
  await rm(join(tree, '5/3/11'));
  const next = await backUp(first.name, [], undefined, 0);
  expect(next.read).toEqual(['.', './0', './0/0', './0/0/24', './3', './3/1', './3/1/9', './5', './5/3']);
  const full = await backUp();
  expect([next.bytes.equals(full.bytes), next.listed.equals(full.listed)]).toEqual([true, true]);
});

test('reads only changed files and produces the same archive as a full read', async () => {
  for (const [number, name] of ['bin', 'etc', 'lib', 'lib/deep', 'lib.d', 'srv'].entries()) {
    await mkdir(join(tree, name), { recursive: true });
    const size = name === 'lib' ? 1_500_000 : 200_000;
    for (const file of ['a', 'b', 'c'])
      await writeFile(join(tree, name, file), noise(size, 10 * number + file.charCodeAt(0)));
  }
  await symlink('a', join(tree, 'etc/link'));
  await link(join(tree, 'srv/a'), join(tree, 'srv/twin'));
  await mkdir(join(tree, 'srv/empty'));
  await waitForSettledTimestamps();
  const first = await backUp();
  expect(first.read).toHaveLength(28);
  const same = await backUp(first.name);
  expect(same.bytes.equals(first.bytes)).toBe(true);
  expect(same.listed.equals(first.listed)).toBe(true);
  expect(same.stored).toBe(0);
  // A file with hard links is read every time, and so is its parent directory.
  expect(same.read.filter((name) => !name.startsWith('./srv'))).toEqual(['.']);
  expect(same.read).toContain('./srv/twin');

  await appendFile(join(tree, 'lib/deep/b'), 'more');
  await chmod(join(tree, 'bin/c'), 0o600);
  await rename(join(tree, 'etc/b'), join(tree, 'etc/d'));
  await rm(join(tree, 'lib.d/c'));
  await writeFile(join(tree, 'lib/new'), 'new');
  await waitForSettledTimestamps();
  const next = await backUp(same.name);
  const whole = await backUp();
  expect(next.bytes.equals(whole.bytes)).toBe(true);
  expect(next.listed.equals(whole.listed)).toBe(true);
  for (const name of ['./lib/deep/b', './bin/c', './etc/d', './lib/new']) expect(next.read).toContain(name);
  expect(next.read).not.toContain('./lib/a');
  // The next backup can reuse parts that the previous backup had already reused from an older archive.
  const after = await backUp(next.name);
  expect(after.bytes.equals(whole.bytes)).toBe(true);
  expect(after.read.filter((name) => !name.startsWith('./srv'))).toEqual(['.']);
}, 30_000);

test('rereads files that were modified just before the last backup or excluded from it', async () => {
  await writeFile(join(tree, 'a'), noise(5_000_000, 1));
  await writeFile(join(tree, 'b'), noise(5_000_000, 2));
  const first = await backUp();
  await waitForSettledTimestamps();
  const second = await backUp(first.name, ['b']);
  expect(second.read).toEqual(['.', './a']);
  expect(second.bytes.length).toBeLessThan(6_000_000);
  const third = await backUp(second.name, ['b']);
  expect(third.read).toEqual(['.']);
  expect(third.bytes.equals(second.bytes)).toBe(true);
  const fourth = await backUp(third.name);
  expect(fourth.read).toEqual(['.', './a', './b']);
  expect(fourth.bytes.equals(first.bytes)).toBe(true);
}, 30_000);

test.each([
  ['.*', ['./srv/.git']],
  ['/srv/*/cache', ['./srv/a/cache']],
  ['/srv/**/cache', ['./srv/a/b/cache', './srv/a/cache']],
  ['b/', ['./srv/a/b/cache']],
  ['日本*', ['./srv/日本語']],
])(
  'excludes only the matches of %s and the lost+found of the volume',
  async (pattern, excluded) => {
    for (const path of [
      'lost+found',
      'srv/.git',
      'srv/a/b/cache',
      'srv/a/cache',
      'srv/lost+found',
      'srv/日本語',
    ])
      await mkdir(join(tree, path), { recursive: true });
    const [all, { read }] = [await backUp(), await backUp(undefined, [pattern])];
    expect(all.read.filter((path) => path.endsWith('lost+found'))).toEqual(['./srv/lost+found']);
    expect(all.read.filter((path) => !read.includes(path))).toEqual(excluded);
  },
  30_000,
);

test('reuses files from a backup of a temporary copy, unless the original files have changed since', async () => {
  for (const [seed, name] of ['a', 'b'].entries()) await writeFile(join(tree, name), noise(5_000_000, seed));
  await waitForSettledTimestamps();
  const first = await backUp(undefined, [], () => appendFile(join(tree, 'b'), 'more'));
  expect(first.bytes.includes('more')).toBe(false);
  await waitForSettledTimestamps();
  const second = await backUp(first.name);
  expect(second.read).toEqual(['.', './b']);
  expect(second.bytes.equals((await backUp()).bytes)).toBe(true);
}, 30_000);

test('rereads the files of directories that were swapped while the backup read its copy', async () => {
  for (const [seed, name] of ['live', 'next'].entries()) {
    await mkdir(join(tree, name));
    await writeFile(join(tree, name, 'app'), noise(5_000_000, seed));
  }
  // Names that are not UTF-8 must be reused under the same bytes.
  for (const byte of [0xa0, 0xa2])
    await writeFile(Buffer.concat([Buffer.from(`${tree}/`), Buffer.of(0x82, byte)]), noise(3_000_000, byte));
  await waitForSettledTimestamps();
  const first = await backUp(undefined, [], async () => {
    await rename(join(tree, 'live'), join(tree, 'old'));
    await rename(join(tree, 'next'), join(tree, 'live'));
  });
  const [second, whole] = [await backUp(first.name), await backUp()];
  expect(second.read).toEqual(['.', './live', './live/app', './old', './old/app']);
  expect([second.bytes.equals(whole.bytes), second.listed.equals(whole.listed)]).toEqual([true, true]);
}, 30_000);

test('reads all files if the last journal is corrupt, and writes an intact one', async () => {
  await writeFile(join(tree, 'a'), 'data');
  const first = await backUp();
  const datastore = new FolderDatastore(join(folder, 'store'));
  const index = await (await datastore.open(first.name)).index(`${journalName}.didx`);
  for (const { digest } of DynamicIndex.decode(index)) {
    const path = new ChunkStore(datastore.place).path(digest.toString('hex'));
    await writeFile(path, (await readFile(path)).fill(7, 12));
  }
  const second = await backUp(first.name);
  expect(second.read).toEqual(['.', './a']);
  expect(second.bytes.equals(first.bytes)).toBe(true);
  expect(await lastArchiveIn(await datastore.open(second.name), 'root.pxar', [])).toBeDefined();
}, 30_000);

test('reads the files again if a partly reused chunk is corrupt, and does not refer to that chunk', async () => {
  await writeFile(join(tree, 'a'), noise(5_000_000, 1));
  await waitForSettledTimestamps();
  const first = await backUp();
  const datastore = new FolderDatastore(join(folder, 'store'));
  const chunksOf = async ({ name }: BackupResult) =>
    [...DynamicIndex.decode(await (await datastore.open(name)).index('root.pxar.didx'))].map(({ digest }) =>
      digest.toString('hex'),
    );
  const [corrupt = ''] = await chunksOf(first);
  const path = new ChunkStore(datastore.place).path(corrupt);
  await writeFile(path, (await readFile(path)).fill(7, 12));
  const second = await backUp(first.name);
  expect(second.read).toEqual(['.', './a']);
  expect(second.bytes.equals(first.bytes)).toBe(true);
  expect(await chunksOf(second)).not.toContain(corrupt);
  // The first backup is repaired.
  await (await datastore.open(first.name)).chunk(corrupt);
  expect((await backUp(second.name)).read).toEqual(['.']);
}, 60_000);

test('ignores a journal without a version, whose archive may have mangled names', async () => {
  async function* journal() {
    yield Buffer.from('[]\n["","folder 4096 1 1 2",56]\n[40]\n');
  }
  expect((await readJournal(journal(), []).next()).done).toBe(true);
});

test('sorts a directory and all its contents before its next sibling', () => {
  const paths = ['a-b', 'a/b', 'a', 'a.b', 'a/b/c', 'ab', ''];
  const sorted = paths.sort((path, other) => (isBefore(path, other) ? -1 : 1));
  expect(sorted).toEqual(['', 'a', 'a/b', 'a/b/c', 'a-b', 'a.b', 'ab']);
});
