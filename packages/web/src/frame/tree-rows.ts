/**
 * Flattens the resource tree into a list of visible rows, which both the virtualized list and the ARIA tree
 * need.
 */

import { type Grouping, groupPath, guestGroups } from '../api/guest-groups.ts';
import { isGuest, labelOf, pathOf, type Resource, searchTextsOf } from '../api/rows.ts';
import { isSharedStorage, sharedStorages } from '../api/shared-storages.ts';
import { fold, matchesWords, searchWords } from '../util/search-text.ts';

export interface TreeRow {
  readonly key: string;
  readonly path: string;
  readonly label: string;
  /** Depth in the tree. The datacenter is level 1. */
  readonly level: number;
  readonly resource?: Resource;
  /** Nodes that cannot use this shared storage, although others can. */
  readonly failingOn?: readonly string[];
  /** Set for a guest whose node is not a member of the cluster. */
  readonly hasNoNode?: true;
  /** Set for a pool or tag. */
  readonly group?: { readonly by: Grouping; readonly count: number };
  readonly expandable: boolean;
  readonly expanded: boolean;
  /** Number of siblings, including this row, and the row's 1-based position among them. */
  readonly setSize: number;
  readonly position: number;
  /** Key of the parent row, or '' for the datacenter. */
  readonly parent: string;
}

export interface TreeOptions {
  readonly rootLabel: string;
  readonly collapsed: ReadonlySet<string>;
  /** Shows only the guests, storages and nodes that match this text, along with their ancestors. */
  readonly filter: string;
}

export const rootKey = 'datacenter';
const kindOrder: Readonly<Record<string, number>> = { qemu: 0, lxc: 0, storage: 1 };

/**
 * Returns the visible rows. Nodes are sorted by name, each followed by its guests sorted by VMID and its
 * local storages sorted by name. Each shared storage is listed once, after the nodes. Guests whose node has
 * left the cluster come last.
 */
export function treeRows(resources: readonly Resource[], options: TreeOptions): TreeRow[] {
  const filter = searchWords(options.filter);
  const children = childrenByNode(resources);
  const nodes = resources.filter((row) => row.type === 'node').sort(byLabel);
  const shownNodes = nodes
    .map((node) => {
      const nodeChildren = children.get(node.node ?? '') ?? [];
      const matches = matchesFilter(node, filter);
      return {
        node,
        below: matches ? nodeChildren : nodeChildren.filter((row) => matchesFilter(row, filter)),
        matches,
      };
    })
    .filter(({ below: nodeChildren, matches }) => matches || nodeChildren.length > 0);
  const shared = sharedStorages(resources).filter(({ row }) => matchesFilter(row, filter));
  const members = new Set(nodes.map(({ node }) => node));
  const strays = resources
    .filter((row) => isGuest(row) && !members.has(row.node) && matchesFilter(row, filter))
    .sort(byKindThenNumber);
  const topLevel = shownNodes.length + shared.length + strays.length;
  const rows = [rootRow(topLevel, options)];
  if (!isOpen(rootKey, options)) return rows;
  shownNodes.forEach(({ node, below: nodeChildren }, index) => {
    const expanded = nodeChildren.length > 0 && isOpen(node.id, options);
    rows.push({
      ...rowOf(node, 2, rootKey, topLevel, index + 1),
      expandable: nodeChildren.length > 0,
      expanded,
    });
    if (!expanded) return;
    nodeChildren.forEach((row, at) => {
      rows.push(rowOf(row, 3, node.id, nodeChildren.length, at + 1));
    });
  });
  shared.forEach(({ row, failingOn }, index) => {
    const position = shownNodes.length + index + 1;
    rows.push({ ...rowOf(row, 2, rootKey, topLevel, position), key: `shared/${row.storage}`, failingOn });
  });
  strays.forEach((row, index) => {
    rows.push({ ...rowOf(row, 2, rootKey, topLevel, topLevel - strays.length + index + 1), hasNoNode: true });
  });
  return rows;
}

