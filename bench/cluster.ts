/**
 * Benchmarks the overhead of a three-node cluster. Compares:
 * - a config change with a plain put into the same etcd
 * - a forwarded request with the same request sent directly to the target node
 * - the list of all guests with the same list on a standalone node
 * - a standalone node with the last commit before clustering
 */
import { join } from 'node:path';
import { clusterTls } from '@ryokan/server/cluster/pki/cluster-certificates.ts';
import { openConfigStore } from '@ryokan/server/config-store/config-store.ts';
import { EtcdClient } from '@ryokan/server/config-store/etcd/client.ts';
import { readTextIfPresent } from '@ryokan/server/host/files.ts';
import { dataPaths } from '@ryokan/server/host/paths.ts';
import { readPidFile } from '@ryokan/server/host/process/pidfile.ts';
import { type ClusterNode, clusterNodes, joinCluster } from '../test/support/cluster/cluster.ts';
import { testCacheDir } from '../test/support/images/asset-cache.ts';
import { type ApiSession, logIn } from '../test/support/node/api-session.ts';
import { startNode } from '../test/support/node/node.ts';
import { oldRelease, oldReleaseMissing } from '../test/support/node/old-release.ts';
import { sleep, waitFor } from '../test/support/node/wait.ts';
import { Helper } from './lib/children.ts';
import { defineClusterGuests } from './lib/cluster-guests.ts';
import {
  asDifference,
  asRatio,
  type BenchContext,
  type Measured,
  pairwise,
  quantile,
  single,
  spread,
} from './lib/figure.ts';
import { firstVmid, nodeWithGuests } from './lib/guests.ts';
import { cpuSeconds, memoryOf, nodeProcesses } from './lib/processes.ts';
import type { LoadRequest, LoadResult } from './load.ts';

const guests = 3000;
const calls = 200;
/** Maximum duration of a config change, as a multiple of a plain etcd put. */
const maxChangeRatio = 3;
/** Maximum time from the API response until every node sees the change, in ms. */
const maxPropagationMs = 50;
/** Maximum extra latency of a forwarded request, in ms. */
const maxForwardingOverheadMs = 5;
/**
 * Tolerance for comparing CPU time and memory with a standalone node. Two identical runs can differ by this
 * factor.
 */
const tolerance = 0.9;
const rounds = 5;
/** Number of rounds to discard while V8 optimizes the request path. */
const warmUpRounds = 3;
const idleSeconds = 15;

export async function cluster(context: BenchContext): Promise<Measured[]> {
  const nodes = clusterNodes(3);
  const [first, second] = nodes as [ClusterNode, ClusterNode, ClusterNode];
  try {
    context.note('a cluster of three nodes');
    for (const node of nodes) await node.up();
    await first.cli('pvecm', 'create', 'bench');
    for (const node of nodes.slice(1)) await joinCluster(node, first);
    await waitFor(async () => (await voters(first)) === nodes.length, { timeout: 60, what: 'three votes' });
    const password = readTextIfPresent(dataPaths(first.data).initialPassword)?.trim() ?? '';
    const [localSession, remoteSession] = (await Promise.all(
      [first, second].map(({ address }) => logIn(`https://${address}:8006`, 'admin@pve', password)),
    )) as [ApiSession, ApiSession];
    context.note('changes');
    const figures = await changes(localSession, nodes);
    context.note(`${guests} guests`);
    await defineClusterGuests({ dataDir: first.data, nodes: nodes.map(({ name }) => name), count: guests });
    figures.push(await forwarding(localSession, remoteSession, second));
    figures.push(await resources(localSession, first));
    for (const session of [localSession, remoteSession]) session.close();
    await Promise.all(nodes.map((node) => node.stop()));
    return [...figures, ...(await singleNode(context))];
  } finally {
    await Promise.all(nodes.map((node) => node.stop()));
  }
}

