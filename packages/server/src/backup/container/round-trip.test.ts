/**
 * Sends seeded random file trees through pxar, tar with each compression, and file restore, and compares what comes out with the
 * original tree.
 *
 * @module-tag safety
 */
import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { allAttributeOptions } from '../../storage/copy/files/tar/options.ts';
import { sevenZip } from '../../storage/sources/uploads/seven-zip.ts';
import { decodeName, encodeName, parentOf } from '../../util/file-name.ts';
import { CompressedFile, type Compression, compressionSuffixes } from '../core/compress.ts';
import { folderArchive } from '../core/files/folder-archive.ts';
import { contents, createTree } from '../core/files/testing/tree-testbed.ts';
import type { BackupSource } from '../core/source.ts';
import { storeTar } from './browse/testing/stored-tar.ts';
import { containerFiles } from './container-files.ts';
import { excludeOptions } from './excludes.ts';
import { storedFiles } from './stored-files.ts';
import { tarOptions } from './write-tar.ts';

const mib = 1024 ** 2;
const { signal } = new AbortController();
let folder: string;
beforeEach(() => {
  folder = fs.mkdtempSync('/tmp/ryokan-round-trip-');
});
afterEach(() => void execFileSync('rm', ['-rf', folder]));

const run = (program: string, args: readonly string[], cwd = folder, input: Buffer = Buffer.alloc(0)) =>
  execFileSync(program, args, {
    cwd,
    input,
    maxBuffer: 256 * mib,
    env: { ...process.env, LC_ALL: 'C.UTF-8' },
  });

function describeTree(root: string) {
  const records = (output: Buffer, separator: string) => output.toString('latin1').split(separator).sort();
  return {
    contents: contents(root, 'top'),
    metadata: records(run('find', ['.', '-printf', '%P %y %m %U:%G %T@ %n\\0'], root), '\0'),
    attributes: records(run('getfattr', ['-RPhd', '--match=-', '--encoding=hex', '.'], root), '\n\n'),
  };
}

const storeAsPxar = (tar: string) => storeTar(join(folder, 'store'), tar, 'pxar');

function extractTar(archive: string): string {
  const out = fs.mkdtempSync(join(folder, 'out'));
  run('tar', [...allAttributeOptions, '--numeric-owner', '--warning=no-timestamp', '-xpf', archive], out);
  return out;
}

async function download(backup: BackupSource, place: string, format?: 'tar' | 'zip'): Promise<string> {
  const path = join(folder, `download.${format}`);
  const file = await open(path, 'w+');
  const archive = format && folderArchive(file, format);
  await containerFiles.extract(folder, { backup, place, signal }, archive ? { archive } : { file: file.fd });
  await archive?.finish();
  await file.close();
  return path;
}

async function storeAsArchive(tar: Buffer, compression: Compression): Promise<string> {
  const path = join(folder, `backup.tar${compressionSuffixes[compression]}`);
  const output = await CompressedFile.create(path, { compression, threads: 1, ionice: 7 });
  await output.write(tar);
  await output.finish();
  await output.close();
  return path;
}

test.each([
  [1, 'none'],
  [2, 'gzip'],
  [3, 'pxar'],
  [4, 'zstd'],
  [5, 'lzo'],
  [6, 'gnu'],
  [7, 'pxar without catalog'],
  [8, 'tar stream'],
] as const)(
  'restores, lists and downloads the tree of seed %i unchanged (%s)',
  async (seed, format) => {
    const [root, tar] = [join(folder, 'tree'), join(folder, 'a.tar')];
    const { folders, files } = createTree(root, seed);
    let backup: BackupSource = tar;
    // Archives of other programs may have the GNU format, which cannot hold all of the metadata.
    if (format === 'gnu') run('tar', ['--format=gnu', '--sparse', '-cf', tar, '.'], root);
    else {
      fs.writeFileSync(tar, run('tar', [...tarOptions, '.'], root));
      backup =
        format === 'pxar' || format === 'pxar without catalog' || format === 'tar stream'
          ? await storeTar(join(folder, 'store'), tar, format)
          : await storeAsArchive(fs.readFileSync(tar), format);
      if (typeof backup !== 'string') await fs.promises.writeFile(tar, storedFiles(backup));
      expect(describeTree(extractTar(typeof backup === 'string' ? backup : tar))).toEqual(describeTree(root));
    }

    for (const place of folders.slice(0, 4)) {
      const expected = fs.readdirSync(encodeName(`${root}/${place}`), 'buffer').map((bytes) => {
        const stats = fs.lstatSync(encodeName(`${root}/${place}/${decodeName(bytes)}`));
        const type = stats.isFile() ? 'file' : stats.isDirectory() ? 'folder' : 'link';
        return `${decodeName(bytes)} ${type} ${stats.isFile() ? stats.size : 0}`;
      });
      const listed = await containerFiles.list(folder, { backup, place, signal });
      expect(listed.map(({ name, type, size }) => `${name} ${type} ${size}`).sort()).toEqual(expected.sort());
    }
    const missing = containerFiles.list(folder, { backup, place: 'top/missing', signal });
    await expect(missing).rejects.toMatchObject({ code: 'not-found' });
    const linked = files.filter((path) => fs.statSync(encodeName(`${root}/${path}`)).nlink > 1);
    for (const path of ['top/sparse', ...linked.slice(-3)]) {
      const content = fs.readFileSync(await download(backup, path));
      expect(content.equals(fs.readFileSync(encodeName(`${root}/${path}`))), path).toBe(true);
    }
    // Some hard links in a subdirectory have their data outside it.
    const place = linked.map(parentOf).findLast((path) => path !== 'top') ?? 'top';
    const name = place.slice(place.lastIndexOf('/') + 1);
    const unpacked = extractTar(await download(backup, place, 'tar'));
    expect(contents(unpacked, name)).toEqual(contents(`${root}/${parentOf(place)}`, name));
    run(sevenZip(), ['x', '-snld20', '-ozip', await download(backup, 'top', 'zip')]);
    // The names that 7-Zip creates depend on the character set that it assumes, so compare only the contents.
    const hashes = (tree: string) =>
      run('find', ['.', '-type', 'f', '-exec', 'sha1sum', '-z', '{}', '+'], tree)
        .toString('latin1')
        .split('\0')
        .map((line) => line.slice(0, 40))
        .sort();
    expect(hashes(join(folder, 'zip/top'))).toEqual(hashes(join(root, 'top')));
  },
  60_000,
);

