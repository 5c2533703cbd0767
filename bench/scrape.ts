/** Measures a Prometheus scrape of three nodes with 1,000 guests, also while metric servers hang. */
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { readTextIfPresent } from '@ryokan/server/host/files.ts';
import { dataPaths } from '@ryokan/server/host/paths.ts';
import { type ClusterNode, clusterNodes, joinCluster } from '../test/support/cluster/cluster.ts';
import { type ApiSession, logIn } from '../test/support/node/api-session.ts';
import { sleep, waitFor } from '../test/support/node/wait.ts';
import { defineClusterGuests } from './lib/cluster-guests.ts';
import { type BenchContext, type Measured, quantile, spread } from './lib/figure.ts';

const guests = 1000;
const maxScrapeMs = 200;
/** With the pauses, the scrapes span more than one round of sending. */
const scrapes = 50;
const pauseMs = 250;
const scrapePath = '/cluster/metrics/prometheus';

export async function scrape({ note }: BenchContext): Promise<Measured[]> {
  const nodes = clusterNodes(3);
  const [first] = nodes as [ClusterNode];
  let session: ApiSession | undefined;
  try {
    note(`a cluster of three nodes with ${guests} guests`);
    for (const node of nodes) await node.up();
    await first.cli('pvecm', 'create', 'bench');
    for (const node of nodes.slice(1)) await joinCluster(node, first);
    await defineClusterGuests({ dataDir: first.data, nodes: nodes.map(({ name }) => name), count: guests });
    const password = readTextIfPresent(dataPaths(first.data).initialPassword)?.trim() ?? '';
    const admin = await logIn(`https://${first.address}:8006`, 'admin@pve', password);
    session = admin;
    const measuredGuests = async () =>
      (await admin.request('GET', scrapePath)).body.toString().match(/^pve_uptime_seconds\{id="qemu/gm)
        ?.length;
    await waitFor(async () => (await measuredGuests()) === guests, {
      timeout: 60,
      every: 500,
      what: 'all guests',
    });
    return [
      await measure(`Prometheus scrape, 3 nodes, ${guests} guests`, admin),
      await withHungServers(admin, nodes.length, () => measure('  while three metric servers hang', admin)),
    ];
  } finally {
    session?.close();
    await Promise.all(nodes.map((node) => node.stop()));
  }
}

async function measure(name: string, session: ApiSession): Promise<Measured> {
  const durations: number[] = [];
  for (let count = 0; count < scrapes; count++) {
    await sleep(pauseMs);
    const startedAt = performance.now();
    const { status } = await session.request('GET', scrapePath);
    durations.push(performance.now() - startedAt);
    if (status !== 200) throw new Error(`the scrape failed with status ${status}`);
  }
  const p95 = quantile(
    durations.sort((a, b) => a - b),
    0.95,
  );
  const target = { text: `95 of 100 within ${maxScrapeMs} ms`, met: p95 <= maxScrapeMs };
  return { name, unit: 'ms', ours: spread(durations), target };
}

/** Adds one server of each type. They pass the connection test and then never respond again. */
async function withHungServers<T>(
  session: ApiSession,
  nodeCount: number,
  work: () => Promise<T>,
): Promise<T> {
  const sockets: Socket[] = [];
  let isTesting = false;
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    sockets.push(socket.on('error', () => {}));
    if (isTesting) socket.resume().end('HTTP/1.1 204 No Content\r\n\r\n');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const address = { server: '127.0.0.1', port: (server.address() as AddressInfo).port };
  const servers = [
    { type: 'influxdb', influxdbproto: 'http', timeout: 10 },
    { type: 'graphite', proto: 'tcp', timeout: 10 },
    { type: 'opentelemetry', 'otel-protocol': 'http' },
  ];
  try {
    isTesting = true;
    for (const options of servers)
      await session.call('POST', `/cluster/metrics/server/${options.type}`, { ...address, ...options });
    isTesting = false;
    const failures = async () =>
      (await session.get<{ state: string }[]>('/cluster/metrics/status')).filter(
        ({ state }) => state === 'failing',
      );
    await waitFor(async () => (await failures()).length === servers.length * nodeCount, {
      timeout: 60,
      every: 1000,
      what: 'a failure of each server on each node',
    });
    return await work();
  } finally {
    for (const socket of sockets) socket.destroy();
    server.close();
  }
}
