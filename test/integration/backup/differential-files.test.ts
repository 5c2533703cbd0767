/**
 * Tests the differential restore of a container's files on btrfs, without a node.
 *
 * @module-tag safety
 */
import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { Testbed } from '../../../packages/server/src/api/handlers/storage/testing/storage-testbed.ts';
import { ChangeList } from '../../../packages/server/src/backup/container/differential/change-list.ts';
import { FileComparison } from '../../../packages/server/src/backup/container/differential/compare-files.ts';
import { Exclusions } from '../../../packages/server/src/backup/container/differential/exclusions.ts';
import { FileTree } from '../../../packages/server/src/backup/container/differential/file-tree.ts';
import { contents, createTree } from '../../../packages/server/src/backup/core/files/testing/tree-testbed.ts';
import {
  DifferentialBed,
  seededNumbers,
  vmid,
} from '../../../packages/server/src/backup/restore/testing/differential-testbed.ts';
import { registerGuest } from '../../../packages/server/src/guests/core/guest-store.ts';
import { guestDrivers } from '../../../packages/server/src/guests/drivers.ts';
import type { FileType } from '../../../packages/server/src/util/tar-stream/file-entry.ts';
import { mountSparseFileSystem, type SparseFileSystem } from '../../support/storage/sparse-file-system.ts';

let bed: Testbed;
let ct: DifferentialBed;
let root: string;
let pool: SparseFileSystem;

async function addVolume(key: string, options = ''): Promise<string> {
  const { storage } = bed.services;
  const volid = await storage.allocate('pool', { vmid, format: 'subvol', size: 0 });
  await ct.configure({ [key]: volid + options });
  return storage.path(volid);
}

beforeEach(async () => {
  bed = await Testbed.make();
  pool = await mountSparseFileSystem('btrfs', '1G');
  await bed.call('POST', '/storage', { storage: 'pool', type: 'btrfs', path: pool.path, content: 'rootdir' });
  ct = new DifferentialBed(bed, 'lxc');
  await registerGuest(bed.services.store, 'lxc', 'pve1', vmid, 'hostname: saved\nmeta: uid=own\n', 'test');
  root = await addVolume('rootfs');
});
afterEach(async () => {
  await bed.cleanup();
  await pool.remove();
});

const run = (program: string, ...args: string[]) =>
  execFileSync(program, args, { cwd: root, maxBuffer: 2 ** 28 }).toString('latin1');
const describeTree = () => ({
  contents: contents(root, 'top'),
  metadata: run('find', '.', '-printf', '%P %y %m %U:%G %T@ %n %l\\0').split('\0').sort(),
  attributes: run('getfattr', '-RPhd', '--match=-', '--encoding=hex', '.').split('\n\n').sort(),
});
function put(path: string, text = 'new', folder = root): void {
  fs.mkdirSync(dirname(join(folder, path)), { recursive: true });
  fs.writeFileSync(join(folder, path), text);
}
const filesIn = (folder: string) =>
  run('find', folder, '-type', 'f', '-printf', '%P\\n').split('\n').filter(Boolean).sort();

/** Changes random entries. Each change either keeps the type of a path or swaps it. */
function mutate(random: (below: number) => number, outside: string): void {
  const paths = run('find', '.', '-mindepth', '2', '-print0').split('\0').filter(Boolean).sort();
  const pick = () => Buffer.from(`${root}/${paths[random(paths.length)]}`, 'latin1');
  const isReal = (path: Buffer) => {
    const parent = Buffer.from(dirname(path.toString('latin1')), 'latin1');
    const isInside = fs.existsSync(parent) && fs.realpathSync.native(parent).startsWith(root);
    return isInside && fs.statSync(parent).isDirectory()
      ? fs.lstatSync(path, { throwIfNoEntry: false })
      : undefined;
  };
  for (let round = 0; round < 14; round++) {
    const [path, other] = [pick(), pick()];
    const stats = isReal(path);
    if (!stats) continue;
    const kind = round % 7;
    if (kind === 0 && stats.isFile()) fs.appendFileSync(path, 'more');
    else if (kind === 1) fs.lchownSync(path, 5, 6);
    else {
      fs.rmSync(path, { recursive: true });
      if (kind === 3) fs.symlinkSync(outside, path);
      if (kind === 4) fs.writeFileSync(path, 'other');
      if (kind === 5) fs.mkdirSync(Buffer.concat([path, Buffer.from('/a/b')]), { recursive: true });
      if (kind === 6 && isReal(other)?.isFile()) fs.linkSync(other, path);
    }
  }
  put(`added-${random(1000)}/file`);
}

