/**
 * Restores files that are too large to be held in memory.
 *
 * @module-tag safety
 */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { Testbed } from '../../../api/handlers/storage/testing/storage-testbed.ts';
import { registerGuest } from '../../../guests/core/guest-store.ts';
import type { DeferredFile } from '../../../guests/lxc/template/deferred-files.ts';
import { type UnpackOptions, unpackTemplate } from '../../../guests/lxc/template/unpack.ts';
import { testServices, testTask } from '../../../node/testing/services.ts';
import type { StoredBackup } from '../../../storage/datastore/datastore.ts';
import { FolderDatastore } from '../../../storage/datastore/folder-datastore.ts';
import { StreamWriter } from '../../../storage/datastore/stream.ts';
import { ByteReader } from '../../../util/byte-reader.ts';
import type { FileEntry } from '../../../util/tar-stream/file-entry.ts';
import { containerRestorer } from '../restore-container.ts';
import { openPxar, storedFiles } from '../stored-files.ts';
import { tarOptions } from '../write-tar.ts';
import { Catalog } from './catalog.ts';
import { deferLargeFiles } from './large-files.ts';
import { type FoundFile, filesAsTar, readPxar } from './reader.ts';
import { writePxar } from './writer.ts';

const mib = 1024 ** 2;
const ids = [{ container: 0, host: 100_000, count: 65_536 }];
let folder: string;
let backup: StoredBackup;

const shell = (script: string, cwd: string) => String(execFileSync('bash', ['-ec', script], { cwd }));

/** The data has a hole of one block, and starts and ends inside a block. */
const treeScript = String.raw`
mkdir dev var
truncate -s 70000001 var/table dev/ignored setuid capable $'caf\xe9'
dd if=../random of=var/table bs=1M seek=30000001 oflag=seek_bytes conv=notrunc status=none
fallocate --punch-hole --offset 32M --length 4096 var/table
for name in var/table setuid capable $'caf\xe9'; do echo end >>"$name"; done
ln var/table var/table-link
chown 7:8 var/table; chmod 440 var/table; setfattr -n user.note -v kept var/table
touch -d @1700000000.123456789 var/table
chmod 4755 setuid; setcap cap_net_raw+ep capable`;

beforeAll(async () => {
  folder = fs.mkdtempSync('/tmp/ryokan-large-files-');
  const [tree, tar] = [join(folder, 'tree'), join(folder, 'a.tar')];
  fs.mkdirSync(tree);
  fs.writeFileSync(join(folder, 'random'), randomBytes(12 * mib));
  shell(treeScript, tree);
  fs.writeFileSync(tar, execFileSync('tar', [...tarOptions, '.'], { cwd: tree, maxBuffer: 64 * mib }));
  const datastore = new FolderDatastore(join(folder, 'store'));
  const started = await datastore.begin({ type: 'ct', vmid: 100, time: 1 });
  const index = await started.beginIndex('root.pxar');
  const output = new StreamWriter(index);
  const catalog = new Catalog({ write: async () => {} });
  await catalog.begin('root.pxar.didx');
  await writePxar(new ByteReader(fs.createReadStream(tar)), output, catalog);
  await output.finish();
  await index.finish(output.index);
  await started.finish();
  backup = await datastore.open(started.name);
});
afterAll(() => fs.rmSync(folder, { recursive: true }));

const newRoot = () => fs.mkdtempSync(join(folder, 'root'));

async function restore(root: string, more: Partial<UnpackOptions> = {}): Promise<DeferredFile[]> {
  const deferred: DeferredFile[] = [];
  const content = storedFiles(backup, { deferred });
  await unpackTemplate({
    archive: join(folder, 'backup'),
    content,
    deferred,
    isBackup: true,
    root,
    ids,
    log() {},
    ...more,
  });
  return deferred;
}

const describeFiles = (root: string) =>
  shell(
    `set -- ca* setuid var/*; stat -c '%N %a %s %y %h' "$@"; cksum "$@"; getfattr -d var/table; getcap capable`,
    root,
  );

test('restores the data, holes and metadata of large files', async () => {
  const root = newRoot();
  const deferred = await restore(root);
  expect(deferred.map(({ entry }) => entry.path)).toEqual(['caf\udce9', 'var/table']);
  expect(describeFiles(root)).toBe(describeFiles(join(folder, 'tree')));
  expect(fs.readdirSync(join(root, 'dev'))).toEqual([]);
  expect(fs.statSync(join(root, 'var/table'))).toMatchObject({ uid: 100_007, gid: 100_008 });
  const dataBytes = (tree: string) => shell('tar --format=posix --sparse -c var/table | wc -c', tree);
  expect(dataBytes(root)).toBe(dataBytes(join(folder, 'tree')));
});

test('reads each chunk of a large file once', async () => {
  const reads: string[] = [];
  const counted: StoredBackup = Object.create(backup);
  counted.chunk = (digest, memory) => {
    reads.push(digest);
    return backup.chunk(digest, memory);
  };
  const deferred: DeferredFile[] = [];
  for await (const _piece of storedFiles(counted, { deferred }));
  reads.length = 0;
  await deferred.at(-1)?.read(async () => {});
  expect(reads.length).toBeGreaterThan(2);
  expect(new Set(reads).size).toBe(reads.length);
});

