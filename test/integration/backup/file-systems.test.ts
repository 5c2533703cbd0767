/** Tests reading files from file systems in VM backups that 7-Zip does not support. */
import { mkdir, mkdtemp, open, readFile, rm, stat, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { extract, listFolder } from '../../../packages/server/src/backup/files/file-system.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';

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