test.each([1, 2])('restores the tree of seed %i exactly after every interruption', async (seed) => {
  const outside = join(bed.root, 'outside');
  put('own', 'own', outside);
  createTree(root, seed);
  const saved = describeTree();
  const archive = await ct.backUp();
  const random = seededNumbers(seed);
  let blocked = 0;
  // A tree has too many chunks to stop at each, so the steps grow.
  for (let step = 0, isInterrupted = true; isInterrupted; step += 1 + (step >> 3)) {
    mutate(random, outside);
    await ct.configure({ hostname: 'changed' });
    const changed = describeTree();
    isInterrupted = await ct.interruptAt(step, archive, { takesSnapshot: seed === 2 });
    const { lock, hostname } = ct.file.properties;
    if (lock === undefined) expect(describeTree()).toEqual(hostname === 'saved' ? saved : changed);
    else {
      expect(() => guestDrivers.lxc.lifecycle.assertStartable(bed.services, vmid, true)).toThrow(archive);
      blocked++;
    }
    await ct.restore(archive, { takesSnapshot: false });
    expect(describeTree()).toEqual(saved);
  }
  expect(blocked).toBeGreaterThan(0);
  expect(filesIn(outside)).toEqual(['own']);
});

test('changes nothing if the missing files do not fit on the storage', async () => {
  put('large', 'x'.repeat(2 * 1024 ** 2));
  const archive = await ct.backUp();
  run('rm', 'large');
  put('later');
  const driver = await bed.services.storage.driver('pool');
  const status = { ...(await driver.status()), available: 1024 ** 2 };
  const spy = vi.spyOn(Object.getPrototypeOf(driver), 'status').mockResolvedValue(status);
  onTestFinished(() => spy.mockRestore());
  await expect(ct.restore(archive, { takesSnapshot: false })).rejects.toMatchObject({ code: 'no-space' });
  expect([filesIn(root), ct.file.properties.lock]).toEqual([['later'], undefined]);
});

test('writes only changed files, even if their size and time are unchanged', async () => {
  for (const name of ['same', 'moved', 'top/forged', 'dir/file']) put(name, 'old');
  run('touch', '--date=@1000', 'top/forged');
  // The journal trusts only a ctime that is older than a second.
  await sleep(1100);
  const [saved, archive] = [describeTree(), await ct.backUp()];
  put('top/forged', 'new');
  run('touch', '--date=@1000', 'top/forged');
  run('mv', 'moved', 'away');
  run('mv', 'away', 'moved');
  run('setfattr', '--name=user.added', '--value=1', 'dir');
  run('setfacl', '--default', '--modify=user:7:rwx', 'dir');
  await ct.restore(archive);
  expect(ct.log).toMatch(/files: 1 written .*, 0 removed/);
  expect(describeTree()).toEqual(saved);
});

