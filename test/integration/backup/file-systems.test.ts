/** Tests reading files from the file systems in VM backups. */
import { mkdir, mkdtemp, open, readFile, rm, stat, symlink, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { extract, listFolder } from '../../../packages/server/src/backup/core/files/file-system.ts';
import {
  addExtractedTree,
  folderArchive,
} from '../../../packages/server/src/backup/core/files/folder-archive.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { decodeName, encodeName } from '../../../packages/server/src/util/file-name.ts';
import { encodeTarHeader, tarEnd } from '../../../packages/server/src/util/tar.ts';

let folder: string;
const { signal } = new AbortController();
const content = Buffer.alloc(300_000, 'not all the same');

beforeAll(async () => {
  folder = await mkdtemp('/tmp/ryokan-file-systems-');
  const tree = join(folder, 'tree');
  await mkdir(join(tree, 'etc/ssh'), { recursive: true });
  await writeFile(join(tree, 'etc/ssh/日本 語'), content);
  await writeFile(join(tree, 'etc/empty'), '');
  const [xfs, btrfs] = [join(folder, 'xfs'), join(folder, 'btrfs')];
  for (const image of [xfs, btrfs]) {
    await writeFile(image, '');
    await truncate(image, 320 * 1024 ** 2);
  }
  await run('mkfs.btrfs', ['-q', '--rootdir', tree, btrfs]);
  // The protofile format of mkfs.xfs does not allow spaces in names.
  const contentFile = join(folder, 'word');
  await writeFile(contentFile, content);
  const empty = join(tree, 'etc/empty');
  const list = `/dev/null\n0 0\nd--755 0 0\netc d--755 0 0\nssh d--755 0 0\n日本 ---644 0 0 ${contentFile}\n$\nempty ---644 0 0 ${empty}\n$\n$\n`;
  await writeFile(join(folder, 'list'), list);
  await run('mkfs.xfs', ['-q', '-p', join(folder, 'list'), xfs]);
});
afterAll(() => rm(folder, { recursive: true }));

test.each([
  ['xfs', '日本'],
  ['btrfs', '日本 語'],
])('lists and extracts files from %s', async (kind, name) => {
  const image = join(folder, kind);
  const listEntries = async (path: string) =>
    (await listFolder(image, path, signal))
      .map((entry) => `${entry.type} ${entry.name} ${entry.size}`)
      .sort();
  expect(await listEntries('')).toEqual(['folder etc 0']);
  expect(await listEntries('etc')).toEqual(['file empty 0', 'folder ssh 0']);
  expect(await listEntries('etc/ssh')).toEqual([`file ${name} ${content.length}`]);
  const file = await open(join(folder, 'file'), 'w');
  await extract(image, `etc/ssh/${name}`, { file: file.fd }, signal);
  await file.close();
  expect((await readFile(join(folder, 'file'))).equals(content)).toBe(true);
  const out = join(folder, `${kind}-out`);
  await mkdir(out);
  await extract(image, 'etc', { folder: out }, signal);
  expect((await readFile(join(out, 'etc/ssh', name))).equals(content)).toBe(true);
  expect((await stat(join(out, 'etc/empty'))).size).toBe(0);
});

test.each(['ext4', 'btrfs'])(
  'keeps names that are not UTF-8 and lists dangling links on %s',
  async (kind) => {
    const [tree, image, out] = [
      join(folder, `${kind}-tree`),
      join(folder, `${kind}-odd`),
      join(folder, `${kind}-odd-out`),
    ];
    const directory = decodeName(Buffer.of(0x82, 0xa0));
    const names = [decodeName(Buffer.from('M\xfcller', 'latin1')), ' a\\b\r'];
    await mkdir(encodeName(`${tree}/${directory}`), { recursive: true });
    for (const name of names) await writeFile(encodeName(`${tree}/${directory}/${name}`), content);
    await symlink('/nowhere', encodeName(`${tree}/${directory}/link`));
    await run('truncate', ['--size=120M', image]);
    await run(`mkfs.${kind}`, ['-q', kind === 'ext4' ? '-d' : '--rootdir', tree, image]);
    const listed = await listFolder(image, directory, signal);
    expect(listed.map(({ type, name }) => `${type} ${name}`).sort()).toEqual(
      ['link link', ...names.map((name) => `file ${name}`)].sort(),
    );
    await mkdir(out);
    await extract(image, directory, { folder: out }, signal);
    for (const name of names)
      expect((await readFile(encodeName(`${out}/${directory}/${name}`))).equals(content)).toBe(true);
    const file = await open(`${out}.tar`, 'w+');
    const archive = folderArchive(file, 'tar');
    await addExtractedTree(archive, `${out}/${directory}`, 'top', signal);
    await archive.finish();
    await file.close();
    expect((await run('tar', ['-tvf', `${out}.tar`])).stdout).toContain(
      kind === 'ext4' ? 'top/link -> /nowhere' : 'top/RYOKAN-NOT-EXTRACTED.txt',
    );
  },
);

test('lists a directory whose 7-Zip listing is larger than the limit for collected output', async () => {
  const image = join(folder, 'many.tar');
  const file = await open(image, 'w');
  const names = Array.from({ length: 40_000 }, (_, number) => `mail/${String(number).padStart(90, '0')}`);
  await file.writeFile(Buffer.concat([...names.map((name) => encodeTarHeader({ name, type: '0' })), tarEnd]));
  await file.close();
  expect((await listFolder(image, 'mail', signal)).length).toBe(names.length);
});

test('fails instead of showing an unreadable btrfs directory as empty', async () => {
  await expect(listFolder(join(folder, 'btrfs'), 'missing', signal)).rejects.toThrow(/cannot be read/);
});
