import { beforeEach, expect, test } from 'vitest';
import type { TransactionRequest } from '../../config-store/etcd/wire.ts';
import { Fences } from './fences.ts';
import { Heartbeat } from './heartbeat.ts';
import { keys, limits, put, silenceLimit } from './keys.ts';
import { MemoryEtcd } from './memory-etcd.ts';
import { claimKey } from './ownership-proof.ts';
import { PeerLiveness } from './peer-liveness.ts';

const ignore = () => {};
const silentGuard = {
  sent: ignore,
  acknowledged: ignore,
  limit: ignore,
  thaw: ignore,
  release: ignore,
  resign: ignore,
  kill: ignore,
  fenced: ignore,
  log: ignore,
};

/** A simulated node and its guard, from the heartbeat process's point of view. */
class Node {
  readonly liveness: PeerLiveness;
  readonly heartbeat: Heartbeat;
  readonly guardMessages: string[] = [];
  isPartitioned = false;
  /** Its heartbeats reach etcd, but the responses are lost. */
  losesResponses = false;
  /** Send time in ms of the last successful heartbeat, as reported to the guard. */
  lastSent = 0;

  constructor(
    readonly name: string,
    etcd: MemoryEtcd,
    clock: () => number,
  ) {
    this.liveness = new PeerLiveness(undefined, clock);
    etcd.watchers.add(this.liveness);
    this.heartbeat = new Heartbeat({
      node: name,
      rules: () => ({ beat: limits }),
      sendPacket: () => {},
      liveness: this.liveness,
      client: () => ({
        request: async <Answer>(_path: string, body: object) => {
          if (this.isPartitioned) throw new Error('no answer');
          const response = etcd.transact(body as TransactionRequest) as Answer;
          if (this.losesResponses) throw new Error('no answer');
          return response;
        },
      }),
      clock: () => BigInt(clock()) * 1_000_000n,
      uptime: clock,
      guard: {
        ...silentGuard,
        sent: (at) => {
          this.guardMessages.push('sent');
          this.lastSent = Number(at / 1_000_000n);
        },
        fenced: (guests) => this.guardMessages.push(`fenced ${guests.join(' ')}`),
      },
    });
  }
}

const limit = silenceLimit(limits) / 1000;
let etcd: MemoryEtcd;
let nodes: [Node, Node, Node];
let time: number;

beforeEach(() => {
  time = 0;
  etcd = new MemoryEtcd();
  const make = (name: string) => new Node(name, etcd, () => time);
  nodes = [make('pve1'), make('pve2'), make('pve3')];
});

async function seconds(count: number): Promise<void> {
  for (let second = 0; second < count; second++) {
    for (const { heartbeat } of nodes) {
      await heartbeat.beat();
      await heartbeat.fenceSilent();
    }
    time += 1000;
  }
}
const fenced = () => [...etcd.data.keys()].filter((key) => key.includes('/fence/'));

test('the silence limit is the guard deadline plus the watchdog timeout plus a margin', () => {
  expect(limit).toBe(16);
});

test('fences a silent node only after the silence limit, and lets it rejoin once its guests are gone', async () => {
  const [node1, node2] = nodes;
  node2.heartbeat.guard('100 101');
  await seconds(5);
  expect(fenced()).toEqual([]);
  node2.isPartitioned = true;
  await seconds(limit - 1);
  expect(fenced()).toEqual([]);
  await seconds(2);
  expect(fenced()).toEqual([keys.fence('pve2')]);
  expect([...node1.liveness.guarded('pve2')]).toEqual([100, 101]);

  node2.isPartitioned = false;
  node2.guardMessages.length = 0;
  await seconds(2);
  // The node may not run HA guests until its guard confirms that the old ones are gone.
  expect(node2.guardMessages).toEqual(['fenced 100 101', 'fenced 100 101']);
  await node2.heartbeat.rejoin();
  expect(fenced()).toEqual([]);
  expect(node2.guardMessages.at(-1)).toBe('sent');
  await seconds(1);
  expect(node1.liveness.guarded('pve2').has(100)).toBe(true);
});

test("a node that stops receiving heartbeat responses is fenced soon after its guard's deadline", async () => {
  const [, node2] = nodes;
  await seconds(5);
  node2.losesResponses = true;
  await seconds(6);
  node2.isPartitioned = true;
  await seconds(limit - 5);
  expect(fenced()).toEqual([]);
  await seconds(2);
  expect(fenced()).toEqual([keys.fence('pve2')]);
  expect(time).toBeGreaterThanOrEqual(node2.lastSent + limit * 1000);
});

test("heartbeats that arrive after the guard's deadline do not delay fencing", async () => {
  const [, node2] = nodes;
  await seconds(5);
  node2.losesResponses = true;
  await seconds(13);
  node2.isPartitioned = true;
  expect(fenced()).toEqual([]);
  await seconds(limit - 13 + 3);
  expect(fenced()).toEqual([keys.fence('pve2')]);
});

test('fences no node after a cluster-wide outage', async () => {
  await seconds(5);
  for (const node of nodes) node.isPartitioned = true;
  await seconds(60);
  for (const node of nodes) node.isPartitioned = false;
  await seconds(10);
  expect(fenced()).toEqual([]);
});