test('keeps all that the backup has excluded, and a volume that was added since', async () => {
  const included = await addVolume('mp0', ',mp=/data');
  const excluded = await addVolume('mp1', ',mp=/scratch,backup=0');
  const bound = join(pool.path, '../bound');
  put('kept', 'old', bound);
  await ct.configure({ mp2: `${bound},mp=/bound` });
  put('saved', 'old', included);
  put('app/.pxarexclude', 'cache\n');
  put('hidden/.pxarexclude', '.*\n');
  const archive = await ct.backUp(['*.log']);
  const kept = ['app/.a/cache/x', 'app/cache/x', 'hidden/.x', 'lost+found/x', 'new/a.log', 'scratch/x'];
  put('app/.pxarexclude', 'later\n');
  for (const path of [...kept, 'app/later', 'new/b']) put(path);
  for (const folder of [included, excluded]) for (const name of ['saved', 'new']) put(name, 'new', folder);
  const added = await addVolume('mp3', ',mp=/added,backup=1');
  put('kept', 'new', added);
  await ct.restore(archive);
  expect(filesIn(root)).toEqual([...kept, 'app/.pxarexclude', 'hidden/.pxarexclude'].sort());
  expect(filesIn(included)).toEqual(['saved']);
  expect(fs.readFileSync(join(included, 'saved'), 'utf8')).toBe('old');
  expect([excluded, bound, added].map(filesIn)).toEqual([['new', 'saved'], ['kept'], ['kept']]);
  expect(ct.file.properties).toMatchObject({ unused0: 'pool:100/subvol-100-disk-3.subvol' });
  expect(ct.file.properties.mp1).toContain('disk-2');
});

test('creates a volume for a mount point that was removed since the backup', async () => {
  put('saved', 'old', await addVolume('mp0', ',mp=/data,backup=1'));
  const archive = await ct.backUp();
  await ct.configure({ mp0: undefined });
  await ct.restore(archive);
  const volid = ct.file.properties.mp0?.split(',')[0] ?? '';
  expect(volid).toContain('disk-2');
  expect(filesIn(await bed.services.storage.path(volid))).toEqual(['saved']);
});

test('refuses before the first write if a directory, a link or the ID mapping is in the way', async () => {
  put('saved', 'old', await addVolume('mp0', ',mp=/data,backup=1'));
  put('file');
  const archive = await ct.backUp(['*.log']);
  fs.rmSync(join(root, 'file'));
  put('file/a.log');
  await expect(ct.restore(archive)).rejects.toThrow('now a directory with excluded files');
  fs.renameSync(join(root, 'data'), join(root, 'elsewhere'));
  fs.symlinkSync('elsewhere', join(root, 'data'));
  await expect(ct.restore(archive)).rejects.toThrow('the place of a volume differs');
  await ct.configure({ unprivileged: '1' });
  await expect(ct.restore(archive)).rejects.toThrow('its ID mapping');
  expect(ct.file.properties.lock).toBeUndefined();
  expect(filesIn(root)).toEqual(['file/a.log']);
});

test.each<[string, [path: string, type: FileType, link?: string][]]>([
  [
    'a file below a link',
    [
      ['a', 'symlink', 'b'],
      ['a/x', 'file'],
    ],
  ],
  [
    'a link that replaces a directory',
    [
      ['a', 'folder'],
      ['a', 'symlink', 'b'],
    ],
  ],
  ['a parent reference', [['..', 'folder']]],
  ['a hard link to a parent', [['a', 'hardlink', '../x']]],
])('rejects an archive with %s', async (_title, entries) => {
  const metadata = { mode: 0o755, uid: 0, gid: 0, size: 0, xattrs: new Map<string, Buffer>() };
  const other = { time: { seconds: 0, nanoseconds: 0 }, device: { major: 0, minor: 0 } };
  async function* files() {
    yield { entry: { ...metadata, ...other, path: '', type: 'folder' as const, link: '' }, facts: '' };
    for (const [path, type, link = ''] of entries)
      yield { entry: { ...metadata, ...other, path, type, link }, facts: '' };
  }
  const changes = new ChangeList(join(bed.root, 'changes'));
  const comparison = new FileComparison(new FileTree(root, []), new Exclusions([], new Map()), changes);
  await expect(comparison.run(files(), new AbortController().signal)).rejects.toThrow('out of place');
});
