/**
 * Simulates the other nodes of a cluster inside the network namespace of one real node. A peer streams the rows of its
 * guests, which all run. It answers any other request about itself with the real node's first response to the same request.
 */
import { once } from 'node:events';
import { createServer } from 'node:https';
import { uptime } from 'node:os';
import { formatServerEvent } from '@ryokan/api/server-events.ts';
import { changeMembers } from '@ryokan/server/cluster/member-changes.ts';
import { clusterTls } from '@ryokan/server/cluster/pki/cluster-certificates.ts';
import { readServedCertificate } from '@ryokan/server/cluster/pki/served-certificate.ts';
import { openConfigStore } from '@ryokan/server/config-store/config-store.ts';
import { dataPaths } from '@ryokan/server/host/paths.ts';
import { sampleSeconds } from '@ryokan/server/metrics/sampler.ts';
import { peerUpdateIntervalMs } from '@ryokan/server/status/node-feed.ts';
import type { ResourceRow } from '@ryokan/server/status/resource-row.ts';
import { HttpClient } from '../../test/support/node/http-client.ts';
import type { Role } from '../lib/children.ts';

export interface PeersRequest {
  readonly dataDir: string;
  /** The real node. */
  readonly node: string;
  readonly peers: readonly string[];
  /** Authenticate the requests to the real node. */
  readonly headers: Readonly<Record<string, string>>;
}

const port = 8007;
const updatesPerSample = (sampleSeconds * 1000) / peerUpdateIntervalMs;

export const peersRole = (): Role => (message) => simulatePeers(message as PeersRequest);

async function simulatePeers({ dataDir, node, peers, headers }: PeersRequest): Promise<void> {
  const paths = dataPaths(dataDir);
  const real = new HttpClient('https://127.0.0.1:8006');
  const responses = new Map<string, Promise<string>>();
  const responseTo = (url: string) =>
    responses.getOrInsertComputed(url, async () => String((await real.send(url, { headers })).body));
  const { data: rows } = JSON.parse(await responseTo('/api2/json/cluster/resources')) as {
    data: ResourceRow[];
  };
  const server = createServer(readServedCertificate(paths.pki), async ({ url = '' }, response) => {
    const [, peer] = /^\/api2\/json\/nodes\/([^/]+)/.exec(url) ?? [];
    if (!peer || !url.endsWith('/news')) {
      response.setHeader('Content-Type', 'application/json');
      // The real node would pass a request about the cluster on to the peers again, and wait for this response.
      if (!peer) return void response.end('{"data":[]}');
      return void response.end((await responseTo(url.replace(peer, node))).replaceAll(node, peer));
    }
    let count = 0;
    const timer = setInterval(() => {
      // The peers take their samples at different times.
      const isDue = count === 0 || (count + peers.indexOf(peer)) % updatesPerSample === 0;
      const update = { rows: isDue ? rowsOf(peer, node, rows) : [], removed: [], tasks: [] };
      response.write(formatServerEvent(undefined, count++ === 0 ? { ...update, all: true } : update));
    }, peerUpdateIntervalMs);
    response.on('close', () => clearInterval(timer));
  });
  await once(server.listen(port), 'listening');
  const store = openConfigStore(paths.configDb, { tls: () => clusterTls(paths) });
  await changeMembers(store, (members) => {
    const own = members.nodes[node];
    const others = peers.map((name, n) => [name, { ...own, id: n + 2, address: `127.0.1.${n + 1}`, port }]);
    return { ...members, nodes: { ...members.nodes, ...Object.fromEntries(others) } };
  });
  await store.close();
}

function rowsOf(peer: string, node: string, rows: readonly ResourceRow[]): ResourceRow[] {
  const usage = () => ({ cpu: Math.random(), uptime: Math.floor(uptime()) });
  return rows.flatMap((row) => {
    if (row.node === peer && row.vmid)
      return { ...row, ...usage(), status: 'running', mem: Math.round((row.maxmem ?? 0) * Math.random()) };
    if (row.node !== node || row.vmid) return [];
    return { ...row, ...(row.type === 'node' && usage()), id: row.id.replace(node, peer), node: peer };
  });
}