test('counts a heartbeat delayed by an election from its send time', async () => {
  const [node1, node2] = nodes;
  await seconds(5);
  etcd.watchers.clear();
  node2.losesResponses = true;
  await node2.heartbeat.beat();
  const sent = time;
  node2.isPartitioned = true;
  time += 3500;
  await node1.heartbeat.beat();
  const counted = node1.liveness.beats.get('pve2')?.at ?? 0;
  expect(counted).toBeGreaterThanOrEqual(sent);
  expect(counted).toBeLessThan(sent + 100);
});

test("a guard's deadline never starts later than the peers' timer, even when responses are lost", async () => {
  const [node1, node2] = nodes;
  for (let round = 0; round < 300; round++) {
    // An arbitrary but deterministic pattern of lost responses.
    node2.losesResponses = (round * 7919) % 11 < 7;
    await seconds(1);
    const counted = node1.liveness.beats.get('pve2')?.at ?? 0;
    expect(node2.lastSent).toBeLessThanOrEqual(counted);
  }
  expect(fenced()).toEqual([]);
});

test('a stuck watch neither fences a live node nor delays fencing a dead one', async () => {
  const [node1, node2, node3] = nodes;
  await seconds(2);
  etcd.watchers.clear();
  await seconds(limit + 5);
  expect(fenced()).toEqual([]);
  expect(
    [node1, node2, node3].every(({ guardMessages: heard }) => heard.every((line) => line === 'sent')),
  ).toBe(true);
  node2.isPartitioned = true;
  await seconds(limit + 2);
  expect(fenced()).toEqual([keys.fence('pve2')]);
});

test("end('fenced') marks the node as fenced immediately, while end('open') never leads to fencing", async () => {
  const [node1, node2, node3] = nodes;
  node2.heartbeat.guard('100');
  node3.heartbeat.guard('100');
  await seconds(2);
  expect(await node2.heartbeat.end('fenced')).toBe(true);
  expect(await node3.heartbeat.end('open')).toBe(true);
  expect(fenced()).toEqual([keys.fence('pve2')]);
  expect(node1.liveness.guarded('pve2').has(100)).toBe(true);
  await seconds(limit * 2);
  expect(fenced()).toEqual([keys.fence('pve2')]);
  expect(node1.liveness.guarded('pve3').size).toBe(0);
});

test('end() fails and heartbeats continue when etcd does not respond', async () => {
  const [node1] = nodes;
  await seconds(1);
  node1.isPartitioned = true;
  expect(await node1.heartbeat.end('fenced')).toBe(false);
  node1.isPartitioned = false;
  node1.guardMessages.length = 0;
  await seconds(1);
  expect(node1.guardMessages).toEqual(['sent']);
});

test('stores the guarded guests again after a config restore has replaced etcd', async () => {
  const [node1, node2] = nodes;
  node2.heartbeat.guard('100');
  await seconds(2);
  etcd.clear();
  await seconds(1);
  expect([...node1.liveness.guarded('pve2')]).toEqual([100]);
});

test('a fence does not cover a guest whose epoch began after it', async () => {
  const [node1, node2] = nodes;
  const beginEpoch = (vmid: number) =>
    etcd.transact({ compare: [], success: [put(claimKey(vmid), '')], failure: [] });
  const request = async <Answer>(_path: string, body: object) =>
    etcd.transact(body as TransactionRequest) as Answer;
  const fences = new Fences(() => ({ request }), node1.liveness);
  const confirm = (vmid: number) => fences.confirm({ vmid, from: 'pve2', to: 'pve1' });
  node2.heartbeat.guard('100 101');
  beginEpoch(100);
  await seconds(2);
  node2.isPartitioned = true;
  await seconds(limit + 2);
  beginEpoch(101);
  expect(await confirm(100)).toBeUndefined();
  expect(await confirm(101)).toMatch(/after that node was fenced/);
  expect(await confirm(102)).toMatch(/did not know of it/);
  await fences.withdraw('pve2');
  expect(await confirm(100)).toMatch(/not fenced/);
});

test('a returning node cannot withdraw a fence that it has not seen, which would thaw its guests', async () => {
  const [, node2] = nodes;
  const request = async <Answer>(_path: string, body: object) =>
    etcd.transact(body as TransactionRequest) as Answer;
  node2.heartbeat.guard('100');
  await seconds(2);
  node2.isPartitioned = true;
  etcd.watchers.delete(node2.liveness);
  await seconds(limit + 2);
  await new Fences(() => ({ request }), node2.liveness).withdraw('pve2');
  const newGuard = new Node('pve2', etcd, () => time);
  await newGuard.heartbeat.beat();
  expect(newGuard.guardMessages).toEqual(['fenced 100']);
});

test('ends without a confirmation once the node has left its cluster', async () => {
  const [{ liveness }] = nodes;
  const parts = {
    node: 'pve1',
    rules: () => ({ beat: limits }),
    sendPacket: ignore,
    liveness,
    guard: silentGuard,
    clock: () => 0n,
    uptime: () => 0,
  };
  expect(await new Heartbeat({ ...parts, client: () => undefined }).end('open')).toBe(true);
});
