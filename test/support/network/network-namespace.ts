/**
 * Private network namespaces for tests. Bridges, taps, nftables rules and DHCP servers created inside do not
 * affect the host network and go away with the namespace.
 */
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { run } from '../../../packages/server/src/host/process/exec.ts';

/**
 * Returns a command prefix that recreates the host's cgroup mounts. `ip netns exec` mounts a fresh /sys that
 * has no cgroups.
 */
function withControlGroups(): string[] {
  const mounts = readFileSync('/proc/self/mounts', 'utf8')
    .split('\n')
    .map((line) => line.split(' '))
    .filter(([, path, type]) => path?.startsWith('/sys/fs/cgroup') && type !== undefined);
  const script = mounts.map(([, path, type, options]) => {
    const own = (options ?? '')
      .split(',')
      .filter((option) => type === 'cgroup' && !/^(rw|relatime|no)/.test(option));
    return `mkdir -p ${path} && mount -t ${type} ${own.length > 0 ? `-o ${own.join(',')} ` : ''}${type} ${path}`;
  });
  return ['sh', '-c', [...script, 'exec "$@"'].join(' && '), 'sh'];
}

export class NetworkNamespace {
  readonly name: string;
  readonly #controlGroups: boolean;

  constructor(name: string, controlGroups = false) {
    this.name = name;
    this.#controlGroups = controlGroups;
  }

  /** Command prefix that runs a program inside the namespace. */
  get prefix(): string[] {
    return ['ip', 'netns', 'exec', this.name, ...(this.#controlGroups ? withControlGroups() : [])];
  }

  /** Runs a program inside the namespace and returns its stdout. */
  async run(program: string, ...args: string[]): Promise<string> {
    const [first = '', ...rest] = [...this.prefix, program, ...args];
    return (await run(first, rest, { timeout: 600_000 })).stdout;
  }

  /** Pings an address from inside the namespace. Returns true if it replies within 5 s. */
  async pings(address: string): Promise<boolean> {
    return this.run('busybox', 'ping', '-c', '1', '-W', '5', address).then(
      () => true,
      () => false,
    );
  }

  /** Deletes the namespace's name. Its devices are removed when the last process inside exits. */
  async remove(): Promise<void> {
    await run('ip', ['netns', 'delete', this.name]);
  }
}

/** Creates a namespace whose only interface is `lo`, which is up. */
export async function createNamespace({ controlGroups = false } = {}): Promise<NetworkNamespace> {
  const namespace = new NetworkNamespace(`ryt-${randomBytes(3).toString('hex')}`, controlGroups);
  await run('ip', ['netns', 'add', namespace.name]);
  await run('ip', ['-n', namespace.name, 'link', 'set', 'lo', 'up']);
  return namespace;
}
