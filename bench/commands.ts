/** Benchmarks CLI commands from start to exit. The baseline is starting Node.js with an empty script. */
import { join } from 'node:path';
import { run } from '@ryokan/server/host/process/exec.ts';
import { projectRoot } from '../test/support/node/node.ts';
import { asDifference, type BenchContext, type Measured, pairwise, spread } from './lib/figure.ts';
import { firstVmid, nodeWithGuests } from './lib/guests.ts';

const guests = 100;
const rounds = 25;
const maxOverheadMs = 60;
/** Shows how much of the overhead any HTTP client in Node.js has. */
const bareRequest = `const [, socket, path] = process.argv;
  http.get({ path, createConnection: () => net.connect(socket) }, (response) => response.pipe(process.stdout))`;

export async function commands({ note }: BenchContext): Promise<Measured[]> {
  const node = await nodeWithGuests(guests);
  try {
    const figures: Measured[] = [];
    for (const args of [['list'], ['status', String(firstVmid)]]) {
      note(`qm ${args[0]}`);
      const [ours, raw, bare]: [number[], number[], number[]] = [[], [], []];
      const path = `/api2/json${node.path}/qemu${args[1] ? `/${args[1]}/status/current` : ''}`;
      const bareArgs = ['-e', bareRequest, join(node.dataDir, 'run/daemon.sock'), path];
      for (let round = 0; round < rounds; round++) {
        ours.push(
          await durationMs(join(projectRoot, 'bin/qm'), [...args, '--data', node.dataDir], 'stopped'),
        );
        raw.push(await durationMs(process.execPath, ['-e', '0']));
        bare.push(await durationMs(process.execPath, bareArgs, 'stopped'));
      }
      const overheadMs = pairwise(ours, raw, (a, b) => a - b);
      figures.push(
        {
          name: `qm ${args[0]}, ${guests} guests / node -e 0`,
          row:
            args[0] === 'list'
              ? { id: 'list', size: `${guests} guests`, baseline: '`node -e 0`' }
              : undefined,
          unit: 'ms',
          ours: spread(ours),
          raw: spread(raw),
          comparison: asDifference(overheadMs, 'ms'),
          target: { text: `at most ${maxOverheadMs} ms on top`, met: overheadMs <= maxOverheadMs },
        },
        {
          name: '  a one-line script that prints the same response',
          unit: 'ms',
          ours: spread(bare),
          comparison: asDifference(
            pairwise(bare, raw, (a, b) => a - b),
            'ms',
          ),
        },
      );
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