test('does not retain the attributes of a large file, which would keep their chunk in memory', async () => {
  const deferred: DeferredFile[] = [];
  for await (const _piece of storedFiles(backup, { deferred }));
  expect(deferred.at(-1)?.entry).toEqual({
    path: 'var/table',
    size: 70_000_005,
    time: { seconds: 1_700_000_000, nanoseconds: 123_456_789 },
  });
});

test('applies the bandwidth limit to the data of large files', async () => {
  const lengths: number[] = [];
  await restore(newRoot(), { pace: async (length) => void lengths.push(length) });
  expect(lengths.reduce((sum, length) => sum + length)).toBeGreaterThan(12 * mib);
});

test('reports that a large file does not fit on the volume', async () => {
  const root = newRoot();
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=4m', 'tmpfs', root]);
  onTestFinished(() => void execFileSync('umount', [root]));
  await expect(restore(root)).rejects.toMatchObject({ code: 'no-space' });
});

test('refuses to write through a link that has replaced a large file', async () => {
  const [root, outside] = [newRoot(), join(folder, 'outside')];
  fs.writeFileSync(outside, 'kept');
  fs.symlinkSync(outside, join(root, 'link'));
  const entry = { path: 'link', size: 4, time: { seconds: 0, nanoseconds: 0 } };
  const deferred: DeferredFile[] = [{ entry, read: (write) => write(0, Buffer.from('lost')) }];
  await expect(restore(root, { deferred })).rejects.toThrow('more than once');
  expect(fs.readFileSync(outside, 'utf8')).toBe('kept');
});

/** Restores the backup followed by a copy of the entry `var/table` with the given changes. */
async function restoreWithCopy(changes: Partial<FileEntry>, more: Partial<UnpackOptions> = {}) {
  async function* files(): AsyncGenerator<FoundFile> {
    const pxar = await openPxar(backup);
    const copies: FoundFile[] = [];
    for await (const file of pxar ? readPxar(...pxar) : []) {
      yield file;
      const entry = { ...file.entry, ...changes };
      if (file.entry.path === 'var/table')
        copies.push(entry.type === 'file' ? { ...file, entry } : { entry });
    }
    yield* copies;
  }
  const deferred: DeferredFile[] = [];
  const content = filesAsTar(deferLargeFiles('backup', files(), deferred));
  return restore(newRoot(), { ...more, content, deferred });
}

test.each<[string, Partial<FileEntry>]>([
  ['another large file', {}],
  ['a setuid file', { mode: 0o4755 }],
  ['a hard link to a file', { type: 'hardlink', link: 'setuid', size: 0 }],
])('refuses a backup that replaces a large file with %s of the same size', async (_kind, changes) => {
  await expect(restoreWithCopy(changes)).rejects.toThrow("the name '/var/table' more than once");
});

test('does not try to fill a large file that tar has skipped', async () => {
  await expect(restoreWithCopy({ path: 'etc/vzdump' }, { exclude: ['./etc/vzdump'] })).resolves.toBeDefined();
});

describe.skipIf(!fs.existsSync('/dev/loop-control'))('a restore to ext4', { timeout: 120_000 }, () => {
  /** The 12 MiB of data fit on the volume, but not into half of it. */
  async function restoreContainer(reservedPercent: number) {
    const bed = await Testbed.make();
    onTestFinished(() => bed.cleanup());
    const { store, storage } = bed.services;
    await registerGuest(store, 'lxc', 'pve1', 100, 'lock: create\n', 'test');
    const rootfs = await storage.allocate('local', { vmid: 100, format: 'raw', size: 20 * mib });
    execFileSync('mkfs.ext4', ['-q', '-m', String(reservedPercent), await storage.path(rootfs)]);
    const source: StoredBackup = Object.create(backup);
    source.blob = async () => Buffer.from('rootfs: local:100/vm-100-disk-9.raw,size=1G\nunprivileged: 1\n');
    const [fractions, warnings]: [number[], string[]] = [[], []];
    const task = testTask({
      progress: (fraction) => void fractions.push(fraction),
      warn: (line) => void warnings.push(String(line)),
    });
    const options = { source, changes: { rootfs }, limit: {} };
    await containerRestorer.restoreVolumes(testServices(bed.services), 100, partial(options), task);
    return { fractions, warnings };
  }

  test('reports rising progress that ends at 100 %, and does not warn', async () => {
    const { fractions, warnings } = await restoreContainer(5);
    expect(fractions.filter((fraction) => fraction < 1).length).toBeGreaterThan(3);
    expect(fractions).toEqual(fractions.toSorted((a, b) => a - b));
    expect(fractions.at(-1)).toBe(1);
    expect(warnings).toEqual([]);
  });

  test('warns if the large files have left only reserved blocks', async () => {
    const { warnings } = await restoreContainer(50);
    expect(warnings).toEqual([expect.stringContaining("the volume at '/' has no free space")]);
  });
});

test('counts the data of a large file as progress only when it is written', async () => {
  const deferred: DeferredFile[] = [];
  let fraction = 0;
  const onProgress = (value: number) => {
    fraction = value;
  };
  for await (const _piece of storedFiles(backup, { deferred, onProgress }));
  const before = fraction;
  for (const { read } of deferred) await read(async () => {});
  expect(before).toBeLessThan(0.9);
  expect(fraction).toBeCloseTo(1);
});
