/** Tests reading small file system images with the real programs. */
import { mkdir, mkdtemp, open, readFile, rm, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../host/process/exec.ts';
import { extract, listFolder, sevenZip } from './file-system.ts';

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
});

test('returns zeros for the preallocated space of a file on XFS', async () => {
  const [image, protofile, out] = [join(folder, 'xfs'), join(folder, 'protofile'), join(folder, 'out')];
  await writeFile(image, Buffer.alloc(8 * 1024 ** 2, 'deleted'));
  await truncate(image, 320 * 1024 ** 2);
  // The type `r` preallocates space, but leaves the size of the file at 0.
  await writeFile(protofile, '/dev/null\n0 0\nd--755 0 0\ndb r--644 0 0 1000000\n$\n');
  await run('mkfs.xfs', ['-q', '-K', '-p', protofile, image]);
  await run('xfs_db', ['-x', '-c', 'path /db', '-c', 'write core.size 1000000', image]);
  const file = await open(join(folder, 'file'), 'w');
  await extract(image, 'db', { file: file.fd }, signal).finally(() => file.close());
  await mkdir(out);
  await extract(image, '', { folder: out }, signal);
  for (const path of [join(folder, 'file'), join(out, 'db')])
    expect((await readFile(path)).equals(Buffer.alloc(1_000_000))).toBe(true);
});