test('downloads a zip with valid checksums if a file has data after a long hole', async () => {
  fs.mkdirSync(join(folder, 'tree/top'), { recursive: true });
  const file = fs.openSync(join(folder, 'tree/top/sparse'), 'w');
  for (const offset of [0, 10 * mib, 20 * mib]) fs.writeSync(file, 'data', offset);
  fs.closeSync(file);
  const tar = join(folder, 'a.tar');
  fs.writeFileSync(tar, run('tar', [...tarOptions, '-C', 'tree', '.']));
  run(sevenZip(), ['x', '-ozip', await download(await storeAsPxar(tar), 'top', 'zip')]);
  expect(contents(join(folder, 'zip'), 'top')).toEqual(contents(join(folder, 'tree'), 'top'));
}, 60_000);

test.each(['truncated', 'overwritten', 'wrong CRC'])(
  'fails to list an archive that is damaged: %s',
  async (damage) => {
    fs.mkdirSync(join(folder, 'tree'));
    for (const name of ['a', 'b']) fs.writeFileSync(join(folder, 'tree', name), name);
    const bytes = run('tar', [
      '--format=gnu',
      ...(damage === 'wrong CRC' ? ['--gzip'] : []),
      '-cf',
      '-',
      '-C',
      'tree',
      'a',
      'b',
    ]);
    if (damage === 'wrong CRC') bytes.fill(0x55, bytes.length - 8, bytes.length - 4);
    if (damage === 'overwritten') bytes.write('c', 1024);
    const backup = join(folder, 'a.tar');
    fs.writeFileSync(backup, damage === 'truncated' ? bytes.subarray(0, 1024) : bytes);
    await expect(containerFiles.list(folder, { backup, place: '', signal })).rejects.toThrow(
      damage === 'wrong CRC' ? /is damaged .*crc error/ : /cannot be read/,
    );
  },
);

test("lists and downloads a container's own files in /etc/vzdump, but not the embedded config", async () => {
  for (const path of ['config/etc/vzdump/pct.conf', 'config/etc/vzdump/pct.fw', 'tree/etc/motd']) {
    fs.mkdirSync(join(folder, parentOf(path)), { recursive: true });
    fs.writeFileSync(join(folder, path), '');
  }
  const backup = join(folder, 'a.tar');
  const archiveAndDownload = async () => {
    const members = ['-C', join(folder, 'config'), './etc/vzdump', '-C', join(folder, 'tree'), '.'];
    fs.writeFileSync(backup, run('tar', [...tarOptions, ...members]));
    return run('tar', ['-tf', await download(backup, 'etc', 'tar')]).toString();
  };
  expect(await archiveAndDownload()).toBe('./etc/\n./etc/motd\n');

  fs.mkdirSync(join(folder, 'tree/etc/vzdump'));
  fs.writeFileSync(join(folder, 'tree/etc/vzdump/hook.sh'), '');
  expect(await archiveAndDownload()).toBe('./etc/\n./etc/motd\n./etc/vzdump/\n./etc/vzdump/hook.sh\n');
  expect(await containerFiles.list(folder, { backup, place: 'etc/vzdump', signal })).toMatchObject([
    { name: 'hook.sh' },
  ]);
});

test('excludes the contents of a directory whose pattern ends with a slash', () => {
  for (const path of ['tree/srv/cache', 'tree/home/tmp'])
    fs.mkdirSync(join(folder, path), { recursive: true });
  for (const path of ['srv/cache/.a', 'srv/tmp', 'home/tmp/b'])
    fs.writeFileSync(join(folder, 'tree', path), '');
  const archive = run('tar', [...tarOptions, ...excludeOptions(['/srv/cache/', 'tmp/']), '-C', 'tree', '.']);
  expect(run('tar', ['-t'], folder, archive).toString()).toBe(
    './\n./home/\n./home/tmp/\n./srv/\n./srv/cache/\n./srv/tmp\n',
  );
});

test('keeps a hole that is smaller than a chunk when it extracts a file with findsAllHoles', async () => {
  const [root, tar, path] = [join(folder, 'tree'), join(folder, 'a.tar'), join(folder, 'extracted')];
  fs.mkdirSync(root);
  run('sh', ['-c', 'echo start >sparse; echo end | dd of=sparse bs=1024 seek=200 status=none'], root);
  fs.writeFileSync(tar, run('tar', [...tarOptions, '.'], root));
  const location = { backup: await storeAsPxar(tar), place: 'sparse', signal, findsAllHoles: true };
  await using file = await open(path, 'w');
  await containerFiles.extract(folder, location, { file: file.fd });
  expect(fs.readFileSync(path).equals(fs.readFileSync(join(root, 'sparse')))).toBe(true);
  expect(fs.statSync(path).blocks * 512).toBeLessThan(32 * 1024);
});
