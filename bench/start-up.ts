/**
 * Benchmarks the time from `./ryokan up --detach` until the node serves requests. The baseline is starting
 * Node.js with an empty script.
 */
import { run } from '@ryokan/server/host/process/exec.ts';
import { startNode } from '../test/support/node/node.ts';
import { asRatio, type BenchContext, type Measured, spread } from './lib/figure.ts';

const warmRounds = 5;
const firstRounds = 3;

export async function startUp({ note }: BenchContext): Promise<Measured[]> {
  const first: number[] = [];
  const again: number[] = [];
  const bare: number[] = [];
  for (let round = 1; round <= firstRounds; round++) {
    note(`first start ${round} of ${firstRounds}`);
    let node: Awaited<ReturnType<typeof startNode>> | undefined;
    first.push(
      await timed(async () => {
        node = await startNode({ name: 'bench' });
      }),
    );
    try {
      for (let restart = 0; restart < partSize(warmRounds, firstRounds, round); restart++) {
        await node?.down();
        again.push(await timed(() => node?.up()));
        bare.push(await timed(() => run(process.execPath, ['-e', '0'])));
      }
    } finally {
      await node?.stop();
    }
  }
  const [ours, raw] = [spread(again), spread(bare)];
  return [
    {
      name: 'up --detach to ready / node -e 0',
      row: { id: 'start-up' },
      unit: 'ms',
      ours,
      raw,
      comparison: asRatio(ours.median / raw.median),
    },
    { name: 'up --detach with a new data folder', unit: 'ms', ours: spread(first) },
  ];
}

/** Splits `total` evenly into `parts` and returns the size of the given part (1-based). */
const partSize = (total: number, parts: number, part: number): number =>
  Math.floor((total * part) / parts) - Math.floor((total * (part - 1)) / parts);

async function timed(work: () => unknown): Promise<number> {
  const startedAt = performance.now();
  await work();
  return performance.now() - startedAt;
}
