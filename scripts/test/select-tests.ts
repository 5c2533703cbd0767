/** Resolves the names and paths given to `./ryokan test` to jobs. */
import { isAbsolute, normalize, relative } from 'node:path';
import { Problem } from '@ryokan/admin/terminal.ts';
import { projectRoot } from '../checkout.ts';
import { affectedFiles, changedSince, recentlyChanged } from './changed.ts';
import { hasPrerequisites, type Job, jobOf, longJobsOf } from './jobs.ts';
import { dueLabs } from './labs.ts';
import { isTestFile, sourceFiles } from './source-tree.ts';
import { areas, isInPaths, longForms, suiteOf, suites } from './suites.ts';
import { isQuick, quickFiles, safetyFiles, tierOf } from './tiers.ts';

export const tierNames = ['quick', 'ci', 'gate', 'labs', 'exploration'];

/** A single one of these files would take much of the time that CI has left after its fixed files. */
const tooSlowForCi = ['test/cluster/'];

export const allTestFiles = (): string[] => sourceFiles().filter((file) => isTestFile(file) && suiteOf(file));

/**
 * The first word can be a tier, an area, a suite or `changed`. The other words are path fragments, and each must
 * match a file. If a word matches nothing, throws a `Problem` that lists the valid names.
 */
export async function selectJobs(words: readonly string[], since?: string): Promise<Job[]> {
  const [name = 'quick', ...rest] = words;
  const isName = [
    ...tierNames,
    'changed',
    ...Object.keys(areas),
    ...suites.map((suite) => suite.name),
  ].includes(name);
  const filters = isName ? rest : words;
  const isWanted = (file: string) => filters.length === 0 || filters.some((filter) => matches(file, filter));
  const jobs = await jobsNamed(isName ? name : undefined, allTestFiles().filter(isWanted), since);
  const unmatched = filters.find((filter) => !jobs.some(({ file }) => matches(file, filter)));
  if (unmatched !== undefined) throw noMatchProblem(unmatched, isName ? name : undefined);
  return jobs;
}

async function jobsNamed(name: string | undefined, files: string[], since?: string): Promise<Job[]> {
  const short = (selected: readonly string[]) => selected.map((file) => jobOf(file));
  const inTier = (tier: string) => files.filter((file) => tierOf(file) === tier);
  const inSuite = (suite: string) => files.filter((file) => suiteOf(file)?.name === suite);
  switch (name) {
    case undefined:
      return short(files);
    case 'quick':
      return short(files.filter(isQuick));
    case 'gate':
      return inTier('gate').map((file) => jobOf(file, true));
    case 'labs':
      return short(await dueLabs(inTier('labs')));
    case 'exploration':
      return files
        .filter((file) => file in longForms || tierOf(file) === 'exploration')
        .flatMap((file) => longJobsOf(file));
    case 'changed':
      return short([
        ...inSuite('unit'),
        ...affectedFiles(inSuite('integration'), await changedSince(since ?? 'main')),
      ]);
    case 'ci': {
      const fixed = files.filter((file) => quickFiles.includes(file) || safetyFiles.includes(file));
      const others = inSuite('integration').filter(
        (file) => tierOf(file) === 'gate' && !fixed.includes(file),
      );
      const affected = affectedFiles(others, await (since ? changedSince(since) : recentlyChanged()));
      const optional = short(
        affected.filter((file) => !isInPaths(file, tooSlowForCi) && !hasPrerequisites(file)),
      );
      return [
        ...short([...inSuite('unit'), ...fixed]),
        ...optional.map((job) => ({ ...job, isOptional: true })),
      ];
    }
    default:
      return short(
        files.filter((file) => suiteOf(file)?.name === name || isInPaths(file, areas[name] ?? [])),
      );
  }
}

const matches = (file: string, filter: string): boolean =>
  file.includes(
    isAbsolute(filter) && filter.startsWith(projectRoot) ? relative(projectRoot, filter) : normalize(filter),
  );

function noMatchProblem(filter: string, scope: string | undefined): Problem {
  return new Problem(
    [
      `no test file${scope ? ` of '${scope}'` : ''} matches '${filter}'. Give a part of a path, or one of these names first:`,
      `  tiers:  ${tierNames.join(' ')}`,
      `  areas:  ${Object.keys(areas).join(' ')}`,
      `  suites: ${suites.map((suite) => suite.name).join(' ')}`,
    ].join('\n'),
  );
}
