/** Benchmarks the upload of an ISO image over HTTPS, with curl as the client, against a `cp` with a sync. */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '@ryokan/server/host/process/exec.ts';
import { startNode } from '../../test/support/node/node.ts';
import { asRatio, type BenchContext, type Measured, pairwise, spread } from '../lib/figure.ts';
import { cpuSeconds, nodeProcesses } from '../lib/processes.ts';
import { TaskEnds } from '../lib/task-ends.ts';

const rounds = 3;
const maxRatio = 2;

export async function upload({ note }: BenchContext): Promise<Measured[]> {
  const node = await startNode({ name: 'bench' });
  let ends: TaskEnds | undefined;
  try {
    const source = join(node.dataDir, 'image.iso');
    await run('dd', ['if=/dev/urandom', `of=${source}`, 'bs=1M', 'count=1024', 'conv=fsync']);
    const admin = await node.admin();
    ends = await TaskEnds.open(admin, node.url);
    const curl = [
      ...['--silent', '--show-error', '--fail', '--insecure', '--noproxy', '*'],
      ...Object.entries(admin.headers).flatMap(([name, value]) => ['--header', `${name}: ${value}`]),
      ...['--form', 'content=iso', '--form', `filename=@${source}`],
      `${node.url}/api2/json${node.path}/storage/local/upload`,
    ];
    const pids = nodeProcesses(await node.daemonPid());
    const [uploads, cpu, copies]: [number[], number[], number[]] = [[], [], []];
    for (let round = 1; round <= rounds; round++) {
      note(`round ${round} of ${rounds}`);
      const [startedAt, cpuBefore] = [performance.now(), cpuSeconds(pids)];
      const { data: upid } = JSON.parse((await run('curl', curl)).stdout) as { data: string };
      uploads.push((await ends.waitFor(upid)) - startedAt);
      cpu.push(cpuSeconds(pids) - cpuBefore);
      await rm(join(node.dataDir, 'storage/template/iso/image.iso'));
      copies.push(await timeCopy(source));
    }
    const ratio = pairwise(uploads, copies, (a, b) => a / b);
    return [
      {
        name: 'upload of 1 GiB / cp and sync',
        unit: 'ms',
        ours: spread(uploads),
        raw: spread(copies),
        comparison: asRatio(ratio),
        target: { text: `at most ×${maxRatio}`, met: ratio <= maxRatio },
      },
      { name: '  CPU time of the node', unit: 's', ours: spread(cpu) },
    ];
  } finally {
    ends?.close();
    await node.stop();
  }
}

async function timeCopy(source: string): Promise<number> {
  const copy = `${source}.copy`;
  const startedAt = performance.now();
  await run('cp', ['--reflink=never', source, copy]);
  await run('sync', [copy]);
  const took = performance.now() - startedAt;
  await rm(copy);
  return took;
}
