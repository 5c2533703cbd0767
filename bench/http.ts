/**
 * Benchmarks small and large API responses over TLS against a bare Fastify server that returns the same bytes
 * from memory. Requests use a ticket for admin@pve, so they include authentication, permission checks and all
 * other work of a normal request.
 */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestNode } from '../test/support/node/node.ts';
import { Helper } from './lib/children.ts';
import {
  asRatio,
  type BenchContext,
  type Measured,
  pairwise,
  quantile,
  single,
  spread,
} from './lib/figure.ts';
import { nodeWithGuests } from './lib/guests.ts';
import { cpuSeconds, nodeProcesses } from './lib/processes.ts';
import type { LoadRequest, LoadResult } from './load.ts';

const rounds = 5;
/** Duration of each round per server, in ms. */
const duration = 1000;
const connectionCounts = [8, 1];
/**
 * The rate target applies only to runs with at least this many connections. A single connection waits for
 * each response, so it measures latency instead. That latency is about twice Fastify's, because a request
 * passes through two processes.
 */
const minConnectionsForTarget = 8;
/**
 * Warm-up time before the first round, in ms. V8 optimizes the hot code in the three processes only after a
 * few thousand requests.
 */
const warmUpMs = 3000;

interface Route {
  readonly name: string;
  readonly path: string;
  /** Target request rate, as a fraction of Fastify's. */
  readonly minRateRatio: number;
}

const version: Route = { name: 'GET /version', path: '/api2/json/version', minRateRatio: 0.5 };
const resources = (guests: string): Route => ({
  name: `GET /cluster/resources, ${guests} guests`,
  path: '/api2/json/cluster/resources',
  minRateRatio: 0.85,
});

export async function http(context: BenchContext): Promise<Measured[]> {
  const first = await withNode(1000, [version, resources('1,000')], context);
  return [...first, ...(await withNode(10_000, [resources('10,000')], context))];
}

interface ServersUnderTest {
  readonly node: TestNode;
  readonly headers: Readonly<Record<string, string>>;
  readonly processes: readonly number[];
  readonly fastify: Helper;
  readonly fastifyPort: number;
  readonly load: Helper;
}

async function withNode(
  guests: number,
  routes: readonly Route[],
  context: BenchContext,
): Promise<Measured[]> {
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-bench-'));
  const helpers = { fastify: new Helper('fastify'), load: new Helper('load') };
  const node = await nodeWithGuests(guests);
  try {
    const admin = await node.admin();
    const files: Record<string, string> = {};
    for (const [index, route] of routes.entries()) {
      const { status, body } = await admin.client.send(route.path, { headers: admin.headers });
      if (status !== 200) throw new Error(`${route.name}: status ${status}`);
      const file = join(folder, String(index));
      await writeFile(file, body);
      files[route.path] = file;
    }
    const [cert, key] = await Promise.all(
      ['node.pem', 'node.key'].map((name) => readFile(join(node.dataDir, 'pki', name), 'utf8')),
    );
    const fastifyPort = await helpers.fastify.ask<number>({ cert, key, routes: files });
    const processes = nodeProcesses(await node.daemonPid());
    const servers = { node, headers: admin.headers, processes, fastifyPort, ...helpers };
    const figures: Measured[] = [];
    for (const route of routes) {
      for (const connections of connectionCounts) {
        context.note(`${route.name}, ${connections} connections`);
        figures.push(...(await compare(servers, route, connections)));
      }
    }
    return figures;
  } finally {
    await Promise.all(Object.values(helpers).map((helper) => helper.stop()));
    await node.stop();
    await rm(folder, { recursive: true });
  }
}

/** Measurements of one server across all rounds. */
interface Tally {
  readonly rates: number[];
  readonly latencies: number[];
  /** Server CPU time per request, in ms. */
  readonly cpu: number[];
}

async function compare(servers: ServersUnderTest, route: Route, connections: number): Promise<Measured[]> {
  const { node, headers, processes, fastify, fastifyPort, load } = servers;
  const common = { path: route.path, headers, connections };
  const ours: Tally = { rates: [], latencies: [], cpu: [] };
  const raw: Tally = { rates: [], latencies: [], cpu: [] };
  const measure = async (port: number, pids: readonly number[], tally: Tally, milliseconds: number) => {
    const before = cpuSeconds(pids);
    const result = await load.ask<LoadResult>({
      ...common,
      port,
      duration: milliseconds,
    } satisfies LoadRequest);
    const requests = result.latencies.length;
    tally.rates.push((requests / result.elapsed) * 1000);
    tally.latencies.push(...result.latencies);
    tally.cpu.push(((cpuSeconds(pids) - before) * 1000) / requests);
  };
  const warmUp: Tally = { rates: [], latencies: [], cpu: [] };
  await measure(node.port, processes, warmUp, warmUpMs);
  await measure(fastifyPort, [fastify.pid], warmUp, warmUpMs);
  for (let round = 0; round < rounds; round++) {
    await measure(node.port, processes, ours, duration);
    await measure(fastifyPort, [fastify.pid], raw, duration);
  }
  const name = `${route.name}, ${connections} connection${connections > 1 ? 's' : ''}`;
  return figuresOf(name, ours, raw, connections >= minConnectionsForTarget ? route.minRateRatio : 0);
}

function figuresOf(name: string, ours: Tally, raw: Tally, minRateRatio: number): Measured[] {
  const ratio = pairwise(ours.rates, raw.rates, (a, b) => a / b);
  const target = { text: `at least ${minRateRatio} of Fastify`, met: ratio >= minRateRatio };
  const latency = (q: number): Measured => {
    const [a, b] = [ours, raw].map(({ latencies }) =>
      quantile(
        [...latencies].sort((x, y) => x - y),
        q,
      ),
    ) as [number, number];
    return { name: `  p${q * 100}`, unit: 'ms', ours: single(a), raw: single(b), comparison: asRatio(a / b) };
  };
  return [
    {
      name,
      unit: '1/s',
      ours: spread(ours.rates),
      raw: spread(raw.rates),
      comparison: asRatio(ratio),
      ...(minRateRatio > 0 ? { target } : {}),
    },
    latency(0.5),
    latency(0.99),
    {
      name: '  CPU time of the server a request',
      unit: 'ms',
      ours: spread(ours.cpu),
      raw: spread(raw.cpu),
      comparison: asRatio(pairwise(ours.cpu, raw.cpu, (a, b) => a / b)),
    },
  ];
}
