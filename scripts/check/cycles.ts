/**
 * Finds import cycles. At run time, a file in a cycle can access another one before that is initialized. A cycle through
 * type imports is harmless at run time, but none of its files can be understood or moved without the others.
 */
import { isTestCode, loadTimeImportsOf, resolveImport, type SourceFile, staticImportsOf } from './imports.ts';

/** Returns each cycle as a list of paths that starts and ends with the same file. Type imports count, except in tests. */
export const findCycles = (files: readonly SourceFile[]): string[][] => cyclesIn(graphOf(files));

const importsOf = ({ path, text }: SourceFile) =>
  (isTestCode(path) ? loadTimeImportsOf : staticImportsOf)(text);

const graphOf = (files: readonly SourceFile[]) =>
  new Map(
    files.map((file) => [
      file.path,
      new Set(importsOf(file).flatMap((specifier) => resolveImport(file.path, specifier) ?? [])),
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
