/**
 * Benchmarks the start and the shutdown of 50 containers of the image `tiny`, in each way that users have. Their init
 * pauses for 2 s in a shutdown. RYOKAN_BENCH_WAYS limits the run to some ways, such as `calls,bulk`.
 */
import { lxcRunPaths } from '@ryokan/server/guests/lxc/run-paths.ts';
import { dataPaths } from '@ryokan/server/host/paths.ts';
import { readPidFile } from '@ryokan/server/host/process/pidfile.ts';
import { ensureTiny } from '../../test/support/images/built-in-image.ts';
import type { ApiSession } from '../../test/support/node/api-session.ts';
import { startNode, type TestNode } from '../../test/support/node/node.ts';
import { sleep } from '../../test/support/node/wait.ts';
import { type BenchContext, type Measured, single } from '../lib/figure.ts';
import { childrenNamed, procFile, withDescendants } from '../lib/processes.ts';
import { TaskEnds } from '../lib/task-ends.ts';

const count = 50;
const maxSeconds = 5;
/** Lets the node replace the workers of the last measurement with its one spare, as it would in real use. */
const settleMs = 7000;
const key = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl';

type Action = 'start' | 'shutdown';

interface Bench {
  readonly node: TestNode;
  readonly ends: TaskEnds;
  readonly vmids: readonly number[];
}

const ways: Readonly<Record<string, (bench: Bench, action: Action) => Promise<unknown>>> = {
  calls: ({ node, ends, vmids }, action) =>
    Promise.all(vmids.map((vmid) => ends.run('POST', `${node.path}/lxc/${vmid}/status/${action}`))),
  startall: ({ node, ends }, action) =>
    action === 'start'
      ? ends.run('POST', `${node.path}/startall`, { force: 1 })
      : ends.run('POST', `${node.path}/stopall`),
  // With the default of 4 guests at a time, the pauses of their init alone would take 26 s.
  bulk: ({ ends }, action) =>
    ends.run(
      'POST',
      `/cluster/bulk-action/guest/${action}`,
      action === 'start' ? {} : { 'max-workers': count },
    ),
  command: ({ node, vmids }, action) =>
    node.cliWith({ timeout: 300_000 }, action === 'start' ? 'start' : 'stop', ...vmids.map(String)),
};

export async function manyGuests({ note }: BenchContext): Promise<Measured[]> {
  await ensureTiny();
  const node = await startNode({ name: 'bench', natBridge: true, controlGroups: true });
  let ends: TaskEnds | undefined;
  try {
    const admin = await node.admin();
    ends = await TaskEnds.open(admin, node.url);
    note(`launching ${count} containers`);
    const request = { image: 'tiny', container: 1, name: 'tiny', count, memory: 32, disk: 1 };
    await ends.run('POST', `${node.path}/launch`, { ...request, 'ssh-public-keys': key });
    await ends.run('POST', `${node.path}/stopall`);
    const bench = { node, ends, vmids: await vmidsIn(admin, node, 'stopped') };
    const figures: Measured[] = [];
    for (const way of process.env.RYOKAN_BENCH_WAYS?.split(',') ?? Object.keys(ways))
      for (const action of ['start', 'shutdown'] as const) {
        note(`${way}: ${action}`);
        await sleep(settleMs);
        figures.push(...(await measure(bench, way, action)));
        const reached = await vmidsIn(admin, node, action === 'start' ? 'running' : 'stopped');
        if (reached.length !== count)
          throw new Error(`${way}: ${action} reached ${reached.length} containers`);
      }
    return figures;
  } finally {
    ends?.close();
    await node.cli('pvenode', 'stopall', '--timeout', '0').catch((error: unknown) => note(String(error)));
    await node.stop();
  }
}

async function vmidsIn(admin: ApiSession, node: TestNode, wanted: string): Promise<number[]> {
  const rows = await admin.get<{ vmid: number; status: string }[]>(`${node.path}/lxc`);
  return rows.filter(({ status }) => status === wanted).map(({ vmid }) => vmid);
}

async function measure(bench: Bench, way: string, action: Action): Promise<Measured[]> {
  const daemon = await bench.node.daemonPid();
  const workers = () => childrenNamed(daemon, 'ryokan-worker');
  const [startedAt, cpuBefore] = [performance.now(), treeCpuSeconds([daemon, ...workers()])];
  await ways[way]?.(bench, action);
  const seconds = (performance.now() - startedAt) / 1000;
  return [
    {
      name: `${action} of ${count} containers: ${way}`,
      unit: 's',
      ours: single(seconds),
      target: { text: `at most ${maxSeconds} s`, met: seconds <= maxSeconds },
    },
    {
      name: `  CPU time of the daemon, ${workers().length} workers and the programs that they ran`,
      unit: 's',
      ours: single(treeCpuSeconds([daemon, ...workers()]) - cpuBefore),
    },
    ...(action === 'start' ? [containerCpu(bench)] : []),
  ];
}

/** LXC detaches the monitor of a container, so no process of the node accounts for its CPU time. */
function containerCpu({ node, vmids }: Bench): Measured {
  const monitors = vmids.flatMap(
    (vmid) => readPidFile(lxcRunPaths(dataPaths(node.dataDir), vmid).pid)?.pid ?? [],
  );
  return {
    name: '  CPU time of LXC and of the containers',
    unit: 's',
    ours: single(treeCpuSeconds(monitors.flatMap(withDescendants))),
  };
}

/** Includes the children that have exited. These are the fields 14 to 17 in proc_pid_stat(5), in hundredths of a second. */
const treeCpuSeconds = (pids: readonly number[]): number =>
  pids
    .flatMap((pid) => procFile(pid, 'stat').split(') ').at(-1)?.split(' ').slice(11, 15) ?? [])
    .reduce((sum, ticks) => sum + Number(ticks) / 100, 0);
