/**
 * Sends seeded random file trees through GNU tar, pxar and file restore, and compares what comes out with the
 * original tree.
 *
 * @module-tag safety
 */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { allAttributeOptions } from '../../host/tar-attributes.ts';
import { FolderDatastore } from '../../storage/datastore/folder-datastore.ts';
import { StreamWriter } from '../../storage/datastore/stream.ts';
import { ByteReader } from '../../util/byte-reader.ts';
import { decodeName, encodeName, parentOf } from '../../util/file-name.ts';
import { sevenZip } from '../files/file-system.ts';
import { folderArchive } from '../files/folder-archive.ts';
import type { BackupSource } from '../restore/source.ts';
import { tarOptions } from './archive-container.ts';
import { containerFiles } from './container-files.ts';
import { excludeOptions } from './excludes.ts';
import { Catalog } from './pxar/catalog.ts';
import { writePxar } from './pxar/writer.ts';
import { storedFiles } from './restore-container.ts';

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

/** Shift JIS (one with a backslash as its second byte), Latin-1, invalid and valid UTF-8, and tar's syntax. */
const nameParts = [
  ...[
    '\x82\xa0',
    '\x82\xa2',
    '\x95\x5c',
    '\xfc',
    '\xed\xb2\x80',
    '\xef\xbf\xbd',
    '\xf0\x9f\x92\x80',
    '\xe6\x97\xa5',
  ],
  ...['\n', ' ', ' -> ', '\\n', '*', '-', '=', '%', '%3D', 'a', 'x'.repeat(55)],
].map((text) => Buffer.from(text, 'latin1'));

/** Creates a tree that depends only on the seed. Returns the paths of its directories and regular files. */
function createTree(root: string, seed: number) {
  let calls = 0;
  const bytes = (length: number) =>
    createHash('shake128', { outputLength: length }).update(`${seed}/${calls++}`).digest();
  const below = (limit: number) => bytes(6).readUIntBE(0, 6) % limit;
  const pick = <T>(list: readonly T[]) => list[below(list.length)] as T;
  const name = () => decodeName(Buffer.concat(Array.from({ length: 1 + below(4) }, () => pick(nameParts))));
  const host = (path: string) => encodeName(`${root}/${path}`);
  const folders = ['top'];
  const files: string[] = [];
  const octal = (text: string) =>
    [...encodeName(text)].map((byte) => `\\${byte.toString(8).padStart(3, '0')}`).join('');
  let attributes = '';
  fs.mkdirSync(host('top'), { recursive: true });
  for (let count = 0; count < 50; count++) {
    const path = `${pick(folders)}/${name()}`;
    if (fs.lstatSync(host(path), { throwIfNoEntry: false })) continue;
    const kind = files.length === 0 ? 'file' : pick(['file', 'file', 'folder', 'symlink', 'hardlink']);
    if (kind === 'folder') fs.mkdirSync(host(path));
    else if (kind === 'symlink') fs.symlinkSync(encodeName(`${name()}/${name()}`), host(path));
    else if (kind === 'hardlink') fs.linkSync(host(pick(files)), host(path));
    else fs.writeFileSync(host(path), bytes(pick([0, 1, 511, 512, 70_001])));
    if (kind !== 'symlink') (kind === 'folder' ? folders : files).push(path);
    if (kind === 'hardlink') continue;
    fs.lchownSync(host(path), pick([0, 33, 3_000_000]), pick([0, 7]));
    if (kind !== 'symlink') fs.chmodSync(host(path), below(0o10000));
    const time = new Date(pick([-86_400_500, 0, 1000 * below(2 ** 31), below(2 ** 41)]));
    fs.lutimesSync(host(path), time, time);
    const namespace = pick(kind === 'symlink' ? ['trusted'] : ['user', 'trusted', 'security']);
    if (below(2))
      attributes += `# file: ${octal(path)}\n${namespace}.${octal(name())}=0x${bytes(1 + below(40)).toString('hex')}\n\n`;
  }
  // A hole, or a run of written zeros, which becomes a hole that starts at an arbitrary offset.
  const [head, tail] = [bytes(mib + below(mib)), bytes(1 + below(5000))];
  const sparse = fs.openSync(host('top/sparse'), 'w');
  fs.writeSync(sparse, seed % 2 ? Buffer.concat([head, Buffer.alloc(9 * mib)]) : head);
  fs.writeSync(sparse, tail, 0, tail.length, head.length + 9 * mib);
  fs.closeSync(sparse);
  run('setfattr', ['--no-dereference', '--restore=-'], root, Buffer.from(attributes));
  run('mknod', ['whiteout', 'c', '0', '0'], root);
  return { folders, files };
}

