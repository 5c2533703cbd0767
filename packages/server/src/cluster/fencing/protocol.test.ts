/**
 * Runs the real heartbeat code on a hostile network: messages are delayed, duplicated and lost in one direction,
 * etcd stalls and commits old requests, processes restart, and voters and deadlines change. No fence may commit
 * before the node's deadline and watchdog time have passed, and no deadline may be extended under a fence.
 *
 * @module-tag safety
 */
import { setImmediate as settle } from 'node:timers/promises';
import { expect, test } from 'vitest';
import type { TransactionRequest } from '../../config-store/etcd/wire.ts';
import { Fences } from './fences.ts';
import { Heartbeat } from './heartbeat.ts';
import { keys, put } from './keys.ts';
import { MemoryEtcd } from './memory-etcd.ts';
import { PeerLiveness } from './peer-liveness.ts';

const stepMs = 500;

class Node {
  beat = { deadline: 9, watchdog: 5 };
  /** The guard's deadline. */
  expiresAt = Number.NEGATIVE_INFINITY;
  liveness = new PeerLiveness();
  heartbeat: Heartbeat | undefined;

  constructor(
    readonly name: string,
    private readonly cluster: Cluster,
  ) {}

  get isRunning(): boolean {
    return this.cluster.time < this.expiresAt;
  }

  restart(): void {
    const { cluster, name } = this;
    const end = (at: bigint, ms: number) => Number(at / 1_000_000n) + ms;
    const extend = (at: bigint, ms: number) => {
      if (end(at, ms) > cluster.time) this.expiresAt = Math.max(this.expiresAt, end(at, ms));
    };
    const request = <Answer>(_path: string, body: object) =>
      new Promise<Answer>((resolve, reject) => {
        const whileAlive = (run: () => void) => () => (this.heartbeat === heartbeat ? run() : undefined);
        cluster.later(
          9000,
          whileAlive(() => reject('timeout')),
        );
        cluster.carry(name, 'etcd', () => {
          const response = cluster.etcd.transact(body as TransactionRequest) as Answer;
          cluster.carry(
            'etcd',
            name,
            whileAlive(() => resolve(response)),
          );
        });
      });
    this.liveness = new PeerLiveness(undefined, () => cluster.time);
    const heartbeat: Heartbeat = new Heartbeat({
      node: name,
      rules: () => ({ beat: this.beat, voters: cluster.voters }),
      liveness: this.liveness,
      client: () => ({ request }),
      clock: () => BigInt(cluster.time) * 1_000_000n,
      uptime: () => cluster.time,
      sendPacket: (peer, packet) => cluster.sendPacket(name, peer, packet),
      guard: {
        sent: extend,
        acknowledged: (at, ms) => (this.isRunning ? extend(at, ms) : heartbeat.expire()),
        limit: (at, ms) => {
          this.expiresAt = Math.min(this.expiresAt, end(at, ms));
        },
        thaw: extend,
        release: () => {},
        resign: () => {},
        fenced: () => void heartbeat.rejoin(),
        kill: () => {},
        log: () => {},
      },
    });
    this.heartbeat = heartbeat;
  }
}

class Cluster {
  time = 0;
  readonly etcd = new MemoryEtcd();
  readonly nodes: Node[];
  /** Returns the delay of each copy of a message that arrives. */
  delays: (from: string, to: string) => number[] = () => [0];
  #queue: { readonly at: number; readonly run: () => void }[] = [];

  constructor(
    names: string,
    public voters: string[] | undefined = [...names],
  ) {
    this.nodes = [...names].map((name) => new Node(name, this));
    for (const node of this.nodes) node.restart();
  }

  node = (name: string) => this.nodes.find((node) => node.name === name) as Node;
  #names = (has: (node: Node) => boolean) =>
    this.nodes.flatMap((node) => (has(node) ? node.name : [])).join('');
  fenced = () => this.#names(({ name }) => this.etcd.data.has(keys.fence(name)));
  running = () => this.#names(({ isRunning }) => isRunning);

  /** Drops the messages whose `FROM>TO` matches. */
  drop(pattern = /^$/): void {
    this.delays = (from, to) => (pattern.test(`${from}>${to}`.replace('etcd', '*')) ? [] : [0]);
  }

  later(ms: number, run: () => void): void {
    if (ms === 0) run();
    else this.#queue.push({ at: this.time + ms, run });
  }

