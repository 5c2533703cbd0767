/**
 * Benchmarks the launch of a further application from a large image that the node has unpacked before: on btrfs, which
 * can clone, and on `local`, against a sparse `cp` of the root volume with a sync. A launch ends when the program
 * listens on a port. It watches any other program for 2 s, to report an early exit, so both kinds are measured.
 */
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '@ryokan/server/host/process/exec.ts';
import { writePaddedImage } from '../../test/support/images/padded-image.ts';
import { startNode, type TestNode } from '../../test/support/node/node.ts';
import { sleep } from '../../test/support/node/wait.ts';
import { mountSparseFileSystem } from '../../test/support/storage/sparse-file-system.ts';
import { asRatio, type BenchContext, type Measured, pairwise, single, spread } from '../lib/figure.ts';
import { TaskEnds } from '../lib/task-ends.ts';

/** 357 MiB, with as many files as the image of a database server. */
const padding = { files: 10_000, fileBytes: 36_352 };
const rounds = 3;
const maxCloneMs = 1000;
const maxRatio = 1.3;
/** Lets the spare worker become ready again, as it would be in real use. */
const settleMs = 700;
const server = '/bin/busybox httpd -f -p 8080';

export async function anotherApplication({ note }: BenchContext): Promise<Measured[]> {
  const pool = await mountSparseFileSystem('btrfs', '20G');
  let node: TestNode | undefined;
  let ends: TaskEnds | undefined;
  try {
    node = await startNode({ name: 'bench', natBridge: true, controlGroups: true, withoutTrash: true });
    await node.addStorage({ storage: 'pool', type: 'btrfs', path: pool.path, content: 'rootdir' });
    const templates = join(node.dataDir, 'storage/template/cache');
    await mkdir(templates, { recursive: true });
    await writePaddedImage(join(templates, 'app.tar'), padding);
    ends = await TaskEnds.open(await node.admin(), node.url);
    const cloned = await measure(node, ends, 'pool', note);
    const copied = await measure(node, ends, 'local', note);
    const ratio = pairwise(copied.further, copied.cp, (a, b) => a / b);
    return [
      { name: 'first launch on btrfs', unit: 'ms', ours: single(cloned.first) },
      {
        name: 'further launch on btrfs',
        unit: 'ms',
        ours: spread(cloned.further),
        target: { text: `at most ${maxCloneMs} ms`, met: spread(cloned.further).median <= maxCloneMs },
      },
      { name: '  of a program that listens on no port', unit: 'ms', ours: single(cloned.withoutPort) },
      { name: 'first launch on local', unit: 'ms', ours: single(copied.first) },
      {
        name: 'further launch on local / sparse cp and sync',
        unit: 'ms',
        ours: spread(copied.further),
        raw: spread(copied.cp),
        comparison: asRatio(ratio),
        target: { text: `at most ×${maxRatio}`, met: ratio <= maxRatio },
      },
      { name: '  of a program that listens on no port', unit: 'ms', ours: single(copied.withoutPort) },
    ];
  } finally {
    ends?.close();
    await node?.stop();
    await pool.remove();
  }
}

async function measure(node: TestNode, ends: TaskEnds, storage: string, note: BenchContext['note']) {
  const request = { image: 'local:vztmpl/app.tar', name: 'app', storage, disk: 2 };
  const cp: number[] = [];
  const launch = async (what: string, params: { cmd?: string }, { isCompared = false } = {}) => {
    note(`${storage}: ${what}`);
    await sleep(settleMs);
    const startedAt = performance.now();
    const took = (await ends.run('POST', `${node.path}/launch`, { ...request, ...params })) - startedAt;
    await ends.run('POST', `${node.path}/lxc/100/status/stop`);
    if (isCompared) cp.push(await copyRoot(node));
    await ends.run('DELETE', `${node.path}/lxc/100`);
    return took;
  };
  const first = await launch('first launch', { cmd: server });
  const further: number[] = [];
  for (let round = 1; round <= rounds; round++)
    further.push(
      await launch(`launch ${round} of ${rounds}`, { cmd: server }, { isCompared: storage === 'local' }),
    );
  return { first, further, cp, withoutPort: await launch('a program without a port', {}) };
}

async function copyRoot({ dataDir }: TestNode): Promise<number> {
  const [source, copy] = [
    join(dataDir, 'storage/images/100/vm-100-disk-0.raw'),
    join(dataDir, 'by-hand.raw'),
  ];
  const startedAt = performance.now();
  await run('cp', ['--reflink=auto', '--sparse=always', source, copy]);
  await run('sync', [copy]);
  const took = performance.now() - startedAt;
  await rm(copy);
  return took;
}
