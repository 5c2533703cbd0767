/** Implements `./ryokan bench --publish`: its conditions, the resumption of a run, and the files that it writes. */
import { writeFileSync } from 'node:fs';
import { cpus } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { Problem, printLine } from '@ryokan/admin/terminal.ts';
import { inProject } from '../../scripts/checkout.ts';
import { git, uncommittedChanges } from '../../scripts/test/changed.ts';
import { isSource } from '../../scripts/test/source-tree.ts';
import { dataPath, performancePages } from '../page/files.ts';
import { gapsOf } from '../page/render.ts';
import type { Result, Run } from './run.ts';

const maxBusyShare = 0.25;

/** Returns the `productTree` of the run. Throws if its figures would describe no commit, or the machine's other work. */
export async function requirePublishable(): Promise<string> {
  // A line of `git status` has two letters and a space before the path.
  const changes = (await uncommittedChanges()).filter((line) => isSource(line.slice(3)));
  if (changes.length > 0)
    throw new Problem(`published figures must belong to a commit; commit or remove:\n${changes.join('\n')}`);
  const share = await busyShare();
  if (share > maxBusyShare)
    throw new Problem(
      `other programs use ${(share * 100).toFixed(0)} % of the CPUs, which would distort the figures; stop them`,
    );
  return (await git('rev-parse', 'HEAD:packages')).join('').trim();
}

/** The load average would still include the build. */
async function busyShare(): Promise<number> {
  const sampleMs = 3000;
  const busyMs = () => cpus().reduce((sum, { times }) => sum + times.user + times.nice + times.sys, 0);
  const before = busyMs();
  await sleep(sampleMs);
  return (busyMs() - before) / sampleMs / cpus().length;
}

/** After `requirePublishable`, only documents can be uncommitted, such as those that an earlier run has written. */
export const committedVersion = (version: string): string => version.replace(/\.dirty\d+$/, '');

/**
 * Returns the run that `current` continues. That is the `saved` one if it was started with --publish and is not older
 * than the published one, because it may have been interrupted.
 */
export function resumed(published: Run | undefined, current: Run, saved?: Run): Run {
  const earlier = saved?.productTree && saved.time >= (published?.time ?? '') ? saved : published;
  if (!earlier) throw new Problem('there is no run to resume; omit --resume');
  if (earlier.productTree !== current.productTree || !isDeepStrictEqual(earlier.machine, current.machine))
    throw new Problem('the product or the machine has changed since the last run; omit --resume');
  return earlier;
}

/** Returns the benchmarks among `names` that have not run, or have left a gap on the page. */
export const pendingBenches = (run: Run, names: readonly string[]): string[] =>
  names.filter(
    (name) =>
      !run.results.some(({ bench }) => bench === name) || gapsOf(run).some(({ bench }) => bench === name),
  );

/** Adds a result. It replaces an earlier one of its benchmark, unless the page would then show fewer figures. */
export function withResult(run: Run, result: Result): Run {
  const earlier = run.results.find(({ bench }) => bench === result.bench);
  if (earlier && shownCount(earlier) > shownCount(result)) return run;
  return { ...run, results: [...run.results.filter((other) => other !== earlier), result] };
}

const shownCount = ({ figures }: Result): number =>
  figures.reduce((sum, { row, raw }) => sum + (row ? 1 : 0) + (row?.baseline && raw ? 1 : 0), 0);

export function publish(run: Run): void {
  const write = (path: string, text: string) => {
    writeFileSync(inProject(path), text);
    printLine(`wrote ${path}`);
  };
  const results = run.results.map((result) => ({
    ...result,
    figures: result.figures.filter(({ row }) => row),
  }));
  write(dataPath, `${JSON.stringify({ ...run, results }, null, 1)}\n`);
  for (const [path, text] of performancePages(run)) write(path, text);
}
