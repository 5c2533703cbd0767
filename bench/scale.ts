/**
 * Benchmarks 15 nodes with 3,000 defined guests on one machine. Measures how fresh each node's view of the
 * cluster is and what that costs in memory, traffic and CPU.
 */
import { tmpdir, uptime } from 'node:os';
import { join } from 'node:path';
import { LabCluster } from '@ryokan/admin/lab/lab-cluster.ts';
import { Machine } from '@ryokan/admin/lab/lab-machine.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { processesOf } from '../test/support/cluster/machine-processes.ts';
import { type ApiSession, logIn } from '../test/support/node/api-session.ts';
import { projectRoot } from '../test/support/node/node.ts';
import { sleep, waitFor } from '../test/support/node/wait.ts';
import { Helper } from './lib/children.ts';
import type { ClusterGuests } from './lib/cluster-guests.ts';
import { type BenchContext, type Measured, spread } from './lib/figure.ts';
import { cpuSeconds, memoryOf } from './lib/processes.ts';

const count = 15;
const guests = 3000;
/** Maximum age of a row in the resource list, in seconds. */
const maxAgeSeconds = 3;
/** Duration of the age and traffic measurement, in seconds. */
const measureSeconds = 30;

interface Row {
  readonly type: string;
  readonly node?: string;
  readonly status?: string;
  readonly uptime?: number;
}

export async function scale({ note }: BenchContext): Promise<Measured[]> {
  const folder = join(tmpdir(), `rys-${process.pid}`);
  const lab = (...args: string[]) =>
    run(join(projectRoot, 'ryokan'), ['lab', ...args, '--data', folder], { timeout: 1_200_000 });
  note(`a lab of ${count} nodes`);
  await lab('up', '--nodes', String(count));
  try {
    const cluster = new LabCluster(folder);
    const names = cluster.nodes.map(({ name }) => name);
    const [first] = cluster.nodes;
    if (!first) throw new Error('no nodes');
    note(`${guests} guests`);
    const definer = new Helper('guests', new Machine(first.name, folder).prefix);
    await definer.ask({ dataDir: first.data, nodes: names, count: guests } satisfies ClusterGuests);
    await definer.stop();
    const sessions = await Promise.all(
      cluster.nodes.map(({ url }) => logIn(url ?? '', 'admin@pve', cluster.password ?? '')),
    );
    const startedAt = performance.now();
    for (const session of sessions)
      await waitFor(async () => isComplete(await session.get<Row[]>('/cluster/resources')), {
        timeout: 60,
        what: 'a complete list of resources',
      });
    note(`complete on all nodes after ${((performance.now() - startedAt) / 1000).toFixed(1)} s`);
    const machines = names.map((name) => new Machine(name, folder));
    const processes = machines.map((machine) => processesOf(machine));
    const [sentBefore, cpuBefore] = [await sentBytesByNode(folder), cpuSeconds(processes.flat())];
    const ages = await oldestRows(sessions);
    const sentAfter = await sentBytesByNode(folder);
    const cpu = ((cpuSeconds(processes.flat()) - cpuBefore) / measureSeconds / count) * 100;
    const traffic = names.map(
      (name) => ((sentAfter.get(name) ?? 0) - (sentBefore.get(name) ?? 0)) / measureSeconds / 1000,
    );
    for (const session of sessions) session.close();
    const age = spread(ages);
    return [
      {
        name: `oldest row of /cluster/resources, ${count} nodes, ${guests} guests`,
        unit: 's',
        ours: age,
        target: { text: `at most ${maxAgeSeconds} s in every sample`, met: age.max <= maxAgeSeconds },
      },
      {
        name: '  memory of a node with etcd',
        unit: 'MB',
        ours: spread(machines.map((machine) => memoryOf(processesOf(machine)).proportional / 1e6)),
      },
      { name: '  sent by a node to the others', unit: 'kB/s', ours: spread(traffic) },
      { name: '  CPU of a node, of one core', unit: '%', ours: spread([cpu]) },
    ];
  } finally {
    await lab('down');
  }
}

const isComplete = (rows: readonly Row[]): boolean =>
  rows.filter(({ type, status }) => type === 'qemu' && status === 'stopped').length === guests &&
  rows.filter(({ type, status }) => type === 'node' && status === 'online').length === count;

/**
 * Samples the age of the oldest node row, in seconds. All nodes run on this machine and share its uptime. The
 * age of a row is therefore the current uptime minus the uptime in the row.
 */
async function oldestRows(sessions: readonly ApiSession[]): Promise<number[]> {
  const ages: number[] = [];
  for (const end = performance.now() + measureSeconds * 1000; performance.now() < end; await sleep(250)) {
    const session = sessions[ages.length % sessions.length] as ApiSession;
    const rows = await session.get<Row[]>('/cluster/resources', { type: 'node' });
    const now = uptime();
    // Uptimes are reported in whole seconds, so subtract the average rounding error.
    ages.push(Math.max(...rows.map((row) => now - (row.uptime ?? 0) - 0.5)));
  }
  return ages;
}

/** Returns the number of bytes that each node has sent, as counted by the lab's switch. */
async function sentBytesByNode(folder: string): Promise<Map<string, number>> {
  const links = JSON.parse(await new Machine('switch', folder).ip('-json', '-statistics', 'link')) as {
    readonly ifname: string;
    readonly stats64: { readonly rx: { readonly bytes: number } };
  }[];
  return new Map(links.map(({ ifname, stats64 }) => [ifname, stats64.rx.bytes]));
}
