/** The lab's nodes: how they are wired, started and joined. Facts stand in the data folders and the kernel, none are kept twice. */
import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { readTextIfPresent, writeFileAtomic } from '@ryokan/server/host/files.ts';
import { dataPaths } from '@ryokan/server/host/paths.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { inProject, Problem } from '../terminal.ts';
import { removeControlGroups } from './lab-control-groups.ts';
import { Machine } from './lab-machine.ts';

export const usualCount = 3;
/** Nodes that start at the same time: each needs some seconds of a processor. */
const startedAtOnce = 3;
export type NodeState = 'running' | 'cut' | 'off';

/** In a network of its own, so it meets no address of the host. */
export const addressOf = (name: string): string => `10.99.0.${name.replace(/^pve/, '')}`;
const apiPort = 8006;
/** The socket of a node's watchdog, see lab-watchdog.ts. */
export const watchdogOf = (folder: string, name: string): string => join(folder, `${name}.watchdog`);

export class LabNode {
  readonly data: string;
  private readonly machine: Machine;
  private readonly portFile: string;

  constructor(
    readonly name: string,
    private readonly folder: string,
    private readonly network: Machine,
  ) {
    this.data = join(folder, name);
    this.machine = new Machine(name, folder);
    this.portFile = join(folder, `${name}.port`);
  }

  /** Its address on the host's loopback; null before its first start. */
  get url(): string | null {
    const port = readTextIfPresent(this.portFile);
    return port === undefined ? null : `https://127.0.0.1:${port.trim()}`;
  }

  get isOn(): boolean {
    return this.machine.process !== undefined;
  }

  async state(): Promise<NodeState> {
    if (!this.machine.process) return 'off';
    const [link] = JSON.parse(await this.network.ip('-json', 'link', 'show', this.name)) as {
      flags: string[];
    }[];
    return link?.flags.includes('UP') ? 'running' : 'cut';
  }

  /** Machine, network and node; resolves when the node serves. */
  async start(): Promise<void> {
    await this.machine.switchOn();
    await this.plugIn();
    await this.openWay();
    await this.openWatchdog();
    const settings = [
      ...['--node', this.name, '--listen', '0.0.0.0', '--port', String(apiPort)],
      ...['--watchdog', watchdogOf(this.folder, this.name)],
    ];
    await this.machine.run(
      inProject('ryokan'),
      ['up', '--detach', '--data', this.data, ...settings],
      600_000,
    );
  }

  async cutPower(): Promise<void> {
    await this.machine.cutPower();
    // The next start is a boot, after which guests start by themselves; the host's own boot stays the same.
    rmSync(join(dataPaths(this.data).run, 'boot-id'), { force: true });
    removeControlGroups(dataPaths(this.data), this.name);
    // The kernel takes its time to remove the network of ended processes; the name is needed for the next start.
    if (this.network.process) await this.network.ip('link', 'delete', this.name).catch(() => undefined);
  }

  async setCable(state: 'up' | 'down'): Promise<void> {
    await this.network.ip('link', 'set', this.name, state);
  }

  /** Runs the command line client on this node; `input` answers its question for a secret. */
  async cli(args: readonly string[], input?: string): Promise<string> {
    const program = [inProject('dist', 'cli.cjs'), ...args, '--data', this.data];
    const options = { timeout: 120_000, ...(input === undefined ? {} : { input }) };
    return (await run(process.execPath, program, options)).stdout;
  }

  /** Joins the cluster of `member`; `options` of `pvecm add` beside those that name it. */
  async join(member: LabNode, ...options: readonly string[]): Promise<void> {
    const made = await member.cli(['pvecm', 'token', '--output-format', 'json']);
    const { token, hostname, fingerprint } = JSON.parse(made) as Record<string, string>;
    const words = ['pvecm', 'add', String(hostname), '--fingerprint', String(fingerprint)];
    await this.cli([...words, ...options, '--join-token'], `${token}\n`);
  }

  /** A bridge as on every node of a book, so that guests of different nodes reach each other. */
  private async plugIn(): Promise<void> {
    const { network, machine, name } = this;
    const peer = ['peer', 'name', 'eth0', 'netns', String(machine.process?.pid)];
    await network.ip('link', 'add', name, 'type', 'veth', ...peer);
    await network.ip('link', 'set', name, 'master', 'switch', 'up');
    // The same after each start, as a real network interface has it: the others remember it for a while.
    const address = `02:00:00:00:00:${name.replace(/^pve/, '').padStart(2, '0')}`;
    await machine.ip('link', 'add', 'vmbr0', 'address', address, 'type', 'bridge');
    await machine.ip('link', 'set', 'eth0', 'master', 'vmbr0', 'up');
    await machine.ip('address', 'add', `${addressOf(name)}/24`, 'dev', 'vmbr0');
    await machine.ip('link', 'set', 'vmbr0', 'up');
  }

