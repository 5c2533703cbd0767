/**
 * Benchmarks `ryokan doctor` and the idle cost of the health checks, on three nodes with 1,000 guests. The baseline is
 * a second cluster that runs no checks. Every guest has a finding, which is the worst case.
 */
import { join } from 'node:path';
import { run } from '@ryokan/server/host/process/exec.ts';
import { readPidFile } from '@ryokan/server/host/process/pidfile.ts';
import { type ClusterNode, clusterNodes, joinCluster } from '../test/support/cluster/cluster.ts';
import { projectRoot } from '../test/support/node/node.ts';
import { sleep, waitFor } from '../test/support/node/wait.ts';
import { defineClusterGuests } from './lib/cluster-guests.ts';
import { asDifference, type BenchContext, type Measured, spread } from './lib/figure.ts';
import { cpuSeconds, memoryOf, nodeProcesses } from './lib/processes.ts';

const guests = 1000;
const settleSeconds = 30;
/** Two rounds of checks. */
const idleSeconds = 120;
const sampleSeconds = 5;
const limits = { doctorMs: 2000, cpuPercent: 1, megabytes: 10 };

export async function health({ note }: BenchContext): Promise<Measured[]> {
  const [checked, baseline] = [clusterNodes(3), clusterNodes(3)];
  try {
    note('two clusters of three nodes');
    await buildCluster(checked);
    await buildCluster(baseline, { RYOKAN_HEALTH_ROUNDS: '0' });
    note(`${settleSeconds + idleSeconds} s of quiet`);
    await sleep(settleSeconds * 1000);
    const [ours, raw] = await Promise.all([idleUsage(checked), idleUsage(baseline)]);
    const added = (name: string, unit: string, key: 'cpuPercent' | 'megabytes'): Measured => {
      const most = Math.max(...ours[key].map((value, index) => value - (raw[key][index] ?? 0)));
      return {
        name,
        unit,
        ours: spread(ours[key]),
        raw: spread(raw[key]),
        comparison: asDifference(most, unit, key === 'megabytes' ? 0 : 2),
        target: { text: `at most ${limits[key]} ${unit} on top on any node`, met: most <= limits[key] },
      };
    };
    return [
      await doctorTimes(checked),
      added('idle CPU of a node, of one core', '%', 'cpuPercent'),
      added('idle memory of a node', 'MB', 'megabytes'),
    ];
  } finally {
    for (const node of [...checked, ...baseline]) await node.stop();
  }
}

async function buildCluster(nodes: readonly ClusterNode[], env: Record<string, string> = {}): Promise<void> {
  const [first, ...others] = nodes as [ClusterNode, ...ClusterNode[]];
  Object.assign(process.env, env);
  for (const node of nodes) await node.up();
  for (const name of Object.keys(env)) delete process.env[name];
  await first.cli('pvecm', 'create', 'bench');
  for (const node of others) await joinCluster(node, first);
  const hasVotes = async () =>
    (await first.get<{ started: number }[]>('/cluster/config/voters')).filter(({ started }) => started)
      .length === 3;
  await waitFor(hasVotes, { timeout: 60, what: 'three votes' });
  await defineClusterGuests({ dataDir: first.data, nodes: nodes.map(({ name }) => name), count: guests });
  await first.cli(
    'pvesh',
    'create',
    '/cluster/backup',
    '--all',
    '1',
    '--storage',
    'local',
    '--schedule',
    '2060-01-01',
  );
  // The backup check runs only every ten minutes. The baseline must not run it.
  if (Object.keys(env).length === 0) await first.cli('pvesh', 'create', '/cluster/health/refresh');
}

async function idleUsage(nodes: readonly ClusterNode[]) {
  const pids = nodes.map(({ data }) => nodeProcesses(readPidFile(join(data, 'run', 'daemon.pid'))?.pid ?? 0));
  const before = pids.map(cpuSeconds);
  // A single sample would depend on where each process is in its garbage collection cycle.
  const samples: number[][] = [];
  for (let second = 0; second < idleSeconds; second += sampleSeconds) {
    await sleep(sampleSeconds * 1000);
    samples.push(pids.map(([daemon = 0]) => memoryOf(nodeProcesses(daemon)).resident / 1e6));
  }
  return {
    cpuPercent: pids.map((own, index) => ((cpuSeconds(own) - (before[index] ?? 0)) / idleSeconds) * 100),
    megabytes: pids.map((_, index) => spread(samples.map((sample) => sample[index] ?? 0)).median),
  };
}

async function doctorTimes(nodes: readonly ClusterNode[]): Promise<Measured> {
  const times: number[] = [];
  for (const { data } of [...nodes, ...nodes, ...nodes]) {
    const start = performance.now();
    const args = ['doctor', '--data', data, '--output-format', 'json'];
    const { stdout } = await run(join(projectRoot, 'ryokan'), args, { okCodes: [0, 1, 2, 3] });
    times.push(performance.now() - start);
    if ((JSON.parse(stdout) as { findings: unknown[] }).findings.length < guests)
      throw new Error(`the report is incomplete: ${stdout.slice(0, 1000)}`);
  }
  const ours = spread(times);
  return {
    name: 'ryokan doctor',
    unit: 'ms',
    ours,
    target: { text: `within ${limits.doctorMs} ms`, met: ours.max <= limits.doctorMs },
  };
}
