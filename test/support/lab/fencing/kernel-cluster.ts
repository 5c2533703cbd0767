/**
 * A cluster for the storages that need a kernel client. pve2 and pve3 are User-Mode Linux machines that run the whole
 * product with softdog and the shipped timeouts. pve1 is a node of `./ryokan lab` on this machine's kernel.
 */
import { cp, mkdir } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { addressOf, LabCluster, LabNode } from '@ryokan/admin/lab/lab-cluster.ts';
import { Machine } from '@ryokan/admin/lab/lab-machine.ts';
import { ensureSystemUsers } from '../../../../packages/server/src/host/process/users.ts';
import { newLabFolder } from '../../cluster/lab-folder.ts';
import { projectRoot } from '../../node/node.ts';
import { waitFor } from '../../node/wait.ts';
import { buildQuickFork } from '../kernel-lab.ts';
import { UserModeMachine } from './machine.ts';

/** Servers on this machine can listen here. */
export const switchAddress = '10.99.0.254';

/** `pvenode test-watchdog` passes, but would add the slow disk writes of this kernel to softdog's five seconds. */
const markWatchdogTested = `identity=$(cat /sys/class/watchdog/*/identity 2> /dev/null || true)
sed -i "1a \\"testedWatchdog\\": \\"$identity\\", \\"watchdogSeconds\\": 5," /var/lib/ryokan/node.json`;

export const secondsSince = (start: number): number => Math.round((performance.now() - start) / 100) / 10;
/** Prints the time in the format of the nodes' logs. */
export const note = (text: string): void =>
  void process.stdout.write(`${new Date().toISOString()} ${text}\n`);

export class KernelNode extends UserModeMachine {
  /** A script that runs at every boot before the daemon. */
  bootScript = '';

  async startDaemon(): Promise<void> {
    await this.sh(
      `${this.bootScript}
      export RYOKAN_HEALTH_ROUNDS=0 PATH=${join(process.execPath, '..')}:$PATH
      ${projectRoot}/dist/ryokan up --detach --node ${this.name} --listen 0.0.0.0 &> /run/up.log || ! cat /run/up.log`,
      300,
    );
  }

  /** Runs a command line of the CLI. */
  cli(words: string, input = ''): Promise<string> {
    return this.sh(`${process.execPath} ${projectRoot}/dist/cli.cjs ${words} <<< '${input}'`, 300);
  }

  /** Returns the number of writes that wait in the kernel for the block devices that match a pattern. */
  async queuedWrites(devices: string): Promise<number> {
    return Number(
      await this.sh(`awk '{ writes += $2 } END { print writes }' /sys/block/${devices}/inflight`),
    );
  }

  /** Waits until the machine has booted more often than `boots`, and starts the daemon. */
  async startAfterReset(boots: number): Promise<void> {
    await waitFor(() => this.boots > boots, { timeout: 120, what: `the reset of ${this.name}` });
    await this.startDaemon();
  }
}

interface GuestForecast {
  readonly vmid: number;
  readonly outcome: string;
  readonly seconds?: number;
  readonly 'outage-limit'?: number;
}

export class KernelCluster {
  readonly folder = newLabFolder();
  readonly shared = join(this.folder, 'shared');
  readonly network = new Machine('switch', this.folder);
  readonly pve1 = new LabNode('pve1', this.folder);
  readonly pve2 = new KernelNode(this.optionsOf('pve2', addressOf('pve2')));
  readonly pve3 = new KernelNode(this.optionsOf('pve3', addressOf('pve3')));
  private readonly kernelNodes = [this.pve2, this.pve3];
  private readonly lab = new LabCluster(this.folder, 1);

  optionsOf(name: string, address: string) {
    return { name, address, folder: this.folder, network: this.network };
  }

  async startSwitch(): Promise<void> {
    await ensureSystemUsers();
    await mkdir(this.shared, { recursive: true, mode: 0o755 });
    await this.lab.startNetwork();
    await this.network.ipBatch([
      // A bridge without its own address takes that of a port, and would change it when a cable is cut.
      'link set switch address 02:00:00:00:10:fe',
      `address add ${switchAddress}/24 dev switch`,
    ]);
  }

  /** Starts the nodes, forms the cluster and arms HA. */
  async startNodes(bootScript: string): Promise<void> {
    const quickFork = await buildQuickFork();
    const start = async (node: KernelNode) => {
      await node.start();
      node.bootScript = `${bootScript}\necho ${quickFork} > /etc/ld.so.preload`;
      await node.startDaemon();
      await node.sh(markWatchdogTested);
      note(`${node.name} is up`);
    };
    const create = this.pve1.start().then(() => this.pve1.cli(['pvecm', 'create', 'lab']));
    await Promise.all([create, ...this.kernelNodes.map(start)]);
    for (const node of this.kernelNodes) {
      const { token, hostname, fingerprint } = await this.json<Record<string, string>>('pvecm token');
      await node.cli(`pvecm add ${hostname} --fingerprint ${fingerprint} --join-token`, token);
      note(`${node.name} has joined`);
    }
    const hasVoters = async () =>
      (await this.json<{ started?: number }[]>('pvesh get /cluster/config/voters')).filter(
        ({ started }) => started === 1,
      ).length === 3;
    await waitFor(hasVoters, { timeout: 120, every: 1000, what: 'three voters' });
    await this.cli('ha-manager crm-command arm-ha --accept-single-link 1');
  }

  /** Runs a command line of the CLI on pve1, where it starts faster. */
  cli(words: string, ...rest: readonly string[]): Promise<string> {
    return this.pve1.cli([...words.split(' '), ...rest], undefined, 300_000);
  }

  async json<T>(words: string): Promise<T> {
    return JSON.parse(await this.cli(`${words} --output-format json`)) as T;
  }

  /**
   * Waits until the guests would fail over from the node, and would survive an outage of `outageLimit` seconds or, by
   * default, of any length. Returns the forecasts.
   */
  async waitForProtection(node: string, vmids: readonly number[], outageLimit?: number) {
    let guests: GuestForecast[] = [];
    const isProtected = async () => {
      ({ guests } = await this.json<{ guests: GuestForecast[] }>(
        `pvesh get /cluster/ha/what-if --node ${node}`,
      ));
      return vmids.every((vmid) =>
        guests.some(
          (one) => one.vmid === vmid && one.outcome === 'recovered' && one['outage-limit'] === outageLimit,
        ),
      );
    };
    await waitFor(isProtected, {
      timeout: 120,
      every: 2000,
      what: () => `protection: ${JSON.stringify(guests)}`,
    });
    note(
      `forecast for ${node}: ${guests.map(({ vmid, seconds }) => `${vmid} after ${seconds} s`).join(', ')}`,
    );
    return guests;
  }

  /** Separates all nodes from each other and from the storage, or connects them again. */
  async setSwitch(state: 'up' | 'down'): Promise<void> {
    await Promise.all([this.pve1, ...this.kernelNodes].map((node) => node.setCable(state)));
  }

  async remove(logFolder = process.env.RYOKAN_LAB_LOGS): Promise<void> {
    const saveLogs = async (node: KernelNode) => {
      const logs = join(this.shared, `${node.name}-logs`);
      await node.sh(`cp -r /var/lib/ryokan/log ${logs}; dmesg > ${logs}/kernel.log`, 20);
      await cp(logs, join(logFolder ?? '', basename(this.folder), node.name), { recursive: true });
    };
    if (logFolder) await Promise.allSettled(this.kernelNodes.map(saveLogs));
    await this.lab.remove(logFolder);
  }
}
