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
import type { Run } from './run.ts';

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

/** Returns the published run without the benchmarks that left a gap on the page. `current` is about to start. */
export function resumed(published: Run | undefined, current: Run): Run {
  if (!published) throw new Problem('no run has been published; omit --resume');
  if (published.productTree !== current.productTree || !isDeepStrictEqual(published.machine, current.machine))
    throw new Problem('the product or the machine has changed since the published run; omit --resume');
  const incomplete = gapsOf(published).map(({ bench }) => bench);
  return { ...published, results: published.results.filter(({ bench }) => !incomplete.includes(bench)) };
}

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
