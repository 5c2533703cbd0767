/** Lists the sources of the checkout, and the test code that a test file imports. */
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { importsOf, isTestCode, resolveImport } from '../check/imports.ts';
import { inProject } from '../checkout.ts';

export const labRecordFile = 'test/lab/passed.txt';
const sourceRoots = [
  ...['bench', 'bin', 'packages', 'packaging', 'scripts', 'test'],
  ...['package.json', 'package-lock.json', 'ryokan', 'tsconfig.json', 'vitest.config.ts'],
];
const generatedName = /^(node_modules|dist|test-output|\.cache|__pycache__|.*\.tsbuildinfo)$/;

export const isTestFile = (path: string): boolean => /\.test\.tsx?$/.test(path);

export const isSource = (path: string): boolean =>
  sourceRoots.includes(path.split('/')[0] ?? '') && !path.endsWith('.md') && path !== labRecordFile;

function listFiles(path: string): string[] {
  const stats = statSync(inProject(path), { throwIfNoEntry: false });
  if (!stats?.isDirectory()) return stats ? [path] : [];
  return readdirSync(inProject(path), { withFileTypes: true }).flatMap((entry) => {
    if (generatedName.test(entry.name)) return [];
    if (entry.isDirectory()) return listFiles(join(path, entry.name));
    return entry.isFile() ? join(path, entry.name) : [];
  });
}

export const sourceFiles = (): string[] => sourceRoots.flatMap(listFiles).filter(isSource).sort();

export const readSource = (file: string): string => readFileSync(inProject(file), 'utf8');

/** Returns the files and the test code that they import, directly or indirectly. */
export function importedTestCode(files: readonly string[]): string[] {
  const found = new Set(files);
  for (const file of found) {
    if (!/\.tsx?$/.test(file) || !existsSync(inProject(file))) continue;
    for (const path of importsOf(readSource(file)).flatMap((name) => resolveImport(file, name) ?? []))
      if (isTestCode(path)) found.add(path);
  }
  return [...found];
}
