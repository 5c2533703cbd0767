/** Test fixture for containers: a node with a busybox template, and helpers to operate its containers. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { mkdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { dataPaths } from '../../../packages/server/src/host/paths.ts';
import { controlGroupName } from '../../../packages/server/src/host/process/cgroup-name.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { writeBusyboxTemplate } from '../images/busybox-template.ts';
import type { ApiSession } from '../node/api-session.ts';
import { onInterruption } from '../node/interruption.ts';
import { type NodeOptions, startNode, type TestNode } from '../node/node.ts';
import { waitFor } from '../node/wait.ts';
import { mountSparseFileSystem } from '../storage/sparse-file-system.ts';

export const busyboxTemplate = 'local:vztmpl/busybox.tar.gz';

type Params = Readonly<Record<string, string | number | boolean>>;

export class ContainerLab {
  constructor(
    readonly node: TestNode,
    public admin: ApiSession,
    private readonly ownNetwork: boolean,
  ) {}

  path(vmid: number, rest = ''): string {
    return `${this.node.path}/lxc/${vmid}${rest}`;
  }

  create(vmid: number, params: Params = {}) {
    return this.admin.run('POST', `${this.node.path}/lxc`, {
      vmid,
      ostemplate: busyboxTemplate,
      rootfs: 'local:0.1',
      hostname: `box${vmid}`,
      ...params,
    });
  }

  power(vmid: number, action: string, params: Params = {}): Promise<unknown> {
    return this.admin.run('POST', this.path(vmid, `/status/${action}`), params);
  }

  set(vmid: number, params: Params): Promise<unknown> {
    return this.admin.call('PUT', this.path(vmid, '/config'), params);
  }

  config(vmid: number): Promise<Record<string, unknown>> {
    return this.admin.get(this.path(vmid, '/config'));
  }

  status(vmid: number): Promise<{ status: string; pid?: number }> {
    return this.admin.get(this.path(vmid, '/status/current'));
  }

  /** Returns the PID of the LXC monitor of a running container. */
  async monitor(vmid: number): Promise<number> {
    return Number.parseInt(await readFile(join(this.node.dataDir, `run/lxc/${vmid}.pid`), 'utf8'), 10);
  }

  /** Runs a program in the node's network namespace, where LXC's sockets are. */
  async run(program: string, ...args: string[]): Promise<string> {
    const [first = '', ...rest] = [...this.node.prefix, program, ...args];
    return (await run(first, rest, { timeout: this.ownNetwork ? 600_000 : 30_000 })).stdout;
  }

  /** Runs a shell command in a container and returns its output. */
  async inside(vmid: number, command: string): Promise<string> {
    const name = ['--name', String(vmid), '--lxcpath', join(this.node.dataDir, 'run/lxc')];
    return (await this.run('lxc-attach', ...name, '--clear-env', '--', '/bin/sh', '-c', command)).trim();
  }

  /**
   * Lists the loop devices, network links, mounts and cgroups that a stopped container has leaked. The list
   * should be empty.
   */
  async leftovers(vmid: number): Promise<string[]> {
    const { node } = this;
    const loops = (await run('losetup', ['--list', '--noheadings', '--output', 'BACK-FILE'])).stdout.split(
      '\n',
    );
    const links = (await this.run('ip', '-oneline', 'link')).split('\n');
    const mounts = readFileSync('/proc/self/mountinfo', 'utf8').split('\n');
    const parent = controlGroupName(dataPaths(node.dataDir), node.name);
    const groups = ['', ...readdirSync('/sys/fs/cgroup')].flatMap((mount) =>
      ['', '-monitor'].map((end) => join('/sys/fs/cgroup', mount, `${parent}/${vmid}${end}`)),
    );
    return [
      ...loops.filter((line) => line.startsWith(join(node.dataDir, `storage/images/${vmid}/`))),
      ...links.filter((line) => new RegExp(`\\bvet[hp]${vmid}i`).test(line)),
      ...mounts.filter((line) => line.includes(join(node.dataDir, 'run/lxc'))),
      ...groups.filter((path) => existsSync(path)),
    ];
  }

  /**
   * Waits until the daemon has cleaned up a container whose monitor was killed. The daemon takes a few
   * seconds to notice.
   */
  async waitForCleanup(vmid: number): Promise<void> {
    let left: string[] = [];
    const isCleanedUp = async () => {
      left = await this.leftovers(vmid);
      return left.length === 0 && (await this.status(vmid)).status === 'stopped';
    };
    await waitFor(isCleanedUp, { timeout: 60, what: () => `nothing left of it; now: ${left.join(', ')}` });
  }

  /** Removes all containers and stops the node. */
  async close(): Promise<void> {
    for (const { vmid } of await this.admin.get<{ vmid: number }[]>(`${this.node.path}/lxc`)) {
      const removed = this.admin.run('DELETE', this.path(vmid), { force: 1 });
      await removed.catch((error: unknown) => console.warn(String(error)));
    }
    await this.node.stop();
    await rm(this.folder, { recursive: true, force: true });
  }

  /**
   * Host directory for bind mounts. It is outside the node's data directory, which must not be mounted into
   * containers.
   */
  get folder(): string {
    return `${this.node.dataDir}-shared`;
  }
}

/**
 * Starts a node for container tests. `name` must be unique across tests, because it is part of the
 * containers' cgroup names. Without `natBridge`, the node shares the network of this machine. With
 * `natBridge`, the node cannot use cgroups, because `ip netns exec` hides them.
 */
export async function openContainerLab(
  name: string,
  options: Pick<
    NodeOptions,
    'natBridge' | 'controlGroups' | 'onlyCgroup2' | 'env' | 'dataDir' | 'args' | 'withoutTrash'
  > = {
    natBridge: true,
  },
): Promise<ContainerLab> {
  const node = await startNode({ ...options, name });
  const folder = join(node.dataDir, 'storage/template/cache');
  await mkdir(folder, { recursive: true });
  await writeBusyboxTemplate(join(folder, 'busybox.tar.gz'));
  const lab = new ContainerLab(node, await node.admin(), options.natBridge === true);
  await mkdir(lab.folder);
  onInterruption(() => rm(lab.folder, { recursive: true, force: true }));
  return lab;
}

/** Mounts a file system for tests that need volume snapshots. Call this before opening the lab. */
export const mountBtrfs = (size = '1500M') => mountSparseFileSystem('btrfs', size);
