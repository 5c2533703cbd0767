/**
 * Connects, starts and joins the nodes of the lab. All state is read from the data directories and the kernel
 * instead of being stored a second time.
 */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, readdirSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { basename, dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '@ryokan/api/errors.ts';
import { every } from '@ryokan/server/host/every.ts';
import { readTextIfPresent, writeFileAtomic } from '@ryokan/server/host/files.ts';
import { installedPath } from '@ryokan/server/host/install-layout.ts';
import { labWatchdogSuffix } from '@ryokan/server/host/node-settings.ts';
import { dataPaths } from '@ryokan/server/host/paths.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { launch } from '@ryokan/server/host/process/launch.ts';
import { note, Problem } from '../terminal.ts';
import { cephFolderOf, mountCephFolders } from './lab-ceph.ts';
import { removeControlGroups, thawControlGroups } from './lab-control-groups.ts';
import { Machine } from './lab-machine.ts';
import { NodeNetwork, spareInterfaces } from './lab-network.ts';
import { addressOf, apiPort, hostNumberOf, secondSiteNode, siteDelayMs, switchOf } from './lab-sites.ts';

export { addressOf };

export const defaultLabNodeCount = 3;
/** Limited because each starting node needs several seconds of CPU time. */
const maxConcurrentStarts = 3;
export type NodeState = 'running' | 'cut' | 'off';

/** Returns the path of a node's watchdog socket, see bin/lab-watchdog.ts. */
export const watchdogOf = (folder: string, name: string): string =>
  join(folder, `${name}${labWatchdogSuffix}`);

/** Returns the URL on the host's loopback interface if `data` is the data folder of a lab node. */
export function labUrlOf(data: string): string | undefined {
  const folder = dirname(data);
  if (!/^pve\d+$/.test(basename(data)) && basename(data) !== secondSiteNode) return undefined;
  return new LabNode(basename(data), folder).url ?? undefined;
}

export class LabNode {
  readonly data: string;
  readonly ownNetwork: NodeNetwork;
  private readonly machine: Machine;
  private readonly network: Machine;
  private readonly portFile: string;

  constructor(
    readonly name: string,
    private readonly folder: string,
  ) {
    this.network = switchOf(folder, name);
    this.data = join(folder, name);
    this.machine = new Machine(name, folder);
    this.ownNetwork = new NodeNetwork(folder, this.machine, addressOf(name));
    this.portFile = join(folder, `${name}.port`);
  }

  /** URL of the node on the host's loopback interface, or null before its first start. */
  get url(): string | null {
    const port = readTextIfPresent(this.portFile);
    return port === undefined ? null : `https://127.0.0.1:${port.trim()}`;
  }

  /** Initial password of admin@pve, or null if it has been changed. */
  get password(): string | null {
    return readTextIfPresent(dataPaths(this.data).initialPassword)?.trim() ?? null;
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

  /** Starts the machine, its network and the daemon. Resolves when the node is ready. */
  async start(): Promise<void> {
    await this.switchOn();
    await this.ownNetwork.run(installedPath('ryokan'), this.upArguments, 600_000);
  }

  /** Starts the machine and its network, but not the daemon. */
  async switchOn(): Promise<void> {
    await this.machine.switchOn();
    await this.ownNetwork.mount();
    await mountCephFolders(this.folder, this.machine);
    await this.plugIn();
    await this.startRelay();
    await this.startWatchdog();
  }

  /** The arguments of `ryokan` that start the daemon on this machine. */
  get upArguments(): string[] {
    return [
      ...['up', '--detach', '--data', this.data],
      ...['--node', this.name, '--listen', '0.0.0.0', '--port', String(apiPort)],
      ...['--watchdog', watchdogOf(this.folder, this.name)],
    ];
  }

  async cutPower(): Promise<void> {
    // Disconnect first. The kernel closes the TCP connections of killed processes, which would tell the other nodes
    // about a failure that they must detect on their own. The link is missing if the node is off.
    if (this.network.process) await this.setCable('down').catch(() => undefined);
    // By the first thaw, the kernel has sent SIGKILL to all processes of the machine.
    const thawing = every('the thaw of killed containers', 500, () =>
      thawControlGroups(dataPaths(this.data), this.name),
    );
    await this.machine.cutPower().finally(thawing.stop);
    // Make the next start look like a reboot, so that guests start automatically. The host's boot ID does not
    // change.
    for (const name of ['boot-id', 'fenced-boot'])
      rmSync(join(dataPaths(this.data).run, name), { force: true });
    removeControlGroups(dataPaths(this.data), this.name);
    // Delete the links explicitly. The kernel removes a dead network namespace lazily, and the next start
    // needs the names.
    if (!this.network.process) return;
    const deletions = this.cables.map(({ port }) => this.network.ip('link', 'delete', port));
    await Promise.allSettled(deletions);
  }

  /** Copies the logs of Ryokan and Ceph. Does not throw, so that a full disk cannot prevent removing the lab. */
  saveLogs(target: string): void {
    try {
      for (const logs of [dataPaths(this.data).log, join(cephFolderOf(this.folder, this.name), 'log')])
        if (existsSync(logs)) cpSync(logs, target, { recursive: true });
    } catch (error) {
      note(`warning: some logs of ${this.name} were not saved in ${target}: ${messageOf(error)}`);
    }
  }

  async setCable(state: 'up' | 'down'): Promise<void> {
    await this.network.ipBatch(this.cables.map(({ port }) => `link set ${port} ${state}`));
  }

  /** Each cable connects an interface of the node with a port of a switch. */
  private get cables(): { iface: string; port: string; bridge: string }[] {
    return [
      { iface: 'eth0', port: this.name, bridge: 'switch' },
      ...spareInterfaces.map((iface) => ({
        iface,
        port: `${this.name}-${iface}`,
        bridge: `switch-${iface}`,
      })),
    ];
  }

  /** Runs the CLI on this node. `input` is passed on stdin to answer a prompt for a secret. */
  async cli(args: readonly string[], input?: string, timeout = 120_000): Promise<string> {
    const program = [installedPath('cli.cjs'), ...args, '--data', this.data];
    const options = { timeout, ...(input === undefined ? {} : { input }) };
    return (await run(process.execPath, program, options)).stdout;
  }

  /** Joins the cluster of `member`. `options` are additional arguments for `pvecm add`. */
  async join(member: LabNode, ...options: readonly string[]): Promise<void> {
    const output = await member.cli(['pvecm', 'token', '--output-format', 'json']);
    const { token, hostname, fingerprint } = JSON.parse(output) as Record<string, string>;
    const words = ['pvecm', 'add', String(hostname), '--fingerprint', String(fingerprint)];
    await this.cli([...words, ...options, '--join-token'], `${token}\n`);
  }

  /**
   * Connects the node to the lab's switch through the usual vmbr0 bridge, so that guests on different nodes
   * can reach each other.
   */
  private async plugIn(): Promise<void> {
    const { network, machine, name } = this;
    // Use stable MAC addresses like real NICs, because the other nodes cache them.
    const mac = (index: number) => `02:00:00:00:0${index}:${hostNumberOf(name).padStart(2, '0')}`;
    await network.ipBatch(
      this.cables.flatMap(({ iface, port, bridge }, index) => [
        `link add ${port} type veth peer name ${iface} address ${mac(index)} netns ${machine.process?.pid}`,
        `link set ${port} master ${bridge} up`,
      ]),
    );
    if (this.ownNetwork.isChanged) {
      // As at a real boot, an interface that fails does not keep the node from starting.
      await this.ownNetwork.run('ifup', ['--all'], 60_000).catch((error: unknown) => note(messageOf(error)));
      return;
    }
    // This has the same result as ifupdown2, which takes much longer to start.
    await machine.ipBatch([
      `link add vmbr0 address ${mac(0)} type bridge`,
      'link set eth0 master vmbr0 up',
      `address add ${addressOf(name)}/24 dev vmbr0`,
      'link set vmbr0 up',
    ]);
  }

  /**
   * Forwards a port on the host's loopback interface to the node. The port stays the same across restarts.
   * See bin/lab-relay.ts.
   */
  private async startRelay(): Promise<void> {
    const server = createServer();
    server.listen(Number(readTextIfPresent(this.portFile) ?? 0), '127.0.0.1');
    await once(server, 'listening');
    const address = server.address();
    if (typeof address === 'object' && address) await writeFileAtomic(this.portFile, `${address.port}\n`);
    const [first, ...rest] = this.machine.prefix;
    const relay = launch(
      first,
      [...rest, process.execPath, installedPath('lab-relay.js')],
      helperOptions,
    ).child;
    relay.send({ host: addressOf(this.name), port: apiPort }, server);
    await waitForHelperReady(relay, `the way to ${this.name} does not open`);
    server.close();
  }

  private async startWatchdog(): Promise<void> {
    const command = [installedPath('lab-watchdog.js'), this.folder, this.name];
    const watchdog = launch(process.execPath, command, helperOptions).child;
    await waitForHelperReady(watchdog, `the watchdog of ${this.name} does not start`);
  }
}

const helperOptions = { env: process.env, files: ['ipc'], ref: true } as const;

async function waitForHelperReady(child: ChildProcess, problem: string): Promise<void> {
  const result = await Promise.race([once(child, 'message'), once(child, 'exit')]);
  if (result[0] !== 'ready') throw new Problem(problem);
  child.unref();
  // nsenter keeps its copy of the channel open after the helper has disconnected.
  child.channel?.unref();
}

/** `near` are the nodes on this switch, and `far` those of the other site. */
async function startSwitch(folder: string, near: readonly string[], far: readonly string[]): Promise<void> {
  const machine = switchOf(folder, near[0] ?? '');
  if (machine.process) return;
  await machine.switchOn();
  const bridges = ['switch', ...spareInterfaces.map((iface) => `switch-${iface}`)];
  await machine.ipBatch(bridges.map((name) => `link add ${name} up type bridge`));
  if (far.length === 0) return;
  await machine.ipBatch([
    // Otherwise the bridge would take the MAC address of a port, and change it when that node is switched off.
    'link set switch address 02:00:00:00:ff:ff',
    ...far.map((node) => `address add ${addressOf(node)}/24 dev switch`),
  ]);
  const [first, ...rest] = machine.prefix;
  const command = [process.execPath, installedPath('lab-site-link.js'), folder, near.join(), far.join()];
  const link = launch(first, [...rest, ...command], helperOptions).child;
  await waitForHelperReady(link, 'the link between the sites does not open');
}

export class LabCluster {
  readonly nodes: readonly LabNode[];

  /** `count` is the number of nodes for a new lab. An existing lab keeps its nodes. */
  constructor(
    readonly folder: string,
    count = defaultLabNodeCount,
  ) {
    const size = namesIn(folder).filter((name) => /^pve\d+$/.test(name)).length || count;
    this.nodes = Array.from({ length: size }, (_, index) => new LabNode(`pve${index + 1}`, folder));
  }

  /** The standalone node at the second site, if the lab has one. */
  get secondSite(): LabNode | undefined {
    return siteDelayMs(this.folder) === undefined ? undefined : new LabNode(secondSiteNode, this.folder);
  }

  /** The nodes of both sites. */
  get allNodes(): readonly LabNode[] {
    const { nodes, secondSite } = this;
    return secondSite ? [...nodes, secondSite] : nodes;
  }

  /** Starts all nodes and resolves when they are ready. */
  async start(): Promise<void> {
    await this.startNetwork();
    for (let at = 0; at < this.allNodes.length; at += maxConcurrentStarts) {
      const nodes = this.allNodes.slice(at, at + maxConcurrentStarts);
      const starts = await Promise.allSettled(nodes.map((node) => node.start()));
      for (const start of starts) if (start.status === 'rejected') throw start.reason;
    }
  }

  /** Starts the switches that are not running. After a host reboot, the first node to start recreates them. */
  async startNetwork(): Promise<void> {
    const main = this.nodes.map(({ name }) => name);
    if (!this.secondSite) return startSwitch(this.folder, main, []);
    await startSwitch(this.folder, main, [secondSiteNode]);
    await startSwitch(this.folder, [secondSiteNode], main);
  }

  /**
   * Forms the cluster as an administrator would. The first node creates it, and the others join with a token.
   * `configure` runs while the cluster is still promoting its voters.
   */
  async join(configure?: (first: LabNode) => Promise<void>): Promise<void> {
    const [first, ...others] = this.nodes;
    if (!first) return;
    await first.cli(['pvecm', 'create', 'lab']);
    for (const node of others) await node.join(first);
    await Promise.all([waitForVoters(first), configure?.(first)]);
  }

  /** Initial password of admin@pve, or null if it has been changed. */
  get password(): string | null {
    return this.nodes[0]?.password ?? null;
  }

  /** Saves the logs of the nodes in `logFolder` before it deletes them. */
  async remove(logFolder = process.env.RYOKAN_LAB_LOGS): Promise<void> {
    await Promise.all(this.allNodes.map((node) => node.cutPower()));
    for (const node of ['pve1', secondSiteNode]) await switchOf(this.folder, node).cutPower();
    if (logFolder)
      for (const node of this.allNodes) node.saveLogs(join(logFolder, basename(this.folder), node.name));
    rmSync(this.folder, { recursive: true, force: true });
  }
}

/**
 * Waits until all etcd voters have been promoted, which happens one at a time in the background. Until then,
 * losing one node could cost the cluster its quorum.
 */
async function waitForVoters(node: LabNode): Promise<void> {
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