  carry(from: string, to: string, deliver: () => void): void {
    for (const ms of this.delays(from, to)) this.later(ms, deliver);
  }

  sendPacket(from: string, to: string, packet: string): void {
    this.carry(from, to, () => {
      const response = this.node(to).heartbeat?.receive(packet);
      if (response !== undefined) this.sendPacket(to, from, response);
    });
  }

  async pass(seconds: number): Promise<this> {
    for (const end = this.time + seconds * 1000; this.time < end; this.time += stepMs) {
      const due = this.#queue.filter(({ at }) => at <= this.time);
      this.#queue = this.#queue.filter(({ at }) => at > this.time);
      for (const { run } of due) run();
      for (const { heartbeat } of this.nodes) {
        if (this.time % 1000 === 0) void heartbeat?.beat();
        void heartbeat?.fenceSilent();
      }
      await settle();
      for (const { name, expiresAt, beat } of [...this.fenced()].map(this.node))
        if (this.time < expiresAt + beat.watchdog * 1000)
          throw new Error(`${name} is fenced at ${this.time} ms, but its deadline is ${expiresAt}`);
    }
    return this;
  }
}

const start = (names = 'abc', voters = names) => new Cluster(names, [...voters]).pass(20);

test.each([
  ['three nodes', 'abc', 'abc'],
  ['two nodes and a witness', 'ab', 'abw'],
  ['one voter', 'ab', 'a'],
  ['nodes without a vote', 'abcdefg', 'abcde'],
])('keeps running without etcd, and fences a dead node in time: %s', async (_title, names, voters) => {
  const cluster = await start(names, voters);
  cluster.drop(/\*/);
  expect((await cluster.pass(40)).running()).toBe(names);
  cluster.drop();
  await cluster.pass(121);
  cluster.drop(/b/);
  expect((await cluster.pass(18)).fenced()).toBe('b');
});

test('fences most nodes if a majority of the voters is left', async () => {
  const cluster = await start('abcdefg', 'abcde');
  cluster.drop(/[d-g]/);
  expect((await cluster.pass(18)).fenced()).toBe('defg');
});

test('fences a node whose pings arrive, but which receives nothing', async () => {
  const cluster = await start();
  cluster.drop(/>c|c>\*/);
  expect((await cluster.pass(20)).fenced()).toBe('c');
});

test('keeps a promise when the only acknowledging peer restarts', async () => {
  const cluster = await start();
  cluster.drop(/c>[*a]/);
  expect((await cluster.pass(40)).running()).toBe('abc');
  cluster.node('b').restart();
  expect((await cluster.pass(15)).fenced()).toBe('');
  expect((await cluster.pass(4)).fenced()).toBe('c');
});

test('waits for an announced deadline and a slow watchdog', async () => {
  const cluster = await start();
  cluster.node('c').beat = { deadline: 60, watchdog: 9 };
  await cluster.pass(2);
  cluster.drop(/c/);
  expect((await cluster.pass(58)).running()).toBe('abc');
  expect((await cluster.pass(11)).fenced()).toBe('');
  expect((await cluster.pass(4)).fenced()).toBe('c');
});

test('fences nobody for 120 s after the quorum returns, also if a process restarts', async () => {
  const cluster = await start();
  cluster.drop(/./);
  expect((await cluster.pass(120)).running()).toBe('');
  cluster.drop(/c/);
  expect((await cluster.pass(60)).running()).toBe('ab');
  cluster.node('a').restart();
  expect((await cluster.pass(59)).fenced()).toBe('');
  expect((await cluster.pass(3)).fenced()).toBe('c');
});

test('ends the grace after a cold start on request', async () => {
  const cluster = await start();
  const request = async <Answer>(_path: string, body: object) =>
    cluster.etcd.transact(body as TransactionRequest) as Answer;
  const fences = new Fences(() => ({ request }), new PeerLiveness());
  cluster.drop(/c/);
  for (const name of 'ab') cluster.node(name).restart();
  expect((await cluster.pass(30)).fenced()).toBe('');
  await fences.endGrace();
  expect((await cluster.pass(2)).fenced()).toBe('c');
});

test('does not let repeated outages postpone the fence of a dead node forever', async () => {
  const cluster = await start();
  for (let outage = 0; outage < 3; outage++) {
    cluster.drop(/./);
    await cluster.pass(15);
    cluster.drop(/c/);
    await cluster.pass(50);
  }
  expect(cluster.fenced()).toBe('c');
});