/** Returns the path and the hash of the content or link target of everything below `path`. */
function contents(root: string, path: string): string[] {
  const host = encodeName(`${root}/${path}`);
  const stats = fs.lstatSync(host);
  if (stats.isDirectory()) {
    const names = fs.readdirSync(host, 'buffer').map(decodeName).sort();
    return [path, ...names.flatMap((name) => contents(root, `${path}/${name}`))];
  }
  const data = stats.isSymbolicLink() ? fs.readlinkSync(host, 'buffer') : fs.readFileSync(host);
  return [`${path} ${createHash('sha1').update(data).digest('hex')}`];
}

function describeTree(root: string) {
  const records = (output: Buffer, separator: string) => output.toString('latin1').split(separator).sort();
  return {
    contents: contents(root, 'top'),
    metadata: records(run('find', ['.', '-printf', '%P %y %m %U:%G %T@ %n\\0'], root), '\0'),
    attributes: records(run('getfattr', ['-RPhd', '--match=-', '--encoding=hex', '.'], root), '\n\n'),
  };
}

async function storeAsPxar(tar: string): Promise<Exclude<BackupSource, string>> {
  const datastore = new FolderDatastore(join(folder, 'store'));
  const backup = await datastore.begin({ type: 'ct', vmid: 100, time: 1 });
  const index = await backup.beginIndex('root.pxar');
  const output = new StreamWriter(index);
  const catalog = new Catalog({ write: async () => {} });
  await catalog.begin('root.pxar.didx');
  await writePxar(new ByteReader(fs.createReadStream(tar)), output, catalog);
  await output.finish();
  await index.finish(output.index);
  await backup.finish();
  return datastore.open(backup.name);
}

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

test.each([1, 2, 3])(
  'restores, lists and downloads the tree of seed %i unchanged',
  async (seed) => {
    const [root, tar, again] = [join(folder, 'tree'), join(folder, 'a.tar'), join(folder, 'again.tar')];
    const { folders, files } = createTree(root, seed);
    fs.writeFileSync(tar, run('tar', [...tarOptions, '.'], root));
    const stored = await storeAsPxar(tar);
    await fs.promises.writeFile(again, storedFiles(stored));
    expect(describeTree(extractTar(again))).toEqual(describeTree(root));

    run('tar', ['--format=gnu', '--sparse', '--zstd', '-cf', `${tar}.zst`, '.'], root);
    const backup = [stored, tar, `${tar}.zst`][seed % 3] as BackupSource;
    for (const place of folders.slice(0, 4)) {
      const expected = fs.readdirSync(encodeName(`${root}/${place}`), 'buffer').map((bytes) => {
        const stats = fs.lstatSync(encodeName(`${root}/${place}/${decodeName(bytes)}`));
        const type = stats.isFile() ? 'file' : stats.isDirectory() ? 'folder' : 'link';
        return `${decodeName(bytes)} ${type} ${stats.isFile() ? stats.size : 0}`;
      });
      const listed = await containerFiles.list(folder, { backup, place, signal });
      expect(listed.map(({ name, type, size }) => `${name} ${type} ${size}`).sort()).toEqual(expected.sort());
    }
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
      /cannot be read/,
    );
  },
);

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
