import { beforeEach, expect, test } from 'vitest';
import type {
  Compare,
  KeyValue,
  RequestOperation,
  TransactionRequest,
  TransactionResponse,
} from '../../config-store/etcd/wire.ts';
import { decode, encode, toNumber } from '../../config-store/etcd/wire.ts';
import { Heartbeat } from './heartbeat.ts';
import { keys, limits, silenceLimit } from './keys.ts';
import { PeerLiveness } from './peer-liveness.ts';

/** A fake etcd backed by a map. All registered watchers see each change immediately. */
class Etcd {
  readonly data = new Map<string, { value: string; revision: number }>();
  readonly watchers = new Set<PeerLiveness>();
  private revision = 0;

  transact({ compare, success, failure }: TransactionRequest): TransactionResponse {
    const succeeded = compare.every((condition) => this.holds(condition));
    this.revision++;
    const responses = (succeeded ? success : failure).map((operation) => this.execute(operation));
    return { header: { revision: `${this.revision}` }, succeeded, responses };
  }

  private holds({ key, target, mod_revision }: Compare): boolean {
    const revision = this.data.get(decode(key))?.revision ?? 0;
    return revision === (target === 'CREATE' ? 0 : toNumber(mod_revision));
  }

  private execute(operation: RequestOperation) {
    if ('request_range' in operation) {
      const { key, range_end } = operation.request_range;
      if (range_end === undefined) return { response_range: { kvs: this.find(key) } };
      const found = [...this.data.keys()].filter((name) => name >= decode(key) && name < decode(range_end));
      return { response_range: { kvs: found.flatMap((name) => this.find(encode(name))) } };
    }
    if ('request_put' in operation) {
      const { key, value } = operation.request_put;
      this.data.set(decode(key), { value: decode(value), revision: this.revision });
      for (const watcher of this.watchers) for (const found of this.find(key)) watcher.see(found);
      return {};
    }
    const { key } = operation.request_delete_range;
    this.data.delete(decode(key));
    for (const watcher of this.watchers) watcher.forget(key);
    return {};
  }

  private find(key: string): KeyValue[] {
    const found = this.data.get(decode(key));
    return found
      ? [{ key, value: Buffer.from(found.value).toString('base64'), mod_revision: `${found.revision}` }]
      : [];
  }
}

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
    etcd: Etcd,
    clock: () => number,
  ) {
    this.liveness = new PeerLiveness(undefined, clock);
    etcd.watchers.add(this.liveness);
    this.heartbeat = new Heartbeat({
      node: name,
      beat: limits,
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
        sent: (at) => {
          this.guardMessages.push('sent');
          this.lastSent = Number(at / 1_000_000n);
        },
        fenced: (guests) => this.guardMessages.push(`fenced ${guests.join(' ')}`),
        log: () => {},
      },
    });
  }
}

const limit = silenceLimit(limits) / 1000;
let etcd: Etcd;
let nodes: [Node, Node, Node];
let time: number;

beforeEach(() => {
  time = 0;
  etcd = new Etcd();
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
