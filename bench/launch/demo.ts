/** Benchmarks the first run: what `up --demo` adds to `up`, and how soon the image `tiny` accepts a login. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { rebuildTiny } from '../../packages/server/src/launch/builders/tiny-store.ts';
import { projectRoot, ryokanProgram, startNode } from '../../test/support/node/node.ts';
import { type BenchContext, CannotMeasure, type Measured, spread } from '../lib/figure.ts';

const rounds = 3;

async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const startedAt = performance.now();
  await work();
  return (performance.now() - startedAt) / 1000;
}

function figure(name: string, seconds: readonly number[], maxSeconds: number): Measured {
  const ours = spread(seconds);
  return {
    name,
    unit: 's',
    ours,
    target: { text: `at most ${maxSeconds} s`, met: ours.median <= maxSeconds },
  };
}

export async function demo({ note }: BenchContext): Promise<Measured[]> {
  if (process.env.RYOKAN_IN_DEBIAN13) throw new CannotMeasure('building the image needs the apt mirror');
  note('building the image tiny');
  const buildSeconds = await secondsOf(() => rebuildTiny({}));
  const node = await startNode({ name: 'bench', natBridge: true, controlGroups: true });
  const home = await mkdtemp(join(tmpdir(), 'ryokan-home-'));
  const ryokan = (line: string) => {
    const [program = '', ...args] = [...node.prefix, ryokanProgram(projectRoot), ...line.split(' ')];
    return run(program, args, {
      env: { ...process.env, HOME: home, SUDO_USER: '', RYOKAN_DATA: node.dataDir },
    });
  };
  try {
    note('launching the demo VM');
    const launchSeconds = await secondsOf(() => ryokan('up --demo'));
    const boots: number[] = [];
    for (let round = 1; round <= rounds; round++) {
      note(`boot ${round} of ${rounds}`);
      await ryokan('stop demo');
      boots.push(await secondsOf(() => ryokan('start demo').then(() => ryokan('ssh demo -- true'))));
    }
    return [
      figure(
        'time that --demo adds to the first up, with the build of tiny',
        [buildSeconds + launchSeconds],
        90,
      ),
      figure('start of tiny until a command has run over SSH', boots, 30),
    ];
  } finally {
    await node.stop();
    await rm(home, { recursive: true, force: true });
  }
}
