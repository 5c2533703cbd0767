/** Returns the nodes whose entries are missing from a list that is collected from all nodes, sorted by name. */
export function missingNodes(
  offline: readonly string[],
  queried: readonly string[],
  results: readonly { readonly isError: boolean }[],
): string[] {
  const failed = queried.filter((_node, index) => results[index]?.isError);
  return [...new Set([...offline, ...failed])].sort();
}
