/** Finds the tests that a change can affect. */
import { note, Problem } from '@ryokan/admin/terminal.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { isTestCode } from '../check/imports.ts';
import { projectRoot } from '../checkout.ts';
import type { Job } from './jobs.ts';
import { durationsFile, isSource, isTestFile, reachable, sourceRoots } from './source-tree.ts';
import { areas, foundationPaths, isInPaths, scannerPaths } from './suites.ts';

const recentCommitCount = 20;
const namesOnly = ['-z', '--name-only', '--no-renames'];

async function gitPaths(...args: string[]): Promise<string[]> {
  // The checkout usually belongs to the user who called sudo.
  const trust = ['-c', `safe.directory=${projectRoot.replace(/\/$/, '')}`];
  const { code, stdout, stderr } = await run('git', [...trust, ...args], {
    cwd: projectRoot,
    okCodes: [0, 128, 129],
  });
  if (code !== 0)
    throw new Problem(`git cannot list the changes (${stderr.split('\n')[0]}); name a commit with --since`);
  return stdout.split('\0').filter(Boolean);
}

/** Returns one line of `git status` for each changed or untracked file. */
export const uncommittedChanges = (): Promise<string[]> =>
  gitPaths('--no-optional-locks', 'status', '--porcelain', '--no-renames', '-z');

/** Returns the files that changed since the history left `commit`, including uncommitted ones. */
export async function changedSince(commit: string): Promise<string[]> {
  return [
    ...(await gitPaths('diff', ...namesOnly, '--merge-base', '--end-of-options', commit, '--')),
    ...(await gitPaths('ls-files', '-z', '--others', '--exclude-standard')),
  ];
}

/** Commits that change only documentation do not count, so they do not change what CI selects. */
export function recentlyChanged(): Promise<string[]> {
  const paths = [...sourceRoots, ':!*.md', `:!${durationsFile}`];
  return gitPaths(
    'log',
    `-${recentCommitCount}`,
    '--no-merges',
    '--format=',
    ...namesOnly,
    '--',
    ...paths,
  ).catch(() => {
    note('git cannot list the recent commits, so every area counts as changed');
    return sourceRoots;
  });
}

/** Unit tests are selected by their imports. The other tests run the built programs, so they are selected by area. */
export function isAffectedBy(
  changed: readonly string[],
  importers: ReadonlyMap<string, readonly string[]>,
): (job: Job) => boolean {
  const sources = changed.filter(isSource);
  const dependents = (files: readonly string[]) =>
    new Set(reachable(files, (file) => importers.get(file) ?? []));
  // Fixtures and helper programs are opened by their path, so no import shows which tests use them.
  const isTraceable = (file: string) => isTestFile(file) || (isTestCode(file) && importers.has(file));
  const importingAny = dependents(sources);
  const importingTestCode = dependents(sources.filter(isTraceable));
  const others = sources.filter((file) => !isTraceable(file));
  const areasOf = (file: string) => Object.values(areas).filter((paths) => isInPaths(file, paths));
  const affectsAllAreas = others.some(
    (file) => isInPaths(file, foundationPaths) || areasOf(file).length === 0,
  );
  const affectsAllUnits = others.some((file) => !/\.(tsx?|css)$/.test(file) || file === 'vitest.config.ts');
  const areaPaths = [...new Set(others.flatMap(areasOf))].flat();
  const scanners = changed.length > 0 ? scannerPaths : [];
  return ({ suite, file }) =>
    suite.needsRoot
      ? affectsAllAreas || importingTestCode.has(file) || isInPaths(file, areaPaths)
      : affectsAllUnits || importingAny.has(file) || isInPaths(file, scanners);
}
