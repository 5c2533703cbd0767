/** Resolves the names and paths given to `./ryokan test` to jobs. */
import { isAbsolute, normalize, relative } from 'node:path';
import { Problem } from '@ryokan/admin/terminal.ts';
import { projectRoot } from '../checkout.ts';
import type { Job } from './jobs.ts';
import { areas, isInPaths, suites } from './suites.ts';
import { quickFiles, slowUnitSeconds } from './tiers.ts';

type Selector = (job: Job) => boolean;

const isQuick: Selector = ({ suite, file, seconds }) =>
  suite.name === 'unit' ? seconds < slowUnitSeconds : quickFiles.includes(file);

const tiers: Readonly<Record<string, Selector>> = {
  quick: isQuick,
  remaining: (job) => ['unit', 'integration'].includes(job.suite.name) && !isQuick(job),
  release: () => true,
};

/**
 * The first word can be a tier, an area or a suite. The other words are path fragments, and each must match a
 * file. If a word matches nothing, throws a `Problem` that lists the valid names.
 */
export function selectJobs(words: readonly string[], jobs: readonly Job[], defaultTier = 'quick'): Job[] {
  const named = namedSelector(words[0] ?? defaultTier);
  const filters = named ? words.slice(1) : words;
  const candidates = jobs.filter(named ?? (({ form }) => form !== 'long'));
  for (const filter of filters) {
    if (!candidates.some(({ file }) => matches(file, filter)))
      throw noMatchProblem(filter, named ? words[0] : undefined);
  }
  const isCovered = (job: Job) =>
    job.form === 'short' && candidates.some(({ file, form }) => file === job.file && form === 'long');
  const isWanted = ({ file }: Job) => filters.length === 0 || filters.some((filter) => matches(file, filter));
  return candidates.filter((job) => isWanted(job) && !isCovered(job));
}

function namedSelector(name: string): Selector | undefined {
  if (Object.hasOwn(tiers, name)) return tiers[name];
  const area = Object.hasOwn(areas, name) ? areas[name] : undefined;
  if (!area && !suites.some((suite) => suite.name === name)) return undefined;
  return ({ suite, file, form }) => suite.name === name || (form !== 'long' && isInPaths(file, area ?? []));
}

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
