/**
 * A simulated host whose network config a test can change. It consists of:
 * - a network namespace with the real ifupdown2 and its own /etc
 * - an external network with a gateway
 * - a guest on the host's bridge
 *
 * Only the features of the host kernel are available, so VLANs and bonds are tested in the kernel lab.
 */
import { existsSync } from 'node:fs';
import { chmod, cp, mkdir, mkdtemp, readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { makeIfupdown2Runnable } from '@ryokan/admin/lab/lab-network.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { cachedAsset, testCacheDir } from '../images/asset-cache.ts';
import { type ApiSession, logIn } from '../node/api-session.ts';
import { projectRoot } from '../node/node.ts';
import { createNamespace, type NetworkNamespace } from './network-namespace.ts';
import { openPortRelay, type PortRelay } from './port-relay.ts';

/**
 * Command prefix that bind-mounts the machine's private directories over the host's directories. The mounts
 * apply only to that command.
 */
const privateMountsPrefix = [
  'sh',
  '-ec',
  `mount --bind "$1/etc" /etc
mount --bind "$1/run" /run
mkdir -p /run/network
if [ -e "$1/usr" ]; then
  mount -t overlay overlay -o "lowerdir=$1/usr:/usr" /usr
  mount -t overlay overlay -o "lowerdir=$1/var:/var/lib" /var/lib
  for name in dhcp NetworkManager; do mount --bind "$1/var/$name" "/var/lib/$name"; done
fi
PATH="$1/bin:$PATH"
shift
exec "$@"`,
  'sh',
];

/** Network config of the machine and of the external network. */
export interface NetworkPlan {
  /** Content of the machine's /etc/network/interfaces. */
  readonly interfaces: string;
  /** Ports connected to the external network. Their peer devices in that network are named out0, out1, … */
  readonly ports: readonly string[];
  /** `ip -batch` lines that configure the external network, whose gateway is 198.51.100.1. */
  readonly externalSetup: readonly string[];
  /** Shell script that attaches the guest's device veth900i0, as Ryokan would. */
  readonly connectGuest: string;
  /** IP address of the guest. */
  readonly guest: string;
  /** Debian packages to provide only to this machine, including any dependencies that the host lacks. */
  readonly packages?: readonly string[];
}

const interfaces = `# Written by hand
auto lo
iface lo inet loopback

iface eno1 inet manual

# Management
auto vmbr0
iface vmbr0 inet static
	address 198.51.100.10/24
	gateway 198.51.100.1
	bridge-ports eno1
	bridge-stp off
	bridge-fd 0
`;

export const onePort: NetworkPlan = {
  interfaces,
  ports: ['eno1', 'eno2'],
  // Leave the second port unplugged. Otherwise the machine and the external network could still reach each
  // other through it.
  externalSetup: ['address add 198.51.100.1/24 dev out0', 'link set out1 down'],
  connectGuest: 'ip link set veth900i0 master vmbr0 up',
  guest: '198.51.100.20/24',
};

/**
 * Downloads and extracts packages, and returns their directory. The packages are not installed, because they
 * would replace the test host's network manager.
 */
export async function packageFiles(names: readonly string[]): Promise<string> {
  const { stdout } = await run('apt-cache', ['show', '--no-all-versions', ...names]);
  const versions = [...stdout.matchAll(/^Version: (.*)$/gm)].map(([, version]) => version);
  return cachedAsset(testCacheDir(), {
    name: names[0] ?? '',
    inputs: { revision: 3, names, versions },
    async build(directory) {
      await run('apt-get', ['download', ...names], { cwd: directory, timeout: 120_000 });
      for (const name of (await readdir(directory)).filter((file) => file.endsWith('.deb')))
        await run('dpkg-deb', ['--extract', join(directory, name), directory]);
      // On an installed system, these directories are symlinks into /usr.
      for (const name of ['bin', 'sbin', 'lib'].filter((dir) => existsSync(join(directory, dir))))
        await cp(join(directory, name), join(directory, 'usr', name), { recursive: true });
      if (names.includes('ifupdown2')) makeIfupdown2Runnable(directory);
    },
  });
}

/** Puts the config of ifupdown2 into `folder`/etc and its commands into `folder`/bin. */
export async function provideIfupdown2(folder: string, interfaces: string): Promise<void> {
  const program = await packageFiles(['ifupdown2']);
  await cp(join(program, 'etc/network'), join(folder, 'etc/network'), { recursive: true });
  const settings = join(folder, 'etc/network/ifupdown2/ifupdown2.conf');
  const text = await readFile(settings, 'utf8');
  await writeFile(settings, text.replace(/^state_dir=.*/m, 'state_dir=/run/network/'));
  await writeFile(join(folder, 'etc/network/interfaces'), interfaces);
  await mkdir(join(folder, 'bin'));
  for (const name of ['ifup', 'ifdown', 'ifreload', 'ifquery'])
    await symlink(join(program, 'usr/share/ifupdown2/__main__.py'), join(folder, 'bin', name));
}

/**
 * Confirms the network change that is on trial. Like the Web UI, retries until the request uses a connection
 * that was opened after the change.
 */
export async function confirmNetworkChange(admin: ApiSession, code?: string): Promise<void> {
  const path = '/nodes/machine/network/pending-change';
  for (;;) {
    try {
      if (code === undefined) await admin.call('PUT', path);
      else await admin.call('POST', path, { 'confirmation-code': code });
      return;
    } catch (error) {
      if (!/older than the change/.test(String(error))) throw error;
      await sleep(100);
    }
  }
}

export class NetworkMachine {
  readonly inside: NetworkNamespace;
  readonly outside: NetworkNamespace;
  readonly guest: NetworkNamespace;
  #relay: PortRelay | undefined;

  private constructor(
    /** Directory that holds all files of the machine. */
    readonly folder: string,
    private readonly plan: NetworkPlan,
    [inside, outside, guest]: readonly [NetworkNamespace, NetworkNamespace, NetworkNamespace],
  ) {
    [this.inside, this.outside, this.guest] = [inside, outside, guest];
  }

  get dataDir(): string {
    return join(this.folder, 'data');
  }

  /** Path of the machine's /etc/network/interfaces. */
  get interfaces(): string {
    return join(this.folder, 'etc/network/interfaces');
  }

  static async create(plan: NetworkPlan = onePort): Promise<NetworkMachine> {
    const folder = await mkdtemp('/tmp/rynm-');
    await chmod(folder, 0o711);
    await run('cp', ['-a', '/etc', folder]);
    await provideIfupdown2(folder, plan.interfaces);
    if (plan.packages) {
      const more = await packageFiles(plan.packages);
      await symlink(join(more, 'usr'), join(folder, 'usr'));
      await cp(join(more, 'etc'), join(folder, 'etc'), { recursive: true });
      for (const name of ['dhcp', 'NetworkManager'])
        await mkdir(join(folder, 'var', name), { recursive: true });
    }
    return NetworkMachine.boot(folder, plan);
  }

  /** Brings up a machine from the files in `folder`, as if it had just booted. */
  static async boot(folder: string, plan: NetworkPlan): Promise<NetworkMachine> {
    await rm(join(folder, 'run'), { recursive: true, force: true });
    await mkdir(join(folder, 'run'));
    const names = [await createNamespace(), await createNamespace(), await createNamespace()] as const;
    const machine = new NetworkMachine(folder, plan, names);
    await machine.#connect();
    return machine;
  }

  async #connect(): Promise<void> {
    const { inside, outside, guest, plan } = this;
    const cable = (name: string, to: NetworkNamespace, end: string) =>
      inside.run('ip', 'link', 'add', name, 'type', 'veth', 'peer', 'name', end, 'netns', to.name);
    for (const [at, port] of plan.ports.entries()) {
      await cable(port, outside, `out${at}`);
      await outside.run('ip', 'link', 'set', `out${at}`, 'up');
    }
    for (const line of plan.externalSetup) await outside.run('ip', ...line.split(' '));
    await this.run('ifreload', '-a');
    // Simulate the network device of a container.
    await cable('veth900i0', guest, 'eth0');
    await guest.run('ip', 'address', 'add', plan.guest, 'dev', 'eth0');
    await guest.run('ip', 'link', 'set', 'eth0', 'up');
    await inside.run('sh', '-ec', plan.connectGuest);
  }

  /** Runs a program on the machine, with the machine's own /etc. */
  run(program: string, ...args: string[]): Promise<string> {
    const [first = '', ...own] = privateMountsPrefix;
    return this.inside.run(first, ...own, this.folder, program, ...args);
  }

  /** Starts the node and returns an admin session that connects through the external network. */
  async startNode(): Promise<ApiSession> {
    const command = ['up', '--data', this.dataDir, '--node', 'machine', '--port', '8006', '--detach'];
    const checkout = process.env.RYOKAN_TEST_CHECKOUT ?? projectRoot;
    await this.run(join(checkout, 'ryokan'), ...command);
    this.#relay ??= await openPortRelay(this.outside, 8006, '198.51.100.10');
    return logIn(this.url, 'admin@pve', await this.adminPassword());
  }

  /** URL of the Web UI, reached through the external network. */
  get url(): string {
    return `https://127.0.0.1:${this.#relay?.port}`;
  }

  async adminPassword(): Promise<string> {
    return (await readFile(join(this.dataDir, 'initial-admin-password'), 'utf8')).trim();
  }

  /** Kills all processes of the machine and removes its namespaces and files. */
  async remove(): Promise<void> {
    await this.#relay?.close();
    for (const namespace of [this.inside, this.outside, this.guest]) {
      const { stdout } = await run('ip', ['netns', 'pids', namespace.name]);
      for (const pid of stdout.split('\n').filter((line) => line !== '')) {
        try {
          process.kill(Number(pid), 'SIGKILL');
        } catch {
          // The process has already exited.
        }
      }
      await namespace.remove();
    }
    await rm(this.folder, { recursive: true, force: true, maxRetries: 10, retryDelay: 200 });
  }
}
