/** Resolves the arguments of `./ryokan test` to the test files to run in each suite. */
import { readdirSync } from 'node:fs';
import { isAbsolute, join, normalize, relative } from 'node:path';
import { Problem } from '@ryokan/admin/terminal.ts';
import { projectRoot } from '../checkout.ts';
import { areas, labGuestFolder, quickFiles, type Suite, suites } from './suites.ts';

export interface SuiteRun {
  readonly suite: Suite;
  /** Paths relative to the checkout. */
  readonly files: readonly string[];
}

export interface Selection {
  readonly runs: readonly SuiteRun[];
  /** Options for vitest, such as `-t TITLE`. */
  readonly options: readonly string[];
}

/** Decides whether a file runs in the suite with the given name. */
type Selector = (suite: string, file: string) => boolean;

const tiers: Readonly<Record<'quick' | 'remaining' | 'release', Selector>> = {
  quick: (suite, file) => suite === 'unit' || (suite === 'integration' && file in quickFiles),
  remaining: (suite, file) => suite === 'integration' && !(file in quickFiles),
  release: () => true,
};

/**
 * The first argument can be a tier, an area or a suite. The other arguments are path fragments, and each must
 * match a file. If an argument matches nothing, throws a `Problem` that lists the valid names.
 */
export function selectTests(
  args: readonly string[],
  allFiles: readonly string[] = findTestFiles(),
): Selection {
  const { words, options } = splitArguments(args);
  const named = namedSelector(words[0] ?? 'quick');
  const filters = named ? words.slice(1) : words;
  const selector = named ?? isFirstSuiteOf;
  const candidates = suites.map((suite) => ({
    suite,
    files: allFiles.filter((file) => suiteIncludes(suite, file) && selector(suite.name, file)),
  }));
  for (const filter of filters) {
    if (!candidates.some(({ files }) => files.some((file) => matches(file, filter))))
      throw noMatchProblem(filter, named ? words[0] : undefined);
  }
  const isWanted = (file: string) => filters.length === 0 || filters.some((filter) => matches(file, filter));
  const runs = candidates.map(({ suite, files }) => ({ suite, files: files.filter(isWanted) }));
  return { runs: runs.filter(({ files }) => files.length > 0), options };
}

/** Returns all test files of the checkout, as relative paths. */
export function findTestFiles(): string[] {
  const below = (folder: string): string[] =>
    readdirSync(join(projectRoot, folder), { withFileTypes: true }).flatMap((entry) => {
      const path = join(folder, entry.name);
      if (entry.isDirectory()) return entry.name === 'node_modules' ? [] : below(path);
      return /\.test\.tsx?$/.test(path) ? [path] : [];
    });
  return ['packages', 'scripts', 'test'].flatMap(below);
}

/** If an option has no `=`, the next argument is taken as its value. */
function splitArguments(args: readonly string[]): { words: string[]; options: string[] } {
  const isOption = (arg: string, index: number) =>
    arg.startsWith('-') || /^-[^=]*$/.test(args[index - 1] ?? '');
  return { words: args.filter((arg, index) => !isOption(arg, index)), options: args.filter(isOption) };
}

function namedSelector(name: string): Selector | undefined {
  const tier = Object.entries(tiers).find(([tierName]) => tierName === name);
  if (tier) return tier[1];
  const area = Object.hasOwn(areas, name) ? areas[name] : undefined;
  if (!area && !suites.some((suite) => suite.name === name)) return undefined;
  return (suite, file) =>
    suite === name || (area !== undefined && isInPaths(file, area) && isFirstSuiteOf(suite, file));
}

const isInPaths = (file: string, paths: readonly string[]): boolean =>
  paths.some((path) => (path.endsWith('/') ? file.startsWith(path) : file === path));

const suiteIncludes = (suite: Suite, file: string): boolean =>
  isInPaths(file, suite.include) && !file.startsWith(labGuestFolder);

const isFirstSuiteOf: Selector = (name, file) =>
  suites.find((suite) => suiteIncludes(suite, file))?.name === name;

const matches = (file: string, filter: string): boolean =>
  file.includes(
    isAbsolute(filter) && filter.startsWith(projectRoot) ? relative(projectRoot, filter) : normalize(filter),
  );

function noMatchProblem(filter: string, scope: string | undefined): Problem {
  return new Problem(
    [
      `no test file${scope ? ` of '${scope}'` : ''} matches '${filter}'. Give a part of a path, or one of these names first:`,
      `  tiers:  ${Object.keys(tiers).join(' ')}`,
      `  areas:  ${Object.keys(areas).join(' ')}`,
      `  suites: ${suites.map((suite) => suite.name).join(' ')}`,
    ].join('\n'),
  );
}
