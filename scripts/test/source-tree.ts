/** Lists and hashes the files that decide the outcome of a test. Commits and build products play no part. */
import { createHash } from 'node:crypto';
import { existsSync, lstatSync, readdirSync, readFileSync, readlinkSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { readTextIfPresent } from '@ryokan/server/host/files.ts';
import { fingerprint } from '../build/build.ts';
import { importsOf, isTestCode, resolveImport } from '../check/imports.ts';
import { projectRoot } from '../checkout.ts';
import { isInPaths, programsOutsideTests, scannerPaths } from './suites.ts';

export const sourceRoots = [
  ...['bench', 'bin', 'packages', 'packaging', 'scripts', 'test'],
  ...['package.json', 'package-lock.json', 'ryokan', 'tsconfig.json', 'vitest.config.ts'],
];
export const durationsFile = 'scripts/test/durations.json';
const documentation = ['docs', 'README.md', 'README.ja.md', 'CHANGELOG.md', 'CHANGELOG.ja.md', 'SECURITY.md'];
const documentationPath = /['`](docs(\/|', ')|(README|CHANGELOG)\.)/;
const labPaths = /(?<=['`/])test\/(?:lab\/inside|support\/lab)[\w./-]*/g;
const generatedName = /^(node_modules|dist|test-output|\.cache|__pycache__|.*\.tsbuildinfo)$/;

export const isTestFile = (path: string): boolean => /\.test\.tsx?$/.test(path);

export const isSource = (path: string): boolean =>
  sourceRoots.includes(path.split('/')[0] ?? '') && !path.endsWith('.md') && path !== durationsFile;

export const hashOf = (...parts: readonly string[]): string =>
  createHash('sha256').update(parts.join('\0')).digest('hex').slice(0, 16);

function listFiles(root: string, path: string): string[] {
  const stats = statSync(join(root, path), { throwIfNoEntry: false });
  if (!stats?.isDirectory()) return stats ? [path] : [];
  return readdirSync(join(root, path), { withFileTypes: true }).flatMap((entry) => {
    if (generatedName.test(entry.name)) return [];
    if (entry.isDirectory()) return listFiles(root, join(path, entry.name));
    return entry.isFile() || entry.isSymbolicLink() ? join(path, entry.name) : [];
  });
}

/** Returns `start` and everything that `next` leads to. */
export function reachable(start: readonly string[], next: (item: string) => readonly string[]): string[] {
  const found = new Set(start);
  for (const item of found) for (const other of next(item)) found.add(other);
  return [...found];
}

function directImports(root: string, file: string): string[] {
  if (!/\.tsx?$/.test(file) || !existsSync(join(root, file))) return [];
  return importsOf(readFileSync(join(root, file), 'utf8')).flatMap((name) => resolveImport(file, name) ?? []);
}

/** Returns the files and the test code that they import, directly or indirectly. */
export const importedTestCode = (files: readonly string[]): string[] =>
  reachable(files, (file) => directImports(projectRoot, file).filter(isTestCode));

/** Covers what Git records of a file: its name, its content or link target, and whether it is executable. */
function hashOfFile(root: string, file: string): string {
  const path = join(root, file);
  const stats = lstatSync(path, { throwIfNoEntry: false });
  if (stats?.isSymbolicLink()) return hashOf(file, readlinkSync(path));
  return hashOf(fingerprint([file], root), String((stats?.mode ?? 0) & 0o100));
}

function cached<T>(compute: (file: string) => T): (file: string) => T {
  const values = new Map<string, T>();
  return (file) => {
    const value = values.get(file) ?? compute(file);
    values.set(file, value);
    return value;
  };
}

export class SourceTree {
  readonly files: readonly string[];
  /** Covers the build inputs and all files whose use no import reveals, such as fixtures. */
  readonly sharedHash: string;
  readonly #shared: readonly string[];
  readonly #hashOfFile = cached((file) => hashOfFile(this.root, file));
  readonly #testCodeUsedBy = cached((file) => this.#findTestCodeUsedBy(file));
  readonly #readAtMs = Date.now();
  #manualHash: string | undefined;
  #scannedHash: string | undefined;

  constructor(readonly root = projectRoot) {
    this.files = sourceRoots
      .flatMap((path) => listFiles(root, path))
      .filter(isSource)
      .sort();
    const testCode = new Set(this.#withTestCode(this.files.filter(isTestFile)));
    const others = this.files.filter((file) => !testCode.has(file));
    // Tests start some programs by their path, so the test code that those programs import can affect any test.
    const programs = others.filter(
      (file) => (isTestCode(file) || file.startsWith('scripts/')) && !programsOutsideTests.includes(file),
    );
    this.#shared = [...new Set([...others, ...this.#withTestCode(programs)])];
    this.sharedHash = this.#hashOfFiles(this.#shared);
  }

  /** Covers all sources and tests. */
  get hash(): string {
    return this.#hashOfFiles(this.files);
  }

  read(file: string): string {
    return readFileSync(join(this.root, file), 'utf8');
  }

  /** Returns a hash of the sources on which the result of a test file depends. */
  readonly keyOf = cached((file) =>
    hashOf(this.sharedHash, this.#hashOfFiles(this.#withTestCode([file])), this.#textKeyOf(file)),
  );

  /** Returns true if a source of these test files was edited after it was hashed. */
  wasEdited(testFiles: readonly string[]): boolean {
    return [...this.#shared, ...this.#withTestCode(testFiles)].some((file) => {
      const stats = lstatSync(join(this.root, file), { throwIfNoEntry: false });
      return stats ? Math.floor(stats.mtimeMs) > this.#readAtMs : this.files.includes(file);
    });
  }

  /** Maps each file to the files that import it. */
  importers(): Map<string, string[]> {
    const importers = new Map<string, string[]>();
    for (const file of this.files)
      for (const imported of directImports(this.root, file))
        importers.set(imported, [...(importers.get(imported) ?? []), file]);
    return importers;
  }

  /** Covers the files that a test reads as text. The documentation is an input only of the tests that name it. */
  #textKeyOf(file: string): string {
    const isScanner = isInPaths(file, scannerPaths);
    if (
      !isScanner &&
      !file.includes('manual') &&
      !documentationPath.test(readTextIfPresent(join(this.root, file)) ?? '')
    )
      return '';
    this.#manualHash ??= fingerprint(documentation, this.root);
    if (!isScanner) return this.#manualHash;
    this.#scannedHash ??= hashOf(this.#manualHash, this.hash, fingerprint([durationsFile], this.root));
    return this.#scannedHash;
  }

  #hashOfFiles(files: readonly string[]): string {
    return hashOf(...files.toSorted().map(this.#hashOfFile));
  }

  #withTestCode(files: readonly string[]): string[] {
    return reachable(files, this.#testCodeUsedBy);
  }

  #findTestCodeUsedBy(file: string): string[] {
    const imported = directImports(this.root, file).filter(
      (path) => isTestCode(path) || isTestFile(path) || path.startsWith('bench/'),
    );
    return [...imported, ...this.#labFilesNamedBy(file)];
  }

  /** Tests use the programs and scripts of the lab guests by path, without an import. */
  #labFilesNamedBy(file: string): string[] {
    if (!isTestFile(file) && !isTestCode(file)) return [];
    const named = readTextIfPresent(join(this.root, file))?.match(labPaths) ?? [];
    return named.flatMap((prefix) => this.files.filter((path) => path.startsWith(prefix)));
  }
}
