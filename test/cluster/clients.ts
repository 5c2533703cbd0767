/**
 * Test clients that concurrently read and update a few shared documents through all nodes, and record the
 * history of their calls.
 */
import type { Random } from '../stress/fuzz/random.ts';
import { type ApiSession, CallError, logIn } from '../support/node/api-session.ts';
import { formOf, jsonOf, type Parameters } from '../support/node/http-client.ts';
import { sleep } from '../support/node/wait.ts';
import type { Change, Creation, History, Read, Result } from './history.ts';

export interface Endpoint {
  readonly name: string;
  readonly url: string;
}

/**
 * Config documents that the test uses as compare-and-set registers. Each has a digest and a free-form
 * `description`.
 */
const registers = {
  options: { path: '/cluster/options', make: undefined },
  mapping: {
    path: '/cluster/mapping/usb/register',
    make: { id: 'register', map: 'id=1234:5678,node=pve1' },
  },
} as const;
type Register = keyof typeof registers;
const names = Object.keys(registers) as Register[];

const responseTimeoutMs = 6000;
/** Number of concurrent clients per node that update the registers. */
const callersPerNode = 2;

/** Uses a monotonic clock, so that changes to the system time have no effect. */
const now = (): number => performance.now();

interface RegisterValue {
  readonly description?: string;
  readonly digest: string;
}

