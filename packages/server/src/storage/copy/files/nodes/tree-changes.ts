/** Finds everything that differs from the copy of a tree on another node, with one walk on each node. */
import type { TreePlace } from '../tree-place.ts';
import type { LargeFile } from './tree-files.ts';
import { type TreeEntry, walkTree } from './tree-walk.ts';

export interface TreeSummary {
  /** Base64 of a sorted Float64Array. */
  readonly fingerprints: string;
  readonly large: readonly LargeFile[];
  /** Base64 of a Float64Array with the path hash and the inode of each entry that has other hard links. */
  readonly links?: string;
}

const encode = (values: Float64Array): string => Buffer.from(values.buffer).toString('base64');
const decode = (text: string) => new Float64Array(new Uint8Array(Buffer.from(text, 'base64')).buffer);

export async function summarizeTree(place: TreePlace, signal: AbortSignal): Promise<TreeSummary> {
  const all: number[] = [];
  const links: number[] = [];
  const large: LargeFile[] = [];
  const entry = (found: TreeEntry) => {
    all.push(found.fingerprint);
    if (found.inode) links.push(found.pathHash, Number(found.inode));
    if (found.large) large.push({ path: found.path, ...found.large });
  };
  await walkTree(place, undefined, { entry, names: (_prefix, names) => all.push(names) }, signal);
  return {
    fingerprints: encode(Float64Array.from(all).sort()),
    large,
    links: encode(Float64Array.from(links)),
  };
}

export interface TreeChanges {
  /**
   * The files that may have changed even if their size and mtime have not, which rsync would skip. Some programs restore
   * the mtime after a write, and the files of reproducible builds all have the same one.
   */
  readonly files: Set<string>;
  /** The large members of `files`. */
  readonly large: LargeFile[];
  /** All entries to update. This and the next fields are complete only with a summary of the copy. */
  readonly entries: string[];
  /** The directories in which the copy has other names, each with a trailing slash. */
  readonly directories: string[];
  /** The entries that are hard links to another file only in the copy. rsync leaves them so if their data is equal. */
  readonly unlinked: string[];
}

/** Finds the entries whose ctime is after `since`, whose directory may have been renamed, or that differ in `copy`. */
export async function findChanges(
  place: TreePlace,
  since: number,
  copy: Promise<TreeSummary | undefined> | undefined,
  signal: AbortSignal,
): Promise<TreeChanges> {
  const changes: TreeChanges = { files: new Set(), large: [], entries: [], directories: [], unlinked: [] };
  let known: Float64Array | undefined;
  let copyLinks = new Float64Array();
  let linkedInCopy = new Float64Array();
  const ready = Promise.resolve(copy).then((summary) => {
    if (summary) known = decode(summary.fingerprints);
    copyLinks = decode(summary?.links ?? '');
    linkedInCopy = copyLinks.filter((_value, index) => index % 2 === 0).sort();
  });
  // The walk awaits it later.
  ready.catch(() => {});
  const differs = (fingerprint: number) => known !== undefined && !includesSorted(known, fingerprint);
  const mayHaveMoved = renameTracker();
  const changedInodes = new Set<string>();
  const changedLinks = new Map<number, TreeEntry>();
  const otherLinks: { path: string; inode: string }[] = [];
  const entry = (found: TreeEntry) => {
    const { path, inode, large } = found;
    if (mayHaveMoved(found) || found.isChanged || differs(found.fingerprint)) {
      changes.entries.push(path);
      if (found.type === 'f') changes.files.add(path);
      if (large) changes.large.push({ path, ...large });
      if (inode) changedInodes.add(inode);
      if (includesSorted(linkedInCopy, found.pathHash)) changedLinks.set(found.pathHash, found);
    } else if (inode) otherLinks.push({ path, inode });
  };
  const names = (prefix: string, fingerprint: number) => {
    if (differs(fingerprint)) changes.directories.push(prefix);
  };
  await walkTree(place, since, { entry, names, ready }, signal);
  // rsync links only the names that are in the same transfer.
  for (const { path, inode } of otherLinks) if (changedInodes.has(inode)) changes.entries.push(path);
  return { ...changes, unlinked: findUnlinked(copyLinks, changedLinks) };
}

/** Each inode of the copy stays with the first file that has one of its names. Returns the names of the other files. */
function findUnlinked(copyLinks: Float64Array, changed: ReadonlyMap<number, TreeEntry>): string[] {
  const owners = new Map<number | undefined, string>();
  const paths: string[] = [];
  for (let index = 0; index < copyLinks.length; index += 2) {
    const entry = changed.get(copyLinks[index] ?? 0);
    if (!entry) continue;
    const [copyInode, file] = [copyLinks[index + 1], entry.inode ?? entry.path];
    if (!owners.has(copyInode)) owners.set(copyInode, file);
    else if (owners.get(copyInode) !== file) paths.push(entry.path);
  }
  return paths;
}

/** A rename changes the ctime of the directory and of its new parent, but not that of its files. */
function renameTracker(): (entry: TreeEntry) => boolean {
  let maybeRenamed: string | undefined;
  const changedDirectories = new Set<string>();
  return ({ path, type, isChanged }) => {
    if (maybeRenamed !== undefined && !path.startsWith(maybeRenamed)) maybeRenamed = undefined;
    if (type === 'd' && isChanged) {
      if (changedDirectories.has(path.slice(0, path.lastIndexOf('/')))) maybeRenamed ??= `${path}/`;
      changedDirectories.add(path === './' ? '.' : path);
    }
    return maybeRenamed !== undefined;
  };
}

function includesSorted(values: Float64Array, value: number): boolean {
  let low = 0;
  for (let high = values.length; low < high;) {
    const middle = (low + high) >>> 1;
    if ((values[middle] ?? 0) < value) low = middle + 1;
    else high = middle;
  }
  return values[low] === value;
}