test('fences without a peer that has ended its heartbeats, once its promises have expired', async () => {
  const cluster = await start();
  cluster.drop(/c>[*a]/);
  await (await cluster.pass(20)).node('b').heartbeat?.end('open');
  expect((await cluster.pass(18)).fenced()).toBe('c');
});

test('names a peer whose guard has died, and fences without it once its daemon has recorded that', async () => {
  const cluster = await start();
  const { liveness } = cluster.node('a');
  expect(liveness.fenceBlockers('c')).toEqual([]);
  for (const name of 'bc') cluster.node(name).heartbeat = undefined;
  expect((await cluster.pass(40)).fenced()).toBe('');
  expect(liveness.fenceBlockers('c')).toEqual(['b']);
  const request = async <Answer>(_path: string, body: object) =>
    cluster.etcd.transact(body as TransactionRequest) as Answer;
  await new Fences(() => ({ request }), liveness).recordEnd('b');
  expect((await cluster.pass(18)).fenced()).toBe('c');
});

test('counts no ping under old terms while new ones are unconfirmed', async () => {
  const cluster = await start('abcde', 'abc');
  cluster.voters = [...'cde'];
  cluster.drop(/\*>c|c>[de]/);
  await cluster.pass(1);
  cluster.drop(/c>[*de]/);
  expect((await cluster.pass(20)).fenced()).toBe('c');
});

test('has no grace after outages of single nodes', async () => {
  const cluster = await start();
  for (const name of 'abc') {
    cluster.drop(new RegExp(name));
    expect((await cluster.pass(18)).fenced()).toBe(name);
    cluster.drop();
    await cluster.pass(5);
  }
});

test('hides the deadline only while pings count', async () => {
  const cluster = await start();
  const deadline = () => cluster.node('a').liveness.beats.get('c')?.beat.deadline;
  expect(deadline()).toBeGreaterThan(1e8);
  cluster.voters = undefined;
  await cluster.pass(3);
  expect(deadline()).toBe(9);
  cluster.drop(/\*/);
  expect((await cluster.pass(9)).running()).toBe('');
});

test('ignores packets without a valid signature', async () => {
  const { heartbeat } = (await start()).node('a');
  const body = '{"node":"b","serial":999,"revision":99999,"deducted":0}';
  for (const packet of ['', body, 'A'.repeat(44) + body, 'é'.repeat(44) + body])
    expect(heartbeat?.receive(packet)).toBeUndefined();
});

const seeds = Array.from({ length: Number(process.env.RYOKAN_HA_RUNS ?? 250) / 50 }, (_, index) => index + 1);

test.each(seeds)(
  'never fences a node that may still run its guests (seed %i)',
  async (seed) => {
    let state = seed * 7919;
    const below = (limit: number) => {
      state = (state * 48_271) % 2_147_483_647;
      return state % limit;
    };
    const names = seed % 4 === 0 ? 'abcde' : 'abc';
    const cluster = await start(names);
    const ends = [...names, 'etcd'];
    const healthy = () => [0];
    const faults = [
      () => [],
      () => [],
      () => [below(9000)],
      () => [0, below(30_000)],
      () => (below(3) ? [] : [0]),
    ];
    for (let phase = 0; phase < 30; phase++) {
      const victim = cluster.nodes[below(names.length)] as Node;
      const pick = (from: string, to: string) =>
        below(10) < ([from, to].includes(victim.name) ? 8 : 1) ? faults[below(faults.length)] : healthy;
      const paths = new Map(ends.flatMap((from) => ends.map((to) => [from + to, pick(from, to)] as const)));
      cluster.delays = (from, to) => paths.get(from + to)?.() ?? [];
      for (let event = below(5); event >= 0; event--) {
        if (below(5) === 0) cluster.nodes[below(names.length)]?.restart();
        if (below(4) === 0) victim.beat = { deadline: below(3) ? 9 : 30, watchdog: 5 };
        if (below(6) === 0) cluster.voters = [...names].filter(() => below(4) > 0);
        // The grace must not hide a fault.
        cluster.etcd.transact({ compare: [], success: [put(keys.graceEnd, '')], failure: [] });
        await cluster.pass(1 + below(10));
      }
    }
    cluster.drop();
    expect((await cluster.pass(40)).running()).toBe(names);
  },
  60_000,
);
