/** Benchmarks CLI commands from start to exit. The baseline is starting Node.js with an empty script. */
import { join } from 'node:path';
import { run } from '@ryokan/server/host/process/exec.ts';
import { projectRoot } from '../test/support/node/node.ts';
import { asDifference, type BenchContext, type Measured, pairwise, spread } from './lib/figure.ts';
import { firstVmid, nodeWithGuests } from './lib/guests.ts';

const guests = 100;
const rounds = 25;
const maxOverheadMs = 60;

export async function commands({ note }: BenchContext): Promise<Measured[]> {
  const node = await nodeWithGuests(guests);
  try {
    const figures: Measured[] = [];
    for (const args of [['list'], ['status', String(firstVmid)]]) {
      note(`qm ${args[0]}`);
      const [ours, raw]: [number[], number[]] = [[], []];
      for (let round = 0; round < rounds; round++) {
        ours.push(
          await durationMs(join(projectRoot, 'bin/qm'), [...args, '--data', node.dataDir], 'stopped'),
        );
        raw.push(await durationMs(process.execPath, ['-e', '0']));
      }
      const overheadMs = pairwise(ours, raw, (a, b) => a - b);
      figures.push({
        name: `qm ${args[0]}, ${guests} guests / node -e 0`,
        unit: 'ms',
        ours: spread(ours),
        raw: spread(raw),
        comparison: asDifference(overheadMs, 'ms'),
        target: { text: `at most ${maxOverheadMs} ms on top`, met: overheadMs <= maxOverheadMs },
      });
    }
    return figures;
  } finally {
    await node.stop();
  }
}

async function durationMs(program: string, args: string[], expectedOutput = ''): Promise<number> {
  const startedAt = performance.now();
  const { stdout } = await run(program, args);
  if (!stdout.includes(expectedOutput)) throw new Error(`unexpected output of ${program}: ${stdout}`);
  return performance.now() - startedAt;
}
