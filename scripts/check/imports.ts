/** Extracts and resolves the imports of TypeScript sources. */
import { posix } from 'node:path';

export interface SourceFile {
  /** Path from the root of the checkout, such as `packages/server/src/host/process/exec.ts`. */
  readonly path: string;
  readonly text: string;
}

const staticImport =
  /^[ \t]*(?:import|export)\s+(type\s+)?(?:[\w$*{][^;'"`]*?\bfrom\s*)?['"]([^'"\n]+)['"]/gm;
const dynamicImport = /\bimport\(\s*(?:\/\*[^*]*\*\/\s*)?['"]([^'"\n]+)['"]/g;

/** Returns the specifiers of all import and export statements, including those of types. */
export const staticImportsOf = (text: string): string[] =>
  [...text.matchAll(staticImport)].map((match) => match[2] ?? '');

/** Returns the specifiers of all imports, re-exports and dynamic imports. */
export function importsOf(text: string): string[] {
  return [...staticImportsOf(text), ...[...text.matchAll(dynamicImport)].map((match) => match[1] ?? '')];
}

/**
 * Returns the specifiers that are evaluated when the file is loaded. With `verbatimModuleSyntax`, only
 * `import type` is erased: `import { type A }` still loads the module.
 */
export function loadTimeImportsOf(text: string): string[] {
  return [...text.matchAll(staticImport)].filter((match) => !match[1]).map((match) => match[2] ?? '');
}

/** Returns the imported file's path from the root of the checkout, or undefined for npm and Node.js modules. */
export function resolveImport(importer: string, specifier: string): string | undefined {
  if (specifier.startsWith('.')) return posix.join(posix.dirname(importer), specifier);
  const workspace = /^@ryokan\/([^/]+)\/(.+)$/.exec(specifier);
  return workspace ? `packages/${workspace[1]}/src/${workspace[2]}` : undefined;
}

/** Matches tests and the code that only tests use, which is in `test/` and `testing/` folders. */
export const isTestCode = (path: string): boolean =>
  /\.test\.tsx?$|(?:^|\/)test(?:ing)?\//.test(path) && !path.startsWith('scripts/test/');
