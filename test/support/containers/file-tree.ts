/** Represents file trees as text, for golden files. */
import { lstat, mkdir, readdir, readFile, readlink, symlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';

/**
 * Creates files below `root` from a map of path to content. A value of `-> target` creates a symlink, and a
 * path ending in `/` creates a directory.
 */
export async function makeTree(root: string, tree: Readonly<Record<string, string>>): Promise<void> {
  for (const [path, text] of Object.entries(tree)) {
    const fullPath = join(root, path);
    await mkdir(path.endsWith('/') ? fullPath : dirname(fullPath), { recursive: true });
    if (path.endsWith('/')) continue;
    if (text.startsWith('-> ')) await symlink(text.slice(3), fullPath);
    else await writeFile(fullPath, text);
  }
}

/**
 * Returns a description of each file and symlink below `root`, keyed by path. Directories are not listed.
 * `base` is subtracted from UIDs and GIDs.
 */
export async function readTree(root: string, base = 0): Promise<Map<string, string>> {
  const found = new Map<string, string>();
  const walk = async (path: string): Promise<void> => {
    const names = (await readdir(join(root, path))).sort();
    for (const name of names) {
      const inner = `${path}/${name}`;
      const stats = await lstat(join(root, inner));
      const owner = `${stats.uid - base}:${stats.gid - base}`;
      if (stats.isDirectory()) await walk(inner);
      else if (stats.isSymbolicLink()) found.set(inner, `${owner} -> ${await readlink(join(root, inner))}\n`);
      else {
        const mode = (stats.mode & 0o7777).toString(8).padStart(4, '0');
        found.set(inner, `${mode} ${owner}\n${await readFile(join(root, inner), 'utf8')}`);
      }
    }
  };
  await walk('');
  return found;
}

/** Returns a text listing of the entries that were added, changed or removed between `before` and `after`. */
export function treeChanges(before: ReadonlyMap<string, string>, after: ReadonlyMap<string, string>): string {
  const paths = [...new Set([...before.keys(), ...after.keys()])].sort();
  return paths
    .filter((path) => before.get(path) !== after.get(path))
    .map((path) => `=== ${path} ${after.get(path) ?? 'removed\n'}`)
    .join('\n');
}
