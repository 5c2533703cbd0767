/**
 * Benchmarks containers. Measures:
 * - start time, compared with mount and `lxc-start` using the same config
 * - creation time, compared with running mkfs, mount and tar directly
 * - creating and starting ten containers concurrently
 * - the memory overhead of a running container, excluding its own processes
 */
import { copyFile, mkdir, readFile, rm, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { MountNamespace } from '@ryokan/server/guests/lxc/volumes/mount-namespace.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { withUserNamespace } from '@ryokan/server/host/process/user-namespace.ts';
import { debianTemplate } from '../test/support/images/debian-template.ts';
import type { ApiSession } from '../test/support/node/api-session.ts';
import { startNode, type TestNode } from '../test/support/node/node.ts';
import { sleep, waitFor } from '../test/support/node/wait.ts';
import { withDataBenches } from './lib/data-path.ts';
import {
  asRatio,
  type BenchContext,
  type Measured,
  overhead,
  pairwise,
  single,
  spread,
} from './lib/figure.ts';
import { memoryOf, nodeProcesses } from './lib/processes.ts';
import { compared, forBoth, type SideBySide, takeTurns } from './lib/side-by-side.ts';
import { addBusyboxTemplate } from './lib/storages.ts';
import { TaskEnds } from './lib/task-ends.ts';

const startRounds = 15;
const createRounds = 5;
const batchSize = 10;
/**
 * Maximum overhead over the raw start, in ms. `maxRatio` is the maximum creation time relative to the manual
 * steps.
 */
const maxOverheadMs = 60;
const maxRatio = 1.15;
/** Maximum memory overhead of a running container in MB, excluding its own processes. */
const maxMemoryOverheadMb = 4;
/**
 * Pause before each measurement, in ms. It lets the spare worker become ready again, as it would be in real
 * use.
 */
const settleMs = 700;
/** Idle time before memory is measured, in seconds. */
const idleSeconds = 10;
const ids = [{ container: 0, host: 100_000, count: 65_536 }];

interface Bench {
  readonly node: TestNode;
  readonly admin: ApiSession;
  readonly ends: TaskEnds;
  readonly note: BenchContext['note'];
}

export async function lxc({ note }: BenchContext): Promise<Measured[]> {
  const node = await startNode({ name: 'bench' });
  let ends: TaskEnds | undefined;
  try {
    const admin = await node.admin();
    ends = await TaskEnds.open(admin, node.url);
    const bench = { node, admin, ends, note };
    const hasDebian = await putTemplates(bench);
    const debian = { ostemplate: 'local:vztmpl/debian.tar.zst', rootfs: 'local:1', features: 'nesting=1' };
    return [
      {
        ...(await starts(bench, 'busybox', 100, { rootfs: 'local:0.1' })),
        row: { id: 'container-start', baseline: '`mount` and `lxc-start`' },
      },
      ...(hasDebian ? [await starts(bench, 'Debian systemd', 101, debian), await creations(bench)] : []),
      ...(await measureBatch(bench)),
    ];
  } finally {
    ends?.close();
    await removeAll(node).catch((error: unknown) => note(String(error)));
    await node.stop();
  }
}

export const lxcSideBySide: SideBySide = (context, checkouts) =>
  withDataBenches(context, checkouts, async (benches) => {
    const vmid = 100;
    await forBoth(async (side) => {
      await addBusyboxTemplate(benches[side].node.dataDir);
      await create(benches[side], vmid, { rootfs: 'local:0.1' });
    });
    const samples = await takeTurns(context, 2 * startRounds, async (side) => {
      const bench = benches[side];
      const ms = await timedStart(bench, vmid);
      await bench.admin.run('POST', path(bench, vmid, '/status/stop'));
      return ms;
    });
    return [compared({ name: 'start of busybox', unit: 'ms' }, samples, (ms) => ms)];
  });

async function timedStart(bench: Bench, vmid: number): Promise<number> {
  await sleep(settleMs);
  const startedAt = performance.now();
  return (await bench.ends.run('POST', path(bench, vmid, '/status/start'))) - startedAt;
}

/** Returns false if only the BusyBox template is available. */
export async function putTemplates({ node, note }: Pick<Bench, 'node' | 'note'>): Promise<boolean> {
  const cache = await addBusyboxTemplate(node.dataDir);
  if (process.env.RYOKAN_IN_DEBIAN13 === '1') {
    note(
      'not measured: Debian containers, because the Debian 13 system has no network to build their template',
    );
    return false;
  }
  note('the Debian template: minutes, when it is not in the cache');
  await copyFile(await debianTemplate(node), join(cache, 'debian.tar.zst'));
  return true;
}

const path = ({ node }: Pick<Bench, 'node'>, vmid: number, rest = '') => `${node.path}/lxc/${vmid}${rest}`;

function create(bench: Bench, vmid: number, options: Record<string, string>): Promise<number> {
  return bench.ends.run('POST', `${bench.node.path}/lxc`, {
    vmid,
    ostemplate: 'local:vztmpl/busybox.tar.gz',
    hostname: `bench${vmid}`,
    ...options,
  });
}

async function starts(
  bench: Bench,
  name: string,
  vmid: number,
  options: Record<string, string>,
): Promise<Measured> {
  const { note, admin } = bench;
  await create(bench, vmid, options);
  const [ours, raw]: [number[], number[]] = [[], []];
  for (let round = 0; round < startRounds; round++) {
    note(`${name}: start ${round + 1} of ${startRounds}`);
    ours.push(await timedStart(bench, vmid));
    const manual = await prepareManualStart(bench, vmid);
    await admin.run('POST', path(bench, vmid, '/status/stop'));
    await sleep(settleMs);
    raw.push(await manual.start());
  }
  return {
    name: `start of ${name}: call to end of task / mount and lxc-start`,
    ...overhead(ours, raw, maxOverheadMs),
  };
}

/**
 * Copies the LXC config that Ryokan generated. The returned `start` runs mount and lxc-start directly and
 * returns the time in ms.
 */
async function prepareManualStart({ node }: Bench, vmid: number): Promise<{ start: () => Promise<number> }> {
  const folder = join(node.dataDir, 'by-hand');
  const manualDir = join(folder, String(vmid));
  await mkdir(manualDir, { recursive: true });
  const nodeRunDir = join(node.dataDir, 'run/lxc', String(vmid));
  const config = await readFile(join(nodeRunDir, 'config'), 'utf8');
  await copyFile(join(nodeRunDir, 'seccomp'), join(manualDir, 'seccomp'));
  await writeFile(join(manualDir, 'config'), config.replaceAll(nodeRunDir, manualDir));
  const name = ['--name', String(vmid), '--lxcpath', folder];
  const command = ['lxc-start', ...name, '--rcfile', join(manualDir, 'config'), '--daemon'];
  return {
    async start() {
      const namespace = await MountNamespace.open(command, folder);
      try {
        const image = join(node.dataDir, `storage/images/${vmid}/vm-${vmid}-disk-0.raw`);
        const startedAt = performance.now();
        await namespace.mount(['-o', 'loop', image, namespace.folder('root')]);
        const { code, words } = await namespace.runCommand(AbortSignal.timeout(60_000));
        const took = performance.now() - startedAt;
        if (code !== 0) throw new Error(`lxc-start by hand: ${words}`);
        return took;
      } finally {
        namespace.close();
        await run('lxc-stop', [...name, '--kill'], { okCodes: [0, 1, 2] });
        await waitFor(async () => !(await hasLoopDevice(node, vmid)), {
          timeout: 30,
          what: 'the end by hand',
        });
      }
    },
  };
}

async function hasLoopDevice(node: TestNode, vmid: number): Promise<boolean> {
  const { stdout } = await run('losetup', ['--list', '--noheadings', '--output', 'BACK-FILE']);
  return stdout.includes(join(node.dataDir, `storage/images/${vmid}/`));
}

async function creations(bench: Bench): Promise<Measured> {
  const { node, admin, note } = bench;
  const template = join(node.dataDir, 'storage/template/cache/debian.tar.zst');
  const [ours, raw]: [number[], number[]] = [[], []];
  for (let round = 0; round < createRounds; round++) {
    note(`creation ${round + 1} of ${createRounds}`);
    await sleep(settleMs);
    const startedAt = performance.now();
    const end = await create(bench, 110, { ostemplate: 'local:vztmpl/debian.tar.zst', rootfs: 'local:1' });
    ours.push(end - startedAt);
    await admin.run('DELETE', path(bench, 110));
    await sleep(settleMs);
    raw.push(await createManually(node, template));
  }
  const ratio = pairwise(ours, raw, (a, b) => a / b);
  return {
    name: 'create from a Debian template, call to end of task / mkfs, mount, tar, umount',
    unit: 'ms',
    ours: spread(ours),
    raw: spread(raw),
    comparison: asRatio(ratio),
    target: { text: `at most ×${maxRatio}`, met: ratio <= maxRatio },
  };
}

/**
 * Creates a root file system manually and returns the time in ms. Like Ryokan, it maps file owners for an
 * unprivileged container.
 */
async function createManually(node: TestNode, template: string): Promise<number> {
  const [image, root] = [join(node.dataDir, 'by-hand.raw'), join(node.dataDir, 'by-hand-root')];
  await mkdir(root, { recursive: true });
  const startedAt = performance.now();
  await writeFile(image, '');
  await truncate(image, 1024 ** 3);
  await run('mkfs.ext4', ['-q', '-F', '-E', 'root_owner=100000:100000', image]);
  await run('mount', ['-o', 'loop', image, root]);
  try {
    await withUserNamespace(ids, (namespace) => {
      const enter = ['--user=/proc/self/fd/3', '--setuid', '0', '--setgid', '0', 'tar'];
      const words = ['--zstd', '--numeric-owner', '--xattrs', '--acls', '-xpf', '-', '-C', root];
      const shell = `exec nsenter "$@" < '${template}'`;
      return run('sh', ['-c', shell, 'sh', ...enter, ...words], { files: [namespace] });
    });
  } finally {
    await run('umount', [root]);
  }
  const took = performance.now() - startedAt;
  await rm(image);
  return took;
}

async function measureBatch(bench: Bench): Promise<Measured[]> {
  const { node, note } = bench;
  const vmids = Array.from({ length: batchSize }, (_, i) => 200 + i);
  const before = await overheadBytes(bench);
  note(`${batchSize} at once`);
  const startedAt = performance.now();
  const ended = await Promise.all(
    vmids.map(async (vmid) => {
      await create(bench, vmid, { rootfs: 'local:0.1', memory: '64' });
      return bench.ends.run('POST', path(bench, vmid, '/status/start'));
    }),
  );
  const took = Math.max(...ended) - startedAt;
  const cost = ((await overheadBytes(bench)) - before) / batchSize / 1e6;
  note(`${node.name}: each costs ${cost.toFixed(2)} MB`);
  return [
    { name: `${batchSize} busybox created and started at once`, unit: 'ms', ours: single(took) },
    {
      name: 'memory of a running container beside its own processes, shared pages counted once',
      unit: 'MB',
      ours: single(cost),
      target: { text: `less than ${maxMemoryOverheadMb} MB`, met: cost < maxMemoryOverheadMb },
    },
  ];
}

/** Returns the memory used by the node's processes and the LXC monitors, in bytes. */
async function overheadBytes({ node, admin, note }: Bench): Promise<number> {
  note(`memory: ${idleSeconds} s of quiet`);
  await sleep(idleSeconds * 1000);
  const rows = await admin.get<{ vmid: number; status: string }[]>(`${node.path}/lxc`);
  const running = rows.filter(({ status }) => status === 'running').map(({ vmid }) => vmid);
  const monitors = await Promise.all(
    running.map(async (vmid) =>
      Number.parseInt(await readFile(join(node.dataDir, `run/lxc/${vmid}.pid`), 'utf8'), 10),
    ),
  );
  return memoryOf([...nodeProcesses(await node.daemonPid()), ...monitors]).proportional;
}

async function removeAll(node: TestNode): Promise<void> {
  const admin = await node.admin();
  for (const { vmid } of await admin.get<{ vmid: number }[]>(`${node.path}/lxc`))
    await admin.run('DELETE', `${node.path}/lxc/${vmid}`, { force: 1 });
}
