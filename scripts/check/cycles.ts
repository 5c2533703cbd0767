/**
 * Finds import cycles. At run time, a file in a cycle can access another one before that is initialized. A cycle through
 * type imports is harmless at run time, but none of its files can be understood or moved without the others.
 */
import { isTestCode, loadTimeImportsOf, resolveImport, type SourceFile, staticImportsOf } from './imports.ts';

const serverFolder = 'packages/server/src/';

/** Returns each cycle that exists at run time, as a list of paths that starts and ends with the same file. */
export const findCycles = (files: readonly SourceFile[]): string[][] =>
  cyclesIn(graphOf(files, loadTimeImportsOf));

/** Returns one line for each cycle in the server that `known` does not list, and for each entry that is obsolete. */
export function typeCycleProblems(files: readonly SourceFile[], known: readonly string[]): string[] {
  const graph = graphOf(
    files.filter(({ path }) => path.startsWith(serverFolder) && !isTestCode(path)),
    staticImportsOf,
  );
  const obsolete: string[] = [];
  for (const entry of known) {
    const [importer = '', imported = ''] = entry.split(' -> ').map((path) => serverFolder + path);
    if (!graph.get(importer)?.delete(imported)) obsolete.push(entry);
  }
  return [
    ...cyclesIn(graph).map((cycle) => `import cycle, counting types: ${cycle.join(' -> ')}`),
    ...obsolete.map(
      (entry) => `scripts/check/known-type-cycles.ts: remove '${entry}', which no longer exists`,
    ),
  ];
}

const graphOf = (files: readonly SourceFile[], specifiersOf: (text: string) => string[]) =>
  new Map(
    files.map(({ path, text }) => [
      path,
      new Set(specifiersOf(text).flatMap((specifier) => resolveImport(path, specifier) ?? [])),
    ]),
  );

function cyclesIn(graph: ReadonlyMap<string, ReadonlySet<string>>): string[][] {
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