export class Clients {
  readonly history: { changes: Change[]; reads: Read[]; creations: Creation[] } & History = {
    changes: [],
    reads: [],
    creations: [],
  };
  private readonly sessions = new Map<string, ApiSession>();
  private count = 0;
  private working = false;
  private workers: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly nodes: readonly Endpoint[],
    private readonly random: Random,
  ) {}

  async logIn(password: string): Promise<void> {
    for (const { name, url } of this.nodes) this.sessions.set(name, await logIn(url, 'admin@pve', password));
    // Create the documents first, because they have no digest until they exist.
    const first = this.session(this.nodes[0]?.name ?? '');
    await first.call('PUT', '/cluster/options', { keyboard: 'ja' });
    await first.call('POST', '/cluster/mapping/usb', registers.mapping.make);
  }

  close(): void {
    for (const session of this.sessions.values()) session.close();
  }

  /** Starts all clients. They run until `stop` is called. */
  start(): void {
    this.working = true;
    const callers = this.nodes.flatMap(({ name }) => Array.from({ length: callersPerNode }, () => name));
    this.workers = Promise.all([...callers.map((node) => this.change(node)), this.race()]);
  }

  /** Stops the clients. Resolves once every outstanding call has completed or timed out. */
  async stop(): Promise<void> {
    this.working = false;
    await this.workers;
  }

  /**
   * Waits until every node accepts a change and all nodes report the same state. Returns the elapsed time in
   * ms, or rejects after `limit` ms.
   */
  async converge(limit: number): Promise<number> {
    const begin = now();
    let state = '';
    const hasConverged = async (): Promise<boolean> => {
      for (const { name } of this.nodes) {
        const change = await this.readAndUpdate(name, 'options', 1000);
        state = `${name}: ${change?.reason ?? 'the value could not be read'}`;
        if (change?.outcome !== 'done') return false;
      }
      const shown = await Promise.all(this.nodes.map(({ name }) => this.readState(name, 1000)));
      state = `the nodes show ${shown.map((result) => JSON.stringify(result?.registers)).join(', ')}`;
      return new Set(shown.map((result) => (result ? textOf(result) : Math.random()))).size === 1;
    };
    while (!(await hasConverged())) {
      if (now() - begin > limit) throw new Error(`no agreement within ${limit} ms; ${state}`);
      await sleep(50);
    }
    return now() - begin;
  }

  /** Returns the registers and pools as seen by a node, or undefined if the node does not respond. */
  async readState(node: string, timeoutMs = responseTimeoutMs): Promise<Result | undefined> {
    const values = await Promise.all(names.map((register) => this.read(node, register, timeoutMs)));
    const pools = await this.call<{ poolid: string }[]>(node, 'GET', '/pools', {}, timeoutMs).catch(
      () => undefined,
    );
    if (!pools || values.some((value) => value === undefined)) return undefined;
    return {
      registers: Object.fromEntries(
        names.map((register, index) => [register, values[index]?.description ?? '']),
      ),
      names: new Set(pools.map(({ poolid }) => poolid)),
    };
  }

  private async change(node: string): Promise<void> {
    while (this.working) {
      const change = await this.readAndUpdate(node, this.random.pick(names), responseTimeoutMs);
      // Back off after a failure, because calls to a node that is down fail immediately.
      await sleep(change?.outcome === 'done' ? 5 : 50);
    }
  }

  /** Repeatedly tries to create the same pool through all nodes at once. */
  private async race(): Promise<void> {
    while (this.working) {
      const name = `pool${++this.count}`;
      await Promise.all(this.nodes.map((node) => this.create(node.name, name)));
      await sleep(100);
    }
  }

  /** Reads a register and updates it with a compare-and-set on the digest that was read. */
  private async readAndUpdate(
    node: string,
    register: Register,
    timeoutMs: number,
  ): Promise<Change | undefined> {
    const shown = await this.read(node, register, timeoutMs);
    if (!shown) return undefined;
    const to = `${node}-${++this.count}`;
    const begin = now();
    const { path } = registers[register];
    const change: Change = {
      register,
      node,
      from: shown.description ?? '',
      to,
      begin,
      ...(await this.outcome(node, 'PUT', path, { description: to, digest: shown.digest }, timeoutMs)),
      end: now(),
    };
    this.history.changes.push(change);
    return change;
  }

  private async read(
    node: string,
    register: Register,
    timeoutMs: number,
  ): Promise<RegisterValue | undefined> {
    const begin = now();
    const { path } = registers[register];
    const shown = await this.call<RegisterValue>(node, 'GET', path, {}, timeoutMs).catch(() => undefined);
    if (shown) this.history.reads.push({ register, node, value: shown.description ?? '', begin, end: now() });
    return shown;
  }

  private async create(node: string, name: string): Promise<void> {
    const begin = now();
    const outcome = await this.outcome(node, 'POST', '/pools', { poolid: name }, responseTimeoutMs);
    this.history.creations.push({ name, node, begin, ...outcome, end: now() });
  }

  private async outcome(
    node: string,
    verb: 'PUT' | 'POST',
    path: string,
    parameters: Parameters,
    timeoutMs: number,
  ): Promise<Pick<Change, 'outcome' | 'reason'>> {
    try {
      await this.call(node, verb, path, parameters, timeoutMs);
      return { outcome: 'done' };
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      const isRefused = error instanceof CallError && /modified configuration|already exists/.test(reason);
      return { outcome: isRefused ? 'refused' : 'unknown', reason };
    }
  }

  private async call<T>(
    node: string,
    method: 'GET' | 'PUT' | 'POST',
    path: string,
    parameters: Parameters,
    timeout: number,
  ): Promise<T> {
    const { client, headers } = this.session(node);
    const body =
      method === 'GET'
        ? {}
        : {
            headers: { ...headers, 'Content-Type': 'application/x-www-form-urlencoded' },
            body: formOf(parameters),
          };
    const response = await client.send(`/api2/json${path}`, { method, headers, timeout, ...body });
    if (response.status === 200) return jsonOf<T>(response).data;
    throw new CallError(`${method} ${path}`, response, {});
  }

  private session(node: string): ApiSession {
    const session = this.sessions.get(node);
    if (!session) throw new Error(`no session on ${node}`);
    return session;
  }
}

const textOf = ({ registers: values, names: pools }: Result): string =>
  JSON.stringify([values, [...pools].sort()]);
