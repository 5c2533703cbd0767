/** A cluster of Debian 13 systems with systemd and the Ryokan package, on a switch in a private network namespace. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { Debian13 } from '../debian13/system.ts';
import { sleep, waitFor } from '../node/wait.ts';
import { installPackages, pvesh } from './installed-node.ts';

const addressOf = (number: number): string => `192.0.2.${number}`;

/** Creates the node's bridge, and a watchdog that accepts keepalives and never fires. */
const hardwareUnit = (number: number): string => `[Unit]
Before=ryokan.service ryokan-guests.service
[Service]
ExecStartPre=ip link add vmbr0 address 02:00:00:00:00:0${number} up type bridge
ExecStartPre=ip address add ${addressOf(number)}/24 dev vmbr0
ExecStart=node --eval "require('net').createServer((socket) => socket.resume()).listen('/run/watchdog.sock')"
ExecStartPost=sh -c "until [ -S /run/watchdog.sock ]; do sleep 0.1; done"
[Install]
WantedBy=multi-user.target
`;

export class SystemdCluster {
  /** The nodes pve1, pve2 and so on. */
  readonly nodes: Debian13[] = [];
  /** Names of the nodes in the order in which they have rebooted. */
  readonly reboots: string[] = [];
  #switch: ChildProcess | undefined;
  #isStopping = false;
  readonly #watchers: Promise<void>[] = [];

  /** `mounts` must have the result of `buildPackages` at /packages. A node that shuts down is started again. */
  async start(count: number, mounts: Readonly<Record<string, string>>): Promise<void> {
    const script = 'ip link add switch up type bridge; echo ready; exec cat';
    const holder = spawn('unshare', ['--net', 'sh', '-ec', script], { stdio: ['pipe', 'pipe', 'inherit'] });
    this.#switch = holder;
    await once(holder.stdout, 'data');
    for (let number = 1; number <= count; number++)
      this.nodes.push(
        await Debian13.start({ root: 'node', systemd: true, mounts, hostName: `pve${number}` }),
      );
    await Promise.all(this.nodes.map((system, index) => this.#install(system, index + 1)));
    await this.#formCluster();
    for (const [index, system] of this.nodes.entries())
      this.#watchers.push(this.#restartAfterShutdown(system, index + 1));
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await Promise.allSettled(this.#watchers);
    for (const system of this.nodes) await system.stop();
    this.#switch?.kill();
  }

  async #install(system: Debian13, number: number): Promise<void> {
    await system.run(['tee', '/etc/systemd/system/hardware.service'], { input: hardwareUnit(number) });
    await system.shell(`
      systemctl enable --now hardware
      ${installPackages}
      ryokan install-service --watchdog /run/watchdog.sock`);
    await this.#plugIn(system, number);
  }

  async #plugIn(system: Debian13, number: number): Promise<void> {
    // The cable of the previous boot disappears with its namespace, but not at once.
    const port = `port${number}-${this.reboots.length}`;
    const ip = (...args: string[]) =>
      run('nsenter', [`--target=${this.#switch?.pid}`, '--net', 'ip', ...args]);
    await ip('link', 'add', port, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', String(system.pid));
    await ip('link', 'set', port, 'master', 'switch', 'up');
    await system.run(['ip', 'link', 'set', 'eth0', 'master', 'vmbr0', 'up']);
  }

  async #formCluster(): Promise<void> {
    const [first, ...others] = this.nodes;
    if (!first) return;
    await first.run(['pvecm', 'create', 'lab', '--link0', addressOf(1)]);
    for (const [index, system] of others.entries()) {
      const { stdout } = await first.run(['pvecm', 'token', '--output-format', 'json']);
      const { token, fingerprint } = JSON.parse(stdout) as { token: string; fingerprint: string };
      const options = ['--link0', addressOf(index + 2), '--fingerprint', fingerprint, '--join-token'];
      await system.run(['pvecm', 'add', addressOf(1), ...options], { input: `${token}\n` });
    }
    const haveVotes = async () =>
      (await pvesh<{ started?: number }[]>(first, 'get', '/cluster/config/voters')).filter(
        ({ started }) => started,
      ).length === this.nodes.length;
    await waitFor(haveVotes, { timeout: 120, every: 1000, what: 'the votes of all nodes' });
  }

  async #restartAfterShutdown(system: Debian13, number: number): Promise<void> {
    for (; !this.#isStopping; await sleep(250)) {
      if (system.pid !== undefined) continue;
      this.reboots.push(`pve${number}`);
      await system.powerOff();
      await system.powerOn();
      await this.#plugIn(system, number);
    }
  }
}
