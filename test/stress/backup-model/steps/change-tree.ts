/** Makes random changes to the file tree of a container volume, favoring what backups tend to get wrong. */
import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import type { Random } from '../../fuzz/random.ts';
import type { Content } from '../model.ts';
import { runTool } from '../oracle/tools.ts';
import { bytesOf, treeName } from '../oracle/tree-content.ts';

/** Shift JIS (one with a backslash as its second byte), Latin-1, UTF-8 and characters that need quoting. */
const nameParts = ['\x82\xa0', '\x82\xa2', '\x95\x5c', '\xfc', '\xe9', '\xe6\x97\xa5', '\n', ' ', '*', 'a'];
const userAttributes = ['user.DOSATTRIB', 'user.overlay.opaque'];
/** Only a privileged container can have these. */
const privilegedAttributes = ['trusted.overlay.opaque', 'security.NTACL'];
const additions = ['file', 'file', 'directory', 'symlink', 'hard link', 'whiteout', 'attribute'] as const;
const changes = [...additions, 'overwrite', 'overwrite', 'rename', 'remove', 'mode'] as const;
const maxEntries = 40;

const octal = (path: string): string =>
  [...bytesOf(path)].map((byte) => `\\${byte.toString(8).padStart(3, '0')}`).join('');

/** `before` is the current content of the tree in `root`. A new tree gets one entry of each kind. */
export function changeTree(root: string, before: Content, isPrivileged: boolean, random: Random): void {
  const host = (path: string) => bytesOf(`${root}/${treeName}${path}`);
  const statOf = (path: string) => fs.lstatSync(host(path), { throwIfNoEntry: false });
  const bytes = (length: number) =>
    createHash('shake128', { outputLength: length }).update(String(random.next())).digest();
  const name = () => Array.from({ length: 1 + random.below(3) }, () => random.pick(nameParts)).join('');
  const firstId = fs.statSync(root).uid;
  const setOwner = (path: string) =>
    fs.lchownSync(host(path), firstId + random.pick([0, 33]), firstId + random.pick([0, 7]));
  const paths = new Set(['', ...before.keys()]);
  const pick = (isSuitable: (stats: fs.Stats) => boolean): string | undefined =>
    random.pick([...paths].filter((path) => [statOf(path)].some((stats) => stats && isSuitable(stats))));

  const apply = (change: (typeof changes)[number]): void => {
    const file = pick((stats) => stats.isFile());
    const fresh = `${pick((stats) => stats.isDirectory())}/${name()}`;
    if (statOf(fresh)) return;
    if (change === 'directory') fs.mkdirSync(host(fresh));
    else if (change === 'symlink') fs.symlinkSync(bytesOf(name()), host(fresh));
    else if (change === 'whiteout') {
      // The arguments of a program cannot contain arbitrary bytes.
      runTool('mknod', [`${treeName}/whiteout`, 'c', '0', '0'], { cwd: root });
      fs.renameSync(host('/whiteout'), host(fresh));
    } else if (change === 'file' || file === undefined) {
      fs.writeFileSync(host(fresh), bytes(random.pick([0, 1, 512, 5000, 70_001])));
      if (random.chance(0.2)) fs.truncateSync(host(fresh), 200_000);
    } else if (change === 'hard link') fs.linkSync(host(file), host(fresh));
    else if (change === 'rename') fs.renameSync(host(file), host(fresh));
    else if (change === 'mode') fs.chmodSync(host(file), random.below(0o10000));
    else if (change === 'remove') {
      const path = random.pick([...paths].slice(1));
      if (statOf(path)) fs.rmSync(host(path), { recursive: true });
    } else if (change === 'overwrite') {
      // The size and the modification time stay the same, which change detection must not rely on.
      const { size, mtimeMs } = fs.statSync(host(file));
      fs.writeFileSync(host(file), bytes(size));
      fs.utimesSync(host(file), 0, Math.floor(mtimeMs / 1000));
    } else {
      const path = pick((stats) => stats.isFile() || stats.isDirectory());
      const lines = [
        random.pick(userAttributes),
        ...(isPrivileged ? [random.pick(privilegedAttributes)] : []),
      ].map((attribute) => `${attribute}=0x${bytes(1 + random.below(20)).toString('hex')}\n`);
      const input = Buffer.from(`# file: ${octal(`${treeName}${path}`)}\n${lines.join('')}\n`);
      runTool('setfattr', ['--restore=-'], { cwd: root, input });
    }
    if (!statOf(fresh)) return;
    paths.add(fresh);
    setOwner(fresh);
  };

  if (before.size === 0) {
    fs.mkdirSync(host(''));
    setOwner('');
    for (const change of additions) apply(change);
  }
  for (let count = 1 + random.below(4); count > 0; count--)
    apply(before.size > maxEntries ? 'remove' : random.pick(changes));
}
