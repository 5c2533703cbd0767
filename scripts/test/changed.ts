/** Asks git what has changed, and finds the tests of the changed areas. */
import { note, Problem } from '@ryokan/admin/terminal.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { projectRoot } from '../checkout.ts';
import { isSource, isTestFile } from './source-tree.ts';
import { areas, foundationPaths, isInPaths } from './suites.ts';

const recentSeconds = 86_400;
const namesOnly = ['-z', '--name-only', '--no-renames'];

/** Returns git's output, split at null bytes. */
export async function git(...args: string[]): Promise<string[]> {
  // The checkout usually belongs to the user who called sudo.
  const trust = ['-c', `safe.directory=${projectRoot.replace(/\/$/, '')}`];
  const options = { cwd: projectRoot, okCodes: [0, 128, 129] };
  const { code, stdout, stderr } = await run('git', [...trust, ...args], options);
  if (code !== 0)
    throw new Problem(`git cannot list the changes (${stderr.split('\n')[0]}); name a commit with --since`);
  return stdout.split('\0').filter(Boolean);
}

/** Returns one line of `git status` for each changed or untracked file. */
export const uncommittedChanges = (): Promise<string[]> =>
  git('--no-optional-locks', 'status', '--porcelain', '--no-renames', '-z');

/** Returns the files that changed since the history left `commit`, including uncommitted ones. */
export async function changedSince(commit: string): Promise<string[]> {
  return [
    ...(await git('diff', ...namesOnly, '--merge-base', '--end-of-options', commit, '--')),
    ...(await git('ls-files', '-z', '--others', '--exclude-standard')),
  ];
}

/** Returns the files that changed in the day before the last commit. */
export async function recentlyChanged(): Promise<string[]> {
  try {
    const start = Number((await git('log', '-1', '--format=%ct'))[0]) - recentSeconds;
    return await git('log', `--since=@${start}`, '--no-merges', '--format=', ...namesOnly);
  } catch {
    note('git cannot list the recent commits, so every area counts as changed');
    return [...foundationPaths];
  }
}

/** Returns the journeys and other test files that have changed, followed by the other files of the changed areas. */
export function affectedFiles(files: readonly string[], changed: readonly string[]): string[] {
  const sources = changed.filter((file) => isSource(file) && !isTestFile(file));
  const areasOf = (file: string) => Object.values(areas).filter((paths) => isInPaths(file, paths));
  const affectsAll = sources.some((file) => isInPaths(file, foundationPaths) || areasOf(file).length === 0);
  const paths = [...new Set(sources.flatMap(areasOf))].flat();
  const isChanged = (file: string) => changed.includes(file);
  const isJourney = (file: string) => Number(file.startsWith('test/journeys/'));
  return [
    ...files.filter(isChanged).sort((a, b) => isJourney(b) - isJourney(a)),
    ...files.filter((file) => !isChanged(file) && (affectsAll || isInPaths(file, paths))),
  ];
}
