/**
 * Benchmarks the commands that list guests, from start to exit. The baseline is a one-line Node.js script that sends
 * the same request and prints the response.
 */
import { join } from 'node:path';
import { run } from '@ryokan/server/host/process/exec.ts';
import { projectRoot } from '../test/support/node/node.ts';
import { asRatio, type BenchContext, type Measured, pairwise, spread } from './lib/figure.ts';
import { firstVmid, nodeWithGuests } from './lib/guests.ts';

const guests = 100;
const rounds = 40;
const maxRatio = 1.25;
const script =
  'http.get({ path: process.argv[2], createConnection: () => net.connect(process.argv[1]) }, (r) => r.pipe(process.stdout))';

export async function commands({ note }: BenchContext): Promise<Measured[]> {
  const node = await nodeWithGuests(guests);
  try {
    const socket = join(node.dataDir, 'run/daemon.sock');
    const compare = async (command: string, path: string): Promise<Measured> => {
      note(`${command} list`);
      const [ours, raw]: [number[], number[]] = [[], []];
      for (let round = 0; round < rounds; round++) {
        ours.push(await durationMs(join(projectRoot, 'bin', command), ['list', '--data', node.dataDir]));
        raw.push(await durationMs(process.execPath, ['-e', script, socket, `/api2/json${path}`]));
      }
      const ratio = pairwise(ours, raw, (a, b) => a / b);
      return {
        name: `${command} list, ${guests} guests / a one-line script`,
        unit: 'ms',
        ours: spread(ours),
        raw: spread(raw),
        comparison: asRatio(ratio),
        target: { text: `at most ${asRatio(maxRatio)}`, met: ratio <= maxRatio },
      };
    };
    return [
      {
        ...(await compare('qm', `${node.path}/qemu`)),
        row: { id: 'list', size: `${guests} guests`, baseline: 'a one-line Node.js script' },
      },
      await compare('ryokan', '/cluster/resources?type=vm'),
    ];
  } finally {
    await node.stop();
  }
}

async function durationMs(program: string, args: string[]): Promise<number> {
  const startedAt = performance.now();
  const { stdout } = await run(program, args);
  if (!stdout.includes(`-${firstVmid + guests - 1}`))
    throw new Error(`${program} did not list the last guest: ${stdout}`);
  return performance.now() - startedAt;
}
