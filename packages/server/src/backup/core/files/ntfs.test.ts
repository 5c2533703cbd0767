/**
 * Tests file restore from NTFS with the real 7-Zip.
 *
 * @module-tag safety
 */
import { mkdtemp, open, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { run } from '../../../host/process/exec.ts';
import { extract, listFolder } from './file-system.ts';
import { addExtractedTree, folderArchive, notExtractedFile } from './folder-archive.ts';
import { type NtfsFile, ntfsImage, ntfsLink } from './testing/ntfs-testbed.ts';

const { signal } = new AbortController();
const [hidden, system, sparse, reparsePoint, offline, encrypted] = [2, 4, 0x200, 0x400, 0x1000, 0x4000];
let folder: string;
let image: string;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-ntfs-'));
  image = join(folder, 'image');
});
afterEach(() => rm(folder, { recursive: true }));

const create = (files: readonly NtfsFile[]) =>
  writeFile(
    image,
    ntfsImage([{ path: 'top' }, ...files.map((file) => ({ ...file, path: `top/${file.path}` }))]),
  );

/** Downloads the directory `top` and returns the content of its files, with `link` for a symbolic link. */
async function download(): Promise<Record<string, string>> {
  const [out, unpacked] = [await mkdtemp(join(folder, 'out')), await mkdtemp(join(folder, 'unpacked'))];
  const metadata = await extract(image, 'top', { folder: out }, signal);
  const file = await open(`${out}.tar`, 'w');
  const archive = folderArchive(file, 'tar');
  await addExtractedTree(archive, join(out, 'top'), 'top', signal, metadata);
  await archive.finish().finally(() => file.close());
  await run('tar', ['-xf', `${out}.tar`, '-C', unpacked]);
  const contents: Record<string, string> = {};
  for (const entry of await readdir(join(unpacked, 'top'), { withFileTypes: true }))
    contents[entry.name] = entry.isSymbolicLink()
      ? 'link'
      : await readFile(join(entry.parentPath, entry.name), 'utf8');
  return contents;
}

test('lists and downloads hidden, system and sparse files, and files with unusual names', async () => {
  const files = [
    { path: 'hidden', data: '1', flags: hidden | system },
    { path: 'sparse', data: '2', flags: sparse },
    { path: '$日本 💀', data: '3' },
    { path: 'downloaded', data: '4', stream: 'Zone.Identifier' },
  ];
  await create(files);
  expect(await listFolder(image, 'top', signal)).toEqual(
    files.map(({ path }) => ({ name: path, type: 'file', size: 1, time: expect.any(Number) })),
  );
  expect(await download()).toEqual(Object.fromEntries(files.map(({ path, data }) => [path, data])));
});

test('does not return placeholder zeros or ciphertext as the content of a file', async () => {
  const stub = (path: string, tag: number, flags = 0): NtfsFile => ({
    path,
    data: 16,
    flags: reparsePoint | sparse | flags,
    reparse: [tag, Buffer.alloc(16)],
  });
  const files = [
    stub('cloud', 0x9000_601a, offline),
    { ...stub('compact', 0x8000_0017), stream: 'WofCompressedData' },
    stub('deduplicated', 0x8000_0013),
    { path: 'efs', data: 'ciphertext', flags: encrypted },
  ];
  await create(files);
  expect(await listFolder(image, 'top', signal)).toMatchObject(files.map(() => ({ isUnreadable: true })));
  const { [notExtractedFile]: omitted = '', ...others } = await download();
  expect(others).toEqual({});
  expect(omitted.trim().split('\n').sort()).toEqual(files.map(({ path }) => `top/${path}`));
});

test('downloads a cloud file whose content is on the disk', async () => {
  await create([
    { path: 'synced', data: 'data', flags: reparsePoint, reparse: [0x9000_601a, Buffer.alloc(4)] },
  ]);
  expect((await listFolder(image, 'top', signal))[0]).not.toHaveProperty('isUnreadable');
  const file = await open(join(folder, 'file'), 'w');
  await extract(image, 'top/synced', { file: file.fd }, signal).finally(() => file.close());
  expect(await readFile(join(folder, 'file'), 'utf8')).toBe('data');
});

test('lists symbolic links and junctions as links', async () => {
  await create([
    { path: 'junction', flags: reparsePoint, reparse: ntfsLink('junction', '\\??\\C:\\Users') },
    { path: 'symlink', data: '', flags: reparsePoint, reparse: ntfsLink('symlink', 'file') },
    { path: 'file', data: '1' },
  ]);
  expect((await listFolder(image, 'top', signal)).map(({ type }) => type)).toEqual(['link', 'link', 'file']);
  expect(await download()).toEqual({ junction: 'link', symlink: 'link', file: '1' });
});

test('keeps both files when 7-Zip gives them the same name', async () => {
  await create([
    { path: 'a\\b', data: '1' },
    { path: 'a_b', data: '2' },
  ]);
  expect(Object.values(await download()).sort()).toEqual(['1', '2']);
});
