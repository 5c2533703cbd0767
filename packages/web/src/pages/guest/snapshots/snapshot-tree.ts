/**
 * Pure functions that lay out snapshots as the rows of a graph, oldest first, with the current state at the
 * end of its branch.
 */
import type { ResultOf } from '@ryokan/api/method.ts';
import type { qemuSnapshots } from '@ryokan/api/methods/qemu/qemu-snapshots.ts';

export type Snapshot = ResultOf<typeof qemuSnapshots>[number];

/** Name of the pseudo-snapshot that represents the current state. */
export const currentName = 'current';

export interface SnapshotRow {
  readonly snapshot: Snapshot;
  readonly isCurrent: boolean;
  /**
   * Column in the graph. Lane 0 leads to the current state, and side branches are further right. Every lane
   * to the left of this row's lane continues below the row.
   */
  readonly lane: number;
  /**
   * How the row connects to its parent: in the same lane, as a branch off the lane to its left, or not at
   * all.
   */
  readonly link: 'none' | 'straight' | 'branch';
  readonly hasChildren: boolean;
}

/**
 * Lays out the snapshots depth-first. Among siblings, the snapshot that leads to the current state comes last
 * and stays in the parent's lane. If no sibling leads to the current state, the newest sibling takes that
 * place. Snapshots whose parent links form a cycle are treated as roots. Only manual edits can create such a
 * cycle.
 */
export function snapshotRows(list: readonly Snapshot[]): SnapshotRow[] {
  const byName = new Map(list.map((snapshot) => [snapshot.name, snapshot]));
  const children = childrenOf(list, byName);
  const currentPath = pathToCurrent(byName);
  const rows: SnapshotRow[] = [];
  const seen = new Set<string>();
  const visit = (snapshot: Snapshot, lane: number, link: SnapshotRow['link']): void => {
    if (seen.has(snapshot.name)) return;
    seen.add(snapshot.name);
    const unvisitedChildren = (children.get(snapshot.name) ?? []).filter((child) => !seen.has(child.name));
    rows.push({
      snapshot,
      isCurrent: snapshot.name === currentName,
      lane,
      link,
      hasChildren: unvisitedChildren.length > 0,
    });
    const main = unvisitedChildren.find((child) => currentPath.has(child.name)) ?? unvisitedChildren.at(-1);
    for (const child of unvisitedChildren) if (child !== main) visit(child, lane + 1, 'branch');
    if (main) visit(main, lane, 'straight');
  };
  for (const root of list.filter((candidate) => !byName.has(candidate.parent ?? '')).sort(byTime))
    visit(root, 0, 'none');
  for (const remaining of list) visit(remaining, 0, 'none');
  return rows;
}

function childrenOf(
  list: readonly Snapshot[],
  byName: ReadonlyMap<string, Snapshot>,
): Map<string, Snapshot[]> {
  const children = new Map<string, Snapshot[]>();
  for (const snapshot of [...list].sort(byTime)) {
    if (snapshot.parent === undefined || !byName.has(snapshot.parent)) continue;
    children.set(snapshot.parent, [...(children.get(snapshot.parent) ?? []), snapshot]);
  }
  return children;
}

/** Returns the names of the current state and all its ancestors. */
function pathToCurrent(byName: ReadonlyMap<string, Snapshot>): Set<string> {
  const path = new Set<string>();
  let at: string | undefined = currentName;
  while (at !== undefined && byName.has(at) && !path.has(at)) {
    path.add(at);
    at = byName.get(at)?.parent;
  }
  return path;
}

function byTime(a: Snapshot, b: Snapshot): number {
  const time = (snapshot: Snapshot) =>
    snapshot.name === currentName ? Number.POSITIVE_INFINITY : (snapshot.snaptime ?? 0);
  return time(a) === time(b) ? a.name.localeCompare(b.name) : time(a) - time(b);
}

export type NameProblem = 'missing' | 'form' | 'taken';

/**
 * Validates the name of a new snapshot. The API requires 2 to 40 characters: a letter, followed by letters,
 * digits, `_` or `-`.
 */
export function nameProblem(name: string, list: readonly Snapshot[]): NameProblem | undefined {
  if (name === '') return 'missing';
  if (!/^[A-Za-z][A-Za-z0-9_-]{1,39}$/.test(name)) return 'form';
  return name === currentName || list.some((existing) => existing.name === name) ? 'taken' : undefined;
}

/** Returns a default snapshot name for the given time, such as `s-20261121-1240`. */
export function proposedName(now: Date): string {
  const padTwoDigits = (value: number) => String(value).padStart(2, '0');
  const day = `${now.getFullYear()}${padTwoDigits(now.getMonth() + 1)}${padTwoDigits(now.getDate())}`;
  return `s-${day}-${padTwoDigits(now.getHours())}${padTwoDigits(now.getMinutes())}`;
}