async function voters(node: ClusterNode): Promise<number> {
  const rows = await node.get<{ started: number }[]>('/cluster/config/voters');
  return rows.filter(({ started }) => started === 1).length;
}

async function timed(work: () => Promise<unknown>): Promise<number> {
  const startedAt = performance.now();
  await work();
  return performance.now() - startedAt;
}

async function changes(session: ApiSession, nodes: readonly ClusterNode[]): Promise<Measured[]> {
  const [first] = nodes as [ClusterNode];
  const etcd = new EtcdClient([`https://${first.address}:2379`], clusterTls(dataPaths(first.data)));
  const stores = nodes.map(({ data }) => openConfigStore(join(data, 'config.db')));
  /** Time at which each node's local store received the latest change. */
  const seen = stores.map(() => 0);
  stores.forEach((store, index) => {
    store.watch('datacenter.cfg', () => {
      seen[index] = performance.now();
    });
  });
  try {
    const ours: number[] = [];
    const raw: number[] = [];
    const visible: number[] = [];
    for (let call = 0; call < calls; call++) {
      const value = Buffer.from(`value ${call}`).toString('base64');
      const key = Buffer.from('/bench').toString('base64');
      raw.push(await timed(() => etcd.request('/v3/kv/put', { key, value }, Date.now() + 5000)));
      const startedAt = performance.now();
      await session.call('PUT', '/cluster/options', { description: `change ${call}` });
      const respondedAt = performance.now();
      ours.push(respondedAt - startedAt);
      await waitFor(() => seen.every((time) => time > startedAt), {
        timeout: 5,
        every: 1,
        what: 'the change',
      });
      visible.push(Math.max(0, Math.max(...seen) - respondedAt));
    }
    const ratio = pairwise(ours, raw, (a, b) => a / b);
    const latest = spread(visible);
    const p99 = quantile(
      [...visible].sort((a, b) => a - b),
      0.99,
    );
    return [
      {
        name: 'change of the configuration on 3 nodes',
        unit: 'ms',
        ours: spread(ours),
        raw: spread(raw),
        comparison: asRatio(ratio),
        target: { text: `at most ${maxChangeRatio} times a put into etcd`, met: ratio <= maxChangeRatio },
      },
      {
        name: '  from its answer until all nodes show it',
        unit: 'ms',
        ours: latest,
        target: { text: `99 of 100 within ${maxPropagationMs} ms`, met: p99 <= maxPropagationMs },
      },
    ];
  } finally {
    etcd.close();
    for (const store of stores) await store.close();
  }
}

async function forwarding(
  localSession: ApiSession,
  remoteSession: ApiSession,
  target: ClusterNode,
): Promise<Measured> {
  // Guests are assigned to nodes round-robin, so the second guest is on the second node.
  const path = `/nodes/${target.name}/qemu/${firstVmid + 1}/config`;
  await waitFor(() => remoteSession.get(path).catch(() => undefined), { timeout: 10, what: path });
  const ours: number[] = [];
  const raw: number[] = [];
  for (let call = 0; call < calls; call++) {
    ours.push(await timed(() => localSession.get(path)));
    raw.push(await timed(() => remoteSession.get(path)));
  }
  const overheadMs = spread(ours).median - spread(raw).median;
  return {
    name: 'GET that another node answers',
    unit: 'ms',
    ours: spread(ours),
    raw: spread(raw),
    comparison: asDifference(overheadMs, 'ms'),
    target: {
      text: `at most ${maxForwardingOverheadMs} ms longer`,
      met: overheadMs <= maxForwardingOverheadMs,
    },
  };
}

/**
 * Returns the CPU time per request in ms, minus the node's idle CPU usage. Request rates would be meaningless
 * because several nodes share one machine.
 */