  /** From a port of the host's loopback, the same after each start, into the node; see lab-relay.ts. */
  private async openWay(): Promise<void> {
    const server = createServer();
    server.listen(Number(readTextIfPresent(this.portFile) ?? 0), '127.0.0.1');
    await once(server, 'listening');
    const address = server.address();
    if (typeof address === 'object' && address) await writeFileAtomic(this.portFile, `${address.port}\n`);
    const [first, ...rest] = this.machine.prefix;
    const relay = spawn(first, [...rest, process.execPath, helper('lab-relay')], helperOptions);
    relay.send({ host: addressOf(this.name), port: apiPort }, server);
    await untilReady(relay, `the way to ${this.name} does not open`);
    server.close();
  }

  private async openWatchdog(): Promise<void> {
    const command = [helper('lab-watchdog'), this.folder, this.name];
    const watchdog = spawn(process.execPath, command, helperOptions);
    await untilReady(watchdog, `the watchdog of ${this.name} does not start`);
  }
}

const helper = (name: string): string => inProject('dist', 'scripts', `${name}.js`);
const helperOptions = {
  cwd: '/',
  detached: true,
  stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
} satisfies SpawnOptions;

async function untilReady(child: ChildProcess, problem: string): Promise<void> {
  const answer = await Promise.race([once(child, 'message'), once(child, 'exit')]);
  if (answer[0] !== 'ready') throw new Problem(problem);
  child.unref();
}

export class LabCluster {
  readonly nodes: readonly LabNode[];
  /** The switch between the nodes. */
  private readonly network: Machine;

  /** `count`: of a new lab; one that is there has the nodes that it has. */
  constructor(
    readonly folder: string,
    count = usualCount,
  ) {
    this.network = new Machine('switch', folder);
    const size = namesIn(folder).filter((name) => /^pve\d+$/.test(name)).length || count;
    this.nodes = Array.from(
      { length: size },
      (_, index) => new LabNode(`pve${index + 1}`, folder, this.network),
    );
  }

  /** Resolves when all of them serve. */
  async start(): Promise<void> {
    await this.startNetwork();
    for (let at = 0; at < this.nodes.length; at += startedAtOnce) {
      const nodes = this.nodes.slice(at, at + startedAtOnce);
      const starts = await Promise.allSettled(nodes.map((node) => node.start()));
      for (const start of starts) if (start.status === 'rejected') throw start.reason;
    }
  }

  /** It ends with the host, and the nodes' first start after that makes it again. */
  async startNetwork(): Promise<void> {
    if (this.network.process) return;
    await this.network.switchOn();
    await this.network.ip('link', 'add', 'switch', 'type', 'bridge');
    await this.network.ip('link', 'set', 'switch', 'up');
  }

  /** As a person would: one node creates the cluster, the others join with a token. */
  async join(): Promise<void> {
    const [first, ...others] = this.nodes;
    if (!first) return;
    await first.cli(['pvecm', 'create', 'lab']);
    for (const node of others) await node.join(first);
    await untilVoting(first);
  }

  /** Of admin@pve; null when somebody has set another one. */
  get password(): string | null {
    const file = dataPaths(this.nodes[0]?.data ?? '').initialPassword;
    return readTextIfPresent(file)?.trim() ?? null;
  }

  async remove(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.cutPower()));
    await this.network.cutPower();
    rmSync(this.folder, { recursive: true, force: true });
  }
}

/** Nodes get their votes one after the other in the background; before the last one the loss of a node could stop the others. */
async function untilVoting(node: LabNode): Promise<void> {
  const rows = async (path: string) =>
    JSON.parse(await node.cli(['pvesh', 'get', path, '--output-format', 'json'])) as Record<
      string,
      unknown
    >[];
  const wanted = (await rows('/cluster/config/nodes')).filter(({ quorum_votes: votes }) => Number(votes) > 0);
  for (const end = Date.now() + 60_000; ; await sleep(200)) {
    const voters = await rows('/cluster/config/voters');
    if (voters.filter(({ started }) => started === 1).length >= wanted.length) return;
    if (Date.now() > end)
      throw new Problem(`only ${voters.length} of ${wanted.length} nodes have a vote after 60 s`);
  }
}

function namesIn(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch {
    return [];
  }
}
