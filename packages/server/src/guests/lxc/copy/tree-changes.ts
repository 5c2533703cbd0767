/** Finds everything that differs from the copy of a tree on another node, with one walk on each node. */
import type { TreePlace } from './rsync.ts';
import type { LargeFile } from './tree-files.ts';
import { type TreeEntry, walkTree } from './tree-walk.ts';

export interface TreeSummary {
  /** Base64 of a sorted Float64Array. */
  readonly fingerprints: string;
  readonly large: readonly LargeFile[];
}

export async function summarizeTree(place: TreePlace, signal: AbortSignal): Promise<TreeSummary> {
  const all: number[] = [];
  const large: LargeFile[] = [];
  const entry = (found: TreeEntry) => {
    all.push(found.fingerprint);
    if (found.large) large.push({ path: found.path, ...found.large });
  };
  await walkTree(place, undefined, { entry, names: (_prefix, names) => all.push(names) }, signal);
  return { fingerprints: Buffer.from(Float64Array.from(all).sort().buffer).toString('base64'), large };
}

export interface TreeChanges {
  /**
   * The files that may have changed even if their size and mtime have not, which rsync would skip. Some programs restore
   * the mtime after a write, and the files of reproducible builds all have the same one.
   */
  readonly files: Set<string>;
  /** The large members of `files`. */
  readonly large: LargeFile[];
  /** All entries to update. This and the next field are complete only with a summary of the copy. */
  readonly entries: string[];
  /** The directories in which the copy has other names, each with a trailing slash. */
  readonly directories: string[];
}

/** Finds the entries whose ctime is after `since`, whose directory may have been renamed, or that differ in `copy`. */
export async function findChanges(
  place: TreePlace,
  since: number,
  copy: Promise<TreeSummary | undefined> | undefined,
  signal: AbortSignal,
): Promise<TreeChanges> {
  const changes: TreeChanges = { files: new Set(), large: [], entries: [], directories: [] };
  let known: Float64Array | undefined;
  const ready = Promise.resolve(copy).then((summary) => {
    if (summary) known = new Float64Array(new Uint8Array(Buffer.from(summary.fingerprints, 'base64')).buffer);
  });
  // The walk awaits it later.
  ready.catch(() => {});
  const differs = (fingerprint: number) => known !== undefined && !includesSorted(known, fingerprint);
  const mayHaveMoved = renameTracker();
  const changedInodes = new Set<string>();
  const otherLinks: { path: string; inode: string }[] = [];
  const entry = (found: TreeEntry) => {
    const { path, inode, large } = found;
    if (mayHaveMoved(found) || found.isChanged || differs(found.fingerprint)) {
      changes.entries.push(path);
      if (found.type === 'f') changes.files.add(path);
      if (large) changes.large.push({ path, ...large });
      if (inode) changedInodes.add(inode);
    } else if (inode) otherLinks.push({ path, inode });
  };
  const names = (prefix: string, fingerprint: number) => {
    if (differs(fingerprint)) changes.directories.push(prefix);
  };
  await walkTree(place, since, { entry, names, ready }, signal);
  // rsync links only the names that are in the same transfer.
  for (const { path, inode } of otherLinks) if (changedInodes.has(inode)) changes.entries.push(path);
  return changes;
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
  for (let high = values.length; low < high; ) {
    const middle = (low + high) >>> 1;
    if ((values[middle] ?? 0) < value) low = middle + 1;
    else high = middle;
  }
  return values[low] === value;
}