/** Returns the visible rows of the view by pool or tag. A guest appears under each of its tags. */
export function groupedRows(
  resources: readonly Resource[],
  by: Grouping,
  ungroupedLabel: string,
  options: TreeOptions,
): TreeRow[] {
  const filter = searchWords(options.filter);
  const groups = guestGroups(
    resources.filter((row) => matchesFilter(row, filter)),
    by,
  );
  const root = rootRow(groups.length, options);
  if (!root.expanded) return [root];
  const rows = groups.flatMap(([name, guests], index): TreeRow[] => {
    const key = `${by}/${name}`;
    const count = guests.length;
    const expanded = count > 0 && isOpen(key, options);
    const members = expanded ? guests.sort(byKindThenNumber) : [];
    return [
      {
        key,
        path: groupPath(by, name),
        label: name || ungroupedLabel,
        level: 2,
        group: { by, count },
        expandable: count > 0,
        expanded,
        setSize: groups.length,
        position: index + 1,
        parent: rootKey,
      },
      ...members.map((guest, at) => ({ ...rowOf(guest, 3, key, count, at + 1), key: `${key}:${guest.id}` })),
    ];
  });
  return [root, ...rows];
}

/** A filter expands everything, so that all matches are visible. */
const isOpen = (key: string, { filter, collapsed }: TreeOptions) =>
  filter.trim() !== '' || !collapsed.has(key);

const rootRow = (children: number, options: TreeOptions): TreeRow => ({
  key: rootKey,
  path: '/datacenter',
  label: options.rootLabel,
  level: 1,
  expandable: children > 0,
  expanded: isOpen(rootKey, options),
  setSize: 1,
  position: 1,
  parent: '',
});

/** Returns the index of the row of the current page. A shared storage matches its page on any node. */
export function currentIndex(rows: readonly TreeRow[], pathname: string, search = ''): number {
  const group = rows.findIndex((row) => row.path === pathname + search);
  if (group >= 0) return group;
  const own = rows.findIndex((row) => pathname === row.path || pathname.startsWith(`${row.path}/`));
  const [, kind, , storage] = pathname.split('/');
  return own < 0 && kind === 'storage' ? rows.findIndex((row) => row.key === `shared/${storage}`) : own;
}

function rowOf(
  resource: Resource,
  level: number,
  parent: string,
  setSize: number,
  position: number,
): TreeRow {
  return {
    key: resource.id,
    path: pathOf(resource),
    label: labelOf(resource),
    level,
    resource,
    expandable: false,
    expanded: false,
    setSize,
    position,
    parent,
  };
}

function childrenByNode(resources: readonly Resource[]): Map<string, Resource[]> {
  const byNode = new Map<string, Resource[]>();
  for (const row of resources) {
    if (!(isGuest(row) || row.type === 'storage') || row.node === undefined || isSharedStorage(row)) continue;
    const list = byNode.get(row.node);
    if (list) list.push(row);
    else byNode.set(row.node, [row]);
  }
  for (const list of byNode.values()) list.sort(byKindThenNumber);
  return byNode;
}

function byKindThenNumber(a: Resource, b: Resource): number {
  return (
    (kindOrder[a.type] ?? 2) - (kindOrder[b.type] ?? 2) || (a.vmid ?? 0) - (b.vmid ?? 0) || byLabel(a, b)
  );
}

function byLabel(a: Resource, b: Resource): number {
  const [left, right] = [labelOf(a), labelOf(b)];
  return left < right ? -1 : left > right ? 1 : 0;
}

const matchesFilter = (row: Resource, words: readonly string[]): boolean =>
  words.length === 0 || matchesWords(searchTextsOf(row), words);

/**
 * Returns the index of the next row whose label, name or VMID starts with `text`, searching from `from` and
 * wrapping around.
 */
export function typeahead(rows: readonly TreeRow[], from: number, text: string): number {
  const prefix = fold(text);
  const starts = (row: TreeRow) =>
    [row.label, row.resource?.name, row.resource?.['display-name'], row.resource?.vmid].some((word) =>
      fold(String(word ?? '')).startsWith(prefix),
    );
  // A longer prefix may still match the current row. A single letter always advances to the next match.
  const first = text.length > 1 ? from : from + 1;
  for (let step = 0; step < rows.length; step++) {
    const index = (first + step) % rows.length;
    const row = rows[index];
    if (row && starts(row)) return index;
  }
  return from;
}
