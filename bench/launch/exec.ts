/**
 * Benchmarks `ryokan exec` and `ryokan cp` in a container of this node, against lxc-attach and tar through it.
 * RYOKAN_BENCH_MIB sets the size of the large file.
 */
import { randomBytes } from 'node:crypto';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '@ryokan/server/host/process/exec.ts';
import { openContainerLab } from '../../test/support/containers/containers.ts';
import { projectRoot, ryokanProgram } from '../../test/support/node/node.ts';
import {
  asRatio,
  asSize,
  type BenchContext,
  type Measured,
  overhead,
  pairwise,
  spread,
} from '../lib/figure.ts';

const execRounds = 25;
const copyRounds = 5;
const maxOverheadMs = 100;
const maxRatio = 1.3;
const largeMib = Number(process.env.RYOKAN_BENCH_MIB ?? 1024);
const fileCount = 10_000;

/** Runs both shell commands in each round, after `reset`, and returns their times in ms. */
async function compare(rounds: number, ours: string, raw: string, reset?: () => Promise<unknown>) {
  const times = { ours: [] as number[], raw: [] as number[] };
  for (let round = 0; round < rounds; round++) {
    // The order alternates, so that neither side always finds the warmer cache.
    for (const side of round % 2 ? (['ours', 'raw'] as const) : (['raw', 'ours'] as const)) {
      await reset?.();
      const startedAt = performance.now();
      await run('bash', ['-o', 'pipefail', '-c', { ours, raw }[side]]);
      times[side].push(performance.now() - startedAt);
    }
  }
  return times;
}

function copyFigure(name: string, { ours, raw }: { ours: number[]; raw: number[] }): Measured {
  const ratio = pairwise(ours, raw, (a, b) => a / b);
  return {
    name: `${name} / tar through lxc-attach`,
    unit: 'ms',
    ours: spread(ours),
    raw: spread(raw),
    comparison: asRatio(ratio),
    target: { text: `at most ×${maxRatio}`, met: ratio <= maxRatio },
  };
}

async function writeSamples(folder: string): Promise<void> {
  await mkdir(join(folder, 'large'));
  await writeFile(join(folder, 'large/file'), Array<Buffer>(largeMib).fill(randomBytes(1024 ** 2)));
  for (let index = 0; index < fileCount; index++) {
    const parent = join(folder, 'many', String(index % 100));
    await mkdir(parent, { recursive: true });
    await writeFile(join(parent, String(index)), randomBytes(4096));
  }
}

export async function exec({ note }: BenchContext): Promise<Measured[]> {
  const lab = await openContainerLab('bench', {});
  try {
    await lab.create(100, { rootfs: `local:${Math.ceil(largeMib / 1024) + 2}`, memory: 4096, start: 1 });
    const ryokan = `RYOKAN_DATA=${lab.node.dataDir} ${ryokanProgram(projectRoot)}`;
    const attach = `${lab.node.prefix.join(' ')} lxc-attach -n 100 -P ${lab.node.dataDir}/run/lxc --clear-env --`;
    const { ours, raw } = await compare(
      execRounds,
      `${ryokan} exec box100 -- busybox true`,
      `${attach} busybox true`,
    );
    const figures: Measured[] = [{ name: 'exec / lxc-attach', ...overhead(ours, raw, maxOverheadMs) }];
    await writeSamples(lab.folder);
    const back = join(lab.folder, 'back');
    const emptyGuest = () => lab.inside(100, 'rm -rf /in; mkdir /in; sync');
    const emptyNode = async () => {
      await rm(back, { recursive: true, force: true });
      await mkdir(back);
      await run('sync', ['--file-system', back]);
    };
    const samples = { large: asSize(largeMib), many: `${fileCount.toLocaleString('en')} files` };
    for (const [name, size] of Object.entries(samples)) {
      note(`copying ${size}`);
      const path = name === 'large' ? 'large/file' : name;
      const into = await compare(
        copyRounds,
        `${ryokan} cp -r ${lab.folder}/${path} box100:/in`,
        `tar -cf - -C ${lab.folder}/${name} . | ${attach} busybox tar -xof - -C /in`,
        emptyGuest,
      );
      const outOf = await compare(
        copyRounds,
        `${ryokan} cp -r box100:/in${name === 'large' ? '/file' : ''} ${back}`,
        `${attach} busybox tar -cf - -C /in . | tar -xof - -C ${back}`,
        emptyNode,
      );
      figures.push(
        copyFigure(`cp of ${size} into a container`, into),
        copyFigure(`cp of ${size} out of it`, outOf),
      );
    }
    return figures;
  } finally {
    await lab.close();
  }
}
