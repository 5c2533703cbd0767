/** Tests how much of a container backup file restore reads, and what it does with damaged data. */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';
import { DataKey } from '../../../storage/datastore/data-key.ts';
import { FolderDatastore } from '../../../storage/datastore/folder-datastore.ts';
import { uniqueDigests } from '../../../storage/datastore/index-file.ts';
import { StreamWriter } from '../../../storage/datastore/stream.ts';
import { modeTypes } from '../../../util/tar-stream/file-entry.ts';
import type { BackupSource } from '../../core/source.ts';
import { containerFiles } from '../container-files.ts';
import { nameHash, numbers, record, tailMarker } from '../pxar/format.ts';
import { tarOptions } from '../write-tar.ts';
import { TarIndex } from './tar-index.ts';
import { openTarTree } from './tar-tree.ts';
import { storeTar } from './testing/stored-tar.ts';

const { signal } = new AbortController();
const mib = 1024 ** 2;
let folder: string;
const at = (path: string) => join(folder, path);

beforeAll(() => {
  folder = fs.mkdtempSync('/tmp/ryokan-browse-');
  for (const name of ['bulk', 'etc', 'var']) fs.mkdirSync(at(`tree/${name}`), { recursive: true });
  for (let number = 0; number < 40; number++) fs.writeFileSync(at(`tree/bulk/${number}`), randomBytes(mib));
  fs.writeFileSync(at('tree/etc/motd'), 'welcome');
  fs.utimesSync(at('tree/etc/motd'), new Date(-300_000), new Date(-300_000));
  fs.linkSync(at('tree/etc/motd'), at('tree/var/link'));
  execFileSync('mkfifo', [at('tree/var/pipe')]);
  fs.writeFileSync(
    at('a.tar'),
    execFileSync('tar', [...tarOptions, '.'], { cwd: at('tree'), maxBuffer: 64 * mib }),
  );
});
afterEach(() => void vi.restoreAllMocks());
afterAll(() => fs.rmSync(folder, { recursive: true }));

const list = (backup: BackupSource, place: string) => containerFiles.list(folder, { backup, place, signal });
const motd = { type: 'file', size: 7, time: -300 };

async function download(backup: BackupSource, place: string): Promise<string> {
  const file = fs.openSync(at('download'), 'w');
  await containerFiles.extract(folder, { backup, place, signal }, { file }).finally(() => fs.closeSync(file));
  return fs.readFileSync(at('download'), 'latin1');
}

test('lists a directory from the catalog alone, and reads only the chunks on the way to a file', async () => {
  const backup = await storeTar(at('pxar'), at('a.tar'), 'pxar');
  const chunk = vi.spyOn(backup, 'chunk');
  expect(await list(backup, 'bulk')).toHaveLength(40);
  expect(chunk).toHaveBeenCalledTimes(1);
  chunk.mockClear();
  expect(await download(backup, 'var/link')).toBe('welcome');
  expect(chunk.mock.calls.length).toBeLessThanOrEqual(2);
  expect(await list(backup, 'var')).toMatchObject([{ name: 'link', ...motd }, { type: 'other' }]);
  await expect(list(backup, 'etc/motd')).rejects.toMatchObject({ code: 'not-found' });
});

test('lists a directory from the archive if the catalog is unreadable', async () => {
  const backup = await storeTar(at('damaged'), at('a.tar'), 'pxar');
  const lost = uniqueDigests(await backup.index('catalog.pcat1.didx'));
  const chunk = backup.chunk.bind(backup);
  vi.spyOn(backup, 'chunk').mockImplementation((digest) =>
    lost.includes(digest) ? Promise.reject(new Error('lost')) : chunk(digest),
  );
  expect(await list(backup, 'var')).toMatchObject([{ name: 'link', ...motd }, { type: 'other' }]);
});

test('browses an encrypted split archive whose lookup table counts the file contents, or has a wrong hash', async () => {
  const datastore = new FolderDatastore(at('split'), { key: DataKey.create() });
  const created = await datastore.begin({ type: 'ct', vmid: 100, time: 1 });
  const entry = (mode: number) => record('entry', numbers(mode, 0, 0, 0, 0));
  const file = (name: string) =>
    Buffer.concat([
      record('filename', Buffer.from(`${name}\0`)),
      entry(modeTypes.file),
      record('payloadRef', numbers(0, 5)),
    ]);
  const { length } = file('a');
  const table = numbers(
    nameHash(Buffer.from('a')),
    2 * length,
    length + 5,
    0,
    length,
    length + 5,
    tailMarker,
    0,
    88,
  );
  const streams = {
    'root.mpxar': [
      record('version', numbers(2)),
      entry(modeTypes.folder),
      file('a'),
      file('b'),
      record('goodbye', table),
    ],
    'root.ppxar': [record('payload', Buffer.from('hello'))],
  };
  for (const [name, parts] of Object.entries(streams)) {
    const index = await created.beginIndex(name);
    const writer = new StreamWriter(index);
    await writer.write(Buffer.concat(parts));
    await writer.finish();
    await index.finish(writer.index);
  }
  await created.finish();
  const backup = await datastore.open(created.name);
  expect(await list(backup, '')).toMatchObject([
    { name: 'a', size: 5 },
    { name: 'b', size: 5 },
  ]);
  expect([await download(backup, 'a'), await download(backup, 'b')]).toEqual(['hello', 'hello']);
});

test('scans an archive once for concurrent and later requests, and again after it was replaced', async () => {
  const scans = vi.spyOn(TarIndex.prototype, 'withChecksums');
  execFileSync('zstd', ['-1q', at('a.tar')]);
  const backup = at('a.tar.zst');
  await Promise.all([list(backup, ''), list(backup, 'bulk')]);
  expect(await list(backup, 'var')).toMatchObject([{ name: 'link', ...motd }, { type: 'other' }]);
  expect(await download(backup, 'var/link')).toBe('welcome');
  expect(await download(backup, 'bulk/1')).toBe(fs.readFileSync(at('tree/bulk/1'), 'latin1'));
  expect(scans).toHaveBeenCalledTimes(1);
  execFileSync('tar', ['--zstd', '-cf', backup, '-C', at('tree'), 'etc/motd']);
  expect(await list(backup, '')).toEqual([{ name: 'etc', type: 'folder', size: 0 }]);
});

test('refuses a file whose data was damaged after the archive had been scanned', async () => {
  fs.copyFileSync(at('a.tar'), at('b.tar'));
  const tree = await openTarTree(at('b.tar'), signal);
  const bytes = fs.readFileSync(at('b.tar'));
  bytes.write('W', bytes.lastIndexOf('welcome'));
  fs.writeFileSync(at('b.tar'), bytes);
  await expect(tree.read(['etc/motd'], () => {})).rejects.toThrow(/damaged/);
});
