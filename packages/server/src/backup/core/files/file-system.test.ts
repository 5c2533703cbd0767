/** Tests reading small file system images with the real programs. */
import { chmod, mkdir, mkdtemp, open, readFile, rm, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../../host/process/exec.ts';
import { sevenZip } from '../../../storage/sources/uploads/seven-zip.ts';
import { extract, listFolder } from './file-system.ts';
import { addExtractedTree, folderArchive } from './folder-archive.ts';

const { signal } = new AbortController();
let folder: string;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-file-system-'));
});
afterAll(() => rm(folder, { recursive: true }));

test('does not present an archive inside an unknown file system as its files', async () => {
  const [image, archive, file] = [join(folder, 'unknown'), join(folder, 'inner.7z'), join(folder, 'inner')];
  await writeFile(file, 'data');
  await run(sevenZip(), ['a', archive, file]);
  await writeFile(
    image,
    Buffer.concat([Buffer.alloc(40_960), await readFile(archive), Buffer.alloc(40_960)]),
  );
  await expect(listFolder(image, '', signal)).rejects.toMatchObject({ code: 'unsupported' });
});

test('lists the files of an ext4 directory whose name has a line break', async () => {
  const [image, tree] = [join(folder, 'ext4'), join(folder, 'tree')];
  for (const name of ['a\nb/inside', 'axb/other']) await mkdir(join(tree, name), { recursive: true });
  await run('mke2fs', ['-q', '-t', 'ext4', '-d', tree, image, '4M']);
  expect(await listFolder(image, 'a_b', signal)).toMatchObject([{ name: 'inside' }]);
  expect(await listFolder(image, 'a_b/inside', signal)).toEqual([]);
});

test('distinguishes a missing ext4 directory from an empty one', async () => {
  const image = join(folder, 'empty');
  await run('mke2fs', ['-q', '-t', 'ext4', image, '4M']);
  expect(await listFolder(image, 'lost+found', signal)).toEqual([]);
  for (const path of ['missing', 'lost+found/missing/deeper'])
    await expect(listFolder(image, path, signal)).rejects.toMatchObject({ code: 'not-found' });
});

test('archives ext4 files with their owner and mode, and only lists devices and FIFOs', async () => {
  const [image, tree, out] = [join(folder, 'owners'), join(folder, 'owned'), join(folder, 'owners-out')];
  for (const path of [join(tree, 'srv/top'), out]) await mkdir(path, { recursive: true });
  await writeFile(join(tree, 'srv/top/file'), 'data');
  await chmod(join(tree, 'srv/top/file'), 0o662);
  await run('mke2fs', ['-q', '-t', 'ext4', '-d', tree, image, '4M']);
  const input = 'cd srv/top\nmknod null c 1 3\nmknod fifo p\nsif file uid 70000\nsif file gid 33\n';
  await run('debugfs', ['-w', '-f', '-', image], { input });
  const metadata = await extract(image, 'srv/top', { folder: out }, signal);
  const file = await open(`${out}.tar`, 'w');
  const archive = folderArchive(file, 'tar');
  await addExtractedTree(archive, join(out, 'srv/top'), 'top', signal, metadata);
  await archive.finish().finally(() => file.close());
  const { stdout: listing } = await run('tar', ['--numeric-owner', '-tvf', `${out}.tar`]);
  expect(listing).toMatch(/^-rw-rw--w- 70000\/33 .*top\/file$/m);
  expect(listing).not.toMatch(/null|fifo/);
  const { stdout } = await run('tar', ['-xOf', `${out}.tar`, './top/RYOKAN-NOT-EXTRACTED.txt']);
  expect(stdout.trim().split('\n').sort()).toEqual(['top/fifo', 'top/null']);
});

test('lists a dangling link with a space in its name as one entry on XFS', async () => {
  const [image, protofile] = [join(folder, 'xfs-link'), join(folder, 'link-protofile')];
  await run('truncate', ['--size=320M', image]);
  await writeFile(protofile, '/dev/null\n0 0\nd--755 0 0\na_b l--777 0 0 nowhere\nc l--777 0 0 nowhere\n$\n');
  await run('mkfs.xfs', ['-q', '-K', '-p', protofile, image]);
  // A protofile cannot have spaces in names.
  await run('xfs_db', ['-x', image], { input: 'path /\nwrite u3.sfdir3.list[0].name #612062\n' });
  expect((await listFolder(image, '', signal)).map(({ name }) => name)).toEqual(['a b', 'c']);
});

test('returns zeros for the preallocated space of a file on XFS', async () => {
  const [image, protofile, out] = [join(folder, 'xfs'), join(folder, 'protofile'), join(folder, 'out')];
  await writeFile(image, Buffer.alloc(8 * 1024 ** 2, 'deleted'));
  await truncate(image, 320 * 1024 ** 2);
  // The type `r` preallocates space, but leaves the size of the file at 0.
  await writeFile(protofile, '/dev/null\n0 0\nd--755 0 0\ndb r--644 0 0 1000000\n$\n');
  await run('mkfs.xfs', ['-q', '-K', '-p', protofile, image]);
  await run('xfs_db', ['-x', image], { input: 'path /db\nwrite core.size 1000000\n' });
  const file = await open(join(folder, 'file'), 'w');
  await extract(image, 'db', { file: file.fd }, signal).finally(() => file.close());
  await mkdir(out);
  await extract(image, '', { folder: out }, signal);
  for (const path of [join(folder, 'file'), join(out, 'db')])
    expect((await readFile(path)).equals(Buffer.alloc(1_000_000))).toBe(true);
});

test.each(['xfs', 'btrfs'])('lists and extracts the dot files on %s', async (type) => {
  const [image, tree, out] = [
    join(folder, `${type}-dots`),
    join(folder, `${type}-tree`),
    join(folder, `${type}-out`),
  ];
  for (const path of [join(tree, 'home/.ssh'), out]) await mkdir(path, { recursive: true });
  const key = join(tree, 'home/.ssh/.key');
  await writeFile(key, 'data');
  await run('truncate', ['--size=320M', image]);
  const lines = [
    '/dev/null',
    '0 0',
    'd--755 0 0',
    'home d--755 0 0',
    '.ssh d--755 0 0',
    `.key ---644 0 0 ${key}`,
  ];
  await writeFile(`${image}.protofile`, `${lines.join('\n')}\n$\n$\n$\n`);
  const source = type === 'xfs' ? ['-p', `${image}.protofile`] : ['--rootdir', tree];
  await run(`mkfs.${type}`, ['-q', '-K', ...source, image]);
  expect(await listFolder(image, 'home', signal)).toMatchObject([{ name: '.ssh', type: 'folder' }]);
  await extract(image, 'home', { folder: out }, signal);
  expect(await readFile(join(out, 'home/.ssh/.key'), 'utf8')).toBe('data');
});
