import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import type { ServerResponse } from 'node:http';
import { createServer } from 'node:https';
import { type AddressInfo, createServer as createTcpServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { formatServerEvent } from '@ryokan/api/server-events.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import { beforeAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { makeIdentity } from '../cluster/pki/cluster-certificates.ts';
import { requestNode } from '../cluster/rpc/node-request.ts';
import { clusterFiles, dataPaths } from '../host/paths.ts';
import * as slowdown from '../util/slowdown.ts';
import { Peers, type PeersParts } from './peers.ts';

vi.setConfig({ testTimeout: 30_000 });

let identity: { cert: string; key: string };

beforeAll(async () => {
  const paths = dataPaths(mkdtempSync(join(tmpdir(), 'ryokan-peers-')));
  mkdirSync(paths.pki);
  await makeIdentity(paths, 'pve2', ['127.0.0.1']);
  const { cert, key } = clusterFiles(paths);
  identity = { cert: readFileSync(cert, 'utf8'), key: readFileSync(key, 'utf8') };
  rmSync(paths.root, { recursive: true });
});

beforeEach(() => {
  const factor = vi.spyOn(slowdown, 'cpuSlowdown').mockReturnValue(1);
  return () => factor.mockRestore();
});

/** Starts the API of another node. Removing a response from `streams` silences it without closing its connection. */
async function startPeer({ handshakeMs = 0, responseMs = 0 } = {}) {
  const streams = new Set<ServerResponse>();
  const api = createServer(identity, async (request, response) => {
    await sleep(responseMs);
    if (request.url?.endsWith('/news')) streams.add(response);
    else response.end('{"data":[]}');
  });
  const connected = vi.fn();
  const front = createTcpServer({ pauseOnConnect: true }, async (socket) => {
    connected();
    await sleep(handshakeMs);
    api.emit('connection', socket);
  });
  await once(front.listen(0, '127.0.0.1'), 'listening');
  const heartbeat = setInterval(() => {
    for (const stream of streams)
      stream.write(formatServerEvent(undefined, { rows: [], removed: [], tasks: [] }));
  }, 100);
  onTestFinished(() => {
    clearInterval(heartbeat);
    front.close();
  });
  const { port } = front.address() as AddressInfo;
  const fingerprint = new X509Certificate(identity.cert).fingerprint256;
  return { member: { address: '127.0.0.1', port, fingerprint }, streams, connected };
}

/** Resolves as soon as the peer is online. */
async function follow({ member }: Awaited<ReturnType<typeof startPeer>>) {
  const setOffline = vi.fn();
  const peers = new Peers(
    partial<PeersParts>({
      node: 'pve1',
      identity,
      membership: { members: { nodes: { pve2: member } } },
      forwardingTokens: { issue: () => 'token' },
      resources: { keepNodes: vi.fn(), setNode: vi.fn(), changeNode: vi.fn(), setOffline },
      log: { info: vi.fn(), warn: vi.fn() },
    }),
  );
  peers.open();
  onTestFinished(() => peers.close());
  const isOnline = () => peers.isOnline('pve2');
  await expect.poll(isOnline, { timeout: 12_000 }).toBe(true);
  return { isOnline, setOffline };
}

test.each([
  ['a slow TLS handshake', { handshakeMs: 5200 }],
  ['a slow first response', { responseMs: 4000 }],
])('connects at the first attempt to a peer with %s', async (_, options) => {
  const peer = await startPeer(options);
  await follow(peer);
  expect(peer.connected).toHaveBeenCalledOnce();
});

test('reports a silent peer as offline and replaces its connection, as after a reset', async () => {
  const peer = await startPeer();
  const { isOnline, setOffline } = await follow(peer);
  peer.streams.clear();
  await expect.poll(() => setOffline.mock.calls, { timeout: 7000 }).toEqual([['pve2', 'silent']]);
  await expect.poll(isOnline, { timeout: 4000 }).toBe(true);
  expect(peer.connected).toHaveBeenCalledTimes(2);
});

test('keeps the connection after its own process has stalled', async () => {
  const peer = await startPeer();
  const { setOffline } = await follow(peer);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3600);
  await sleep(1000);
  expect(setOffline).not.toHaveBeenCalled();
  expect(peer.connected).toHaveBeenCalledOnce();
});

test('tolerates a longer silence on a slow CPU', async () => {
  vi.mocked(slowdown.cpuSlowdown).mockReturnValue(4);
  const peer = await startPeer();
  const { setOffline } = await follow(peer);
  peer.streams.clear();
  await sleep(4200);
  expect(setOffline).not.toHaveBeenCalled();
});

test('gives the handshake of a request more time on a slow CPU', async () => {
  vi.mocked(slowdown.cpuSlowdown).mockReturnValue(4);
  const { member } = await startPeer({ handshakeMs: 5200 });
  expect(await requestNode(member, { method: 'GET', url: '/', timeout: 30_000 })).toMatchObject({
    status: 200,
  });
});

test('ends a request at its own timeout while the handshake still has time', async () => {
  vi.mocked(slowdown.cpuSlowdown).mockReturnValue(20);
  const { member } = await startPeer({ handshakeMs: 4000 });
  const request = requestNode(member, { method: 'GET', url: '/', timeout: 200 });
  await expect(Promise.race([request, sleep(3000)])).rejects.toThrow('no answer within 0.2 s');
});
