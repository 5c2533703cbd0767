/**
 * Finds import cycles that exist at run time. A module in a cycle can access another module before that
 * module is initialized.
 */
import { loadTimeImportsOf, resolveImport, type SourceFile } from './imports.ts';

/** Returns each cycle as a list of paths that starts and ends with the same file. */
export function findCycles(files: readonly SourceFile[]): string[][] {
  const graph = new Map(
    files.map(({ path, text }) => [
      path,
      new Set(loadTimeImportsOf(text).flatMap((specifier) => resolveImport(path, specifier) ?? [])),
    ]),
  );
  const cycles: string[][] = [];
  const finished = new Set<string>();
  const stack: string[] = [];
  const visit = (path: string): void => {
    if (finished.has(path)) return;
    if (stack.includes(path)) {
      cycles.push([...stack.slice(stack.indexOf(path)), path]);
      return;
    }
    stack.push(path);
    for (const imported of graph.get(path) ?? []) visit(imported);
    stack.pop();
    finished.add(path);
  };
  for (const path of graph.keys()) visit(path);
  return cycles;
}
