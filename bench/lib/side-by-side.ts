/** Compares this checkout with an earlier commit, for `./ryokan bench --against COMMIT`. */
import { run } from '@ryokan/server/host/process/exec.ts';
import { testCacheDir } from '../../test/support/images/asset-cache.ts';
import { projectRoot, type TestNode } from '../../test/support/node/node.ts';
import { oldRelease } from '../../test/support/node/old-release.ts';
import { asRatio, type BenchContext, type Measured, pairwise, spread } from './figure.ts';

export const sides = ['present', 'earlier'] as const;
export type Side = (typeof sides)[number];
export type Pair<T> = Readonly<Record<Side, T>>;

/** Like `Bench`, for two built checkouts. The baseline of each figure is the earlier one. */
export type SideBySide = (context: BenchContext, checkouts: Pair<string>) => Promise<Measured[]>;

/** The present build may be this much slower or larger than the earlier one. */
const maxRegression = 1.1;

/** Builds `revision` with the npm packages of this checkout, unless the test cache has it. */
export async function buildCheckouts(revision: string): Promise<Pair<string>> {
  const args = ['-C', projectRoot, 'rev-parse', '--verify', '--quiet', '--end-of-options'];
  const { code, stdout } = await run('git', [...args, `${revision}^{commit}`], { okCodes: [0, 1] });
  if (code !== 0)
    throw new Error(`this clone has no commit '${revision}'; if it is shallow, run 'git fetch --unshallow'`);
  return { present: projectRoot, earlier: await oldRelease(testCacheDir(), stdout.trim()) };
}

/** Calls `work` for one side after the other. */
export async function forBoth<T>(work: (side: Side) => Promise<T>): Promise<Pair<T>> {
  return { present: await work('present'), earlier: await work('earlier') };
}

/** Runs `work` with a node of each checkout, and stops both. */
export async function withNodes<T>(
  checkouts: Pair<string>,
  start: (checkout: string) => Promise<TestNode>,
  work: (nodes: Pair<TestNode>) => Promise<T>,
): Promise<T> {
  const started: TestNode[] = [];
  try {
    const nodes = await forBoth(async (side) => {
      const node = await start(checkouts[side]);
      started.push(node);
      return node;
    });
    return await work(nodes);
  } finally {
    for (const node of started) await node.stop();
  }
}

/** Measures both sides in each round. The order alternates, so that neither always follows the other's cleanup. */
export async function takeTurns<T>(
  { note }: BenchContext,
  rounds: number,
  measure: (side: Side) => Promise<T>,
): Promise<Pair<T[]>> {
  const samples: Pair<T[]> = { present: [], earlier: [] };
  for (let round = 1; round <= rounds; round++) {
    note(`round ${round} of ${rounds}`);
    for (const side of round % 2 === 1 ? sides : [...sides].reverse())
      samples[side].push(await measure(side));
  }
  return samples;
}

/** Compares a value for which less is better. The ratio is the median of the rounds' ratios. */
export function compared<T>(
  { name, unit, maxRatio = maxRegression }: Pick<Measured, 'name' | 'unit'> & { readonly maxRatio?: number },
  samples: Pair<readonly T[]>,
  select: (sample: T) => number,
): Measured {
  const [present, earlier] = [samples.present.map(select), samples.earlier.map(select)];
  const ratio = pairwise(present, earlier, (a, b) => a / b);
  const target = { text: `at most ${asRatio(maxRatio)}`, met: ratio <= maxRatio };
  return { name, unit, ours: spread(present), raw: spread(earlier), comparison: asRatio(ratio), target };
}
