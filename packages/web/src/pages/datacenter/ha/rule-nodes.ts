/**
 * Parses and formats the node list of an HA rule, such as `pve1:2,pve2:1`. Nodes with the highest priority
 * are preferred.
 */

/** Formats a node list for display in descending priority, such as `pve1 > pve2, pve3`. */
export function nodesText(nodes: string): string {
  const byPriority = new Map<number, string[]>();
  for (const entry of nodes.split(',')) {
    const [node = '', priority = '0'] = entry.split(':');
    byPriority.set(Number(priority), [...(byPriority.get(Number(priority)) ?? []), node]);
  }
  return [...byPriority]
    .sort(([a], [b]) => b - a)
    .map(([, names]) => names.join(', '))
    .join(' > ');
}

/** Builds a node list from the selected nodes. `preferred` is one of them, or '' for no preference. */
export const nodeList = (nodes: readonly string[], preferred: string): string =>
  nodes.map((node) => (preferred === '' ? node : `${node}:${node === preferred ? 2 : 1}`)).join(',');

/**
 * Parses a node list into the form's selection. If several nodes share the highest priority, `preferred` is
 * ''.
 */
export function chosenNodes(list: string): { readonly nodes: readonly string[]; readonly preferred: string } {
  const all = list.split(',').filter(Boolean);
  const priorityOf = (entry: string) => Number(entry.split(':')[1] ?? 0);
  const maxPriority = Math.max(...all.map(priorityOf));
  const first = all
    .filter((entry) => priorityOf(entry) === maxPriority)
    .map((entry) => entry.split(':')[0] ?? '');
  return {
    nodes: all.map((entry) => entry.split(':')[0] ?? ''),
    preferred: first.length === 1 && all.length > 1 ? (first[0] ?? '') : '',
  };
}
