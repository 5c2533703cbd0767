/** Generates and describes the random file trees of the round-trip tests. */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { decodeName, encodeName } from '../../../../util/file-name.ts';

const mib = 1024 ** 2;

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
export function createTree(root: string, seed: number) {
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
  execFileSync('setfattr', ['--no-dereference', '--restore=-'], { cwd: root, input: attributes });
  execFileSync('mknod', ['whiteout', 'c', '0', '0'], { cwd: root });
  return { folders, files };
}

/** Returns the path and the hash of the content or link target of everything below `path`. */
export function contents(root: string, path: string): string[] {
  const host = encodeName(`${root}/${path}`);
  const stats = fs.lstatSync(host);
  if (stats.isDirectory()) {
    const names = fs.readdirSync(host, 'buffer').map(decodeName).sort();
    return [path, ...names.flatMap((name) => contents(root, `${path}/${name}`))];
  }
  const data = stats.isSymbolicLink() ? fs.readlinkSync(host, 'buffer') : fs.readFileSync(host);
  return [`${path} ${createHash('sha1').update(data).digest('hex')}`];
}
