/** Describes the file tree that the test writes to each container volume. Paths are bytes, held as Latin-1. */
import { existsSync, lstatSync, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { type Content, type Contents, mountPaths } from '../model.ts';
import { hashOf, runTool } from './tools.ts';

/** The directory of each volume that holds the tree. */
export const treeName = 'data';

export interface TreeEntry {
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  readonly mtimeSeconds: number;
  /** Hash of the data, target of a symlink, or device number. */
  payload: string;
  /** Extended attributes as `name=hex`. */
  readonly attributes: string[];
}

/** The first host ID of an unprivileged container. Backups store the IDs that the container sees. */
const idOffset = 100_000;

export const bytesOf = (path: string): Buffer => Buffer.from(path, 'latin1');

/** Describes the entries at and below `top`. Hard links are paths that share one entry object. */
export function treeContent(entries: ReadonlyMap<string, TreeEntry>, top: string): Content {
  const content = new Map<string, string>();
  const firstNames = new Map<TreeEntry, string>();
  for (const path of [...entries.keys()].sort()) {
    if (path !== top && !path.startsWith(`${top}/`)) continue;
    const entry = entries.get(path) as TreeEntry;
    const { mode, uid, gid, mtimeSeconds, payload, attributes } = entry;
    const name = path.slice(top.length);
    const first = firstNames.get(entry);
    const owner = `${uid % idOffset}:${gid % idOffset}`;
    const facts = [mode.toString(8), owner, mtimeSeconds, payload, ...attributes.toSorted()];
    content.set(name, first === undefined ? facts.join(' ') : `hard link to ${first}`);
    if (first === undefined) firstNames.set(entry, name);
  }
  return content;
}

/** Reads the tree in the root directory of a volume. */
export function readTree(root: string): Content {
  if (!existsSync(`${root}/${treeName}`)) return new Map();
  const entries = new Map<string, TreeEntry>();
  const inodes = new Map<bigint, TreeEntry>();
  const attributes = readAttributes(root);
  const visit = (path: string): void => {
    const host = bytesOf(`${root}/${path}`);
    const stats = lstatSync(host, { bigint: true });
    const entry = inodes.get(stats.ino) ?? {
      mode: Number(stats.mode),
      uid: Number(stats.uid),
      gid: Number(stats.gid),
      mtimeSeconds: Number(stats.mtimeNs / 1_000_000_000n),
      payload: '',
      attributes: attributes.get(path) ?? [],
    };
    inodes.set(stats.ino, entry);
    entries.set(path, entry);
    if (stats.isFile()) entry.payload = hashOf(readFileSync(host));
    else if (stats.isSymbolicLink()) entry.payload = readlinkSync(host, 'latin1');
    else if (stats.isCharacterDevice()) entry.payload = `${stats.rdev >> 8n}:${stats.rdev & 255n}`;
    else if (stats.isDirectory()) for (const name of readdirSync(host, 'latin1')) visit(`${path}/${name}`);
  };
  visit(treeName);
  return treeContent(entries, treeName);
}

function readAttributes(root: string): Map<string, string[]> {
  const args = ['-RPhd', '--match=^(user|trusted|security)\\.', '--encoding=hex', treeName];
  const unescaped = (text: string) =>
    text.replace(/\\([0-7]{3})/g, (_, code: string) => String.fromCharCode(Number.parseInt(code, 8)));
  const records = runTool('getfattr', args, { cwd: root }).toString('latin1').split('\n\n');
  return new Map(
    records.map((record) => {
      const [header = '', ...lines] = record.split('\n');
      return [unescaped(header.slice('# file: '.length)), lines.map((line) => line.replace('=0x', '='))];
    }),
  );
}

/** Splits a container backup into its volumes. `read` gets each mount path. Volumes without a tree are omitted. */
export const contentsByMount = (read: (mountPath: string) => Content): Contents =>
  Object.fromEntries(
    Object.entries(mountPaths)
      .map(([key, path]) => [key, read(path)] as const)
      .filter(([, content]) => content.size > 0),
  );