async function cpuMsPerRequest(
  load: Helper,
  daemon: number,
  request: Omit<LoadRequest, 'connections' | 'duration'>,
): Promise<number> {
  const pids = nodeProcesses(daemon);
  const start = cpuSeconds(pids);
  await sleep(1000);
  const idle = cpuSeconds(pids) - start;
  const loadRequest = { ...request, connections: 8, duration: 1000 } satisfies LoadRequest;
  const { latencies, elapsed } = await load.ask<LoadResult>(loadRequest);
  const used = cpuSeconds(pids) - start - idle * (1 + elapsed / 1000);
  return (used * 1000) / latencies.length;
}

async function resources(session: ApiSession, node: ClusterNode): Promise<Measured> {
  const load = new Helper('load');
  const standalone = await nodeWithGuests(guests);
  try {
    const path = '/api2/json/cluster/resources';
    const admin = await standalone.admin();
    const daemons = [
      readPidFile(join(node.data, 'run/daemon.pid'))?.pid ?? 0,
      await standalone.daemonPid(),
    ] as const;
    const ours: number[] = [];
    const raw: number[] = [];
    for (let round = -warmUpRounds; round < rounds; round++) {
      const both = [
        await cpuMsPerRequest(load, daemons[0], {
          path,
          host: node.address,
          port: 8006,
          headers: session.headers,
        }),
        await cpuMsPerRequest(load, daemons[1], { path, port: standalone.port, headers: admin.headers }),
      ] as const;
      if (round < 0) continue;
      ours.push(both[0]);
      raw.push(both[1]);
    }
    const ratio = pairwise(ours, raw, (a, b) => a / b);
    return {
      name: `GET /cluster/resources, ${guests} guests: CPU time`,
      unit: 'ms',
      ours: spread(ours),
      raw: spread(raw),
      comparison: asRatio(ratio),
      target: { text: 'as fast as on a single node', met: ratio * tolerance <= 1 },
    };
  } finally {
    await load.stop();
    await standalone.stop();
  }
}

/** Compares a standalone node with the last commit before clustering. */
async function singleNode({ note }: BenchContext): Promise<Measured[]> {
  const commit = '673fe5bff15681d17efb4a3183318563d5e3b26d^';
  const missing = await oldReleaseMissing(commit);
  if (missing !== undefined) {
    note(`no comparison with a node before there were clusters: ${missing}`);
    return [];
  }
  note('a single node beside one from before there were clusters');
  const load = new Helper('load');
  const nodes = [
    await startNode({ name: 'now' }),
    await startNode({ name: 'before', checkout: await oldRelease(testCacheDir(), commit) }),
  ];
  try {
    const sessions = await Promise.all(nodes.map((node) => node.admin()));
    for (const session of sessions) await session.get('/cluster/resources');
    await sleep(idleSeconds * 1000);
    const memory = await Promise.all(
      nodes.map(async (node) => memoryOf(nodeProcesses(await node.daemonPid())).proportional / 1e6),
    );
    const costs: number[][] = [[], []];
    for (let round = -warmUpRounds; round < rounds; round++)
      for (const [index, node] of nodes.entries()) {
        const { headers } = sessions[index] as ApiSession;
        const request = { port: node.port, headers, path: '/api2/json/version' };
        const cost = await cpuMsPerRequest(load, await node.daemonPid(), request);
        if (round >= 0) costs[index]?.push(cost);
      }
    const [ours = [], raw = []] = costs;
    const ratio = pairwise(ours, raw, (a, b) => a / b);
    const [now = 0, before = 0] = memory;
    return [
      {
        name: 'single node: GET /version: CPU time',
        unit: 'ms',
        ours: spread(ours),
        raw: spread(raw),
        comparison: asRatio(ratio),
        target: { text: 'as fast as before there were clusters', met: ratio * tolerance <= 1 },
      },
      {
        name: 'single node: memory',
        unit: 'MB',
        ours: single(now),
        raw: single(before),
        comparison: asDifference(now - before, 'MB'),
        target: { text: 'as much as before there were clusters', met: now * tolerance <= before },
      },
    ];
  } finally {
    await load.stop();
    for (const node of nodes) await node.stop();
  }
}
