/** A lab node with its own network config, clock and local btrfs storage, which can run any release. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { addressOf, type LabNode } from '@ryokan/admin/lab/lab-cluster.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { SystemDisk } from '../../support/cluster/system-disk.ts';
import { provideIfupdown2 } from '../../support/network/network-machine.ts';
import { type ApiSession, tokenSession } from '../../support/node/api-session.ts';
import { projectRoot, ryokanProgram } from '../../support/node/node.ts';
import { Victim } from '../faults.ts';
import type { GuestPlan } from './guests.ts';

const faketime = '/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1';

const interfacesOf = (name: string) => `auto lo
iface lo inet loopback

iface eth0 inet manual

auto vmbr0
iface vmbr0 inet static
	address ${addressOf(name)}/24
	bridge-ports eth0
	bridge-stp off
	bridge-fd 0
`;

/** Mounts the private directories. The mounts exist only in the machine's mount namespace. */
const mountScript = `
mount -t overlay overlay -o "lowerdir=/etc,upperdir=$1/etc,workdir=$1/work" /etc
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /dev/shm
mkdir /run/network /run/lock
mount --bind "$2" "$3"`;

export class Host extends Victim {
  /** The checkout that the node runs after its next start. */
  checkout = projectRoot;
  /** The host's view of this node's part of the btrfs storage. */
  readonly pool: string;
  readonly disk: SystemDisk;
  readonly #files: string;
  readonly #poolMount: string;
  #api: ApiSession | undefined;

  /** `files` is the directory of the whole test, which contains `pools` and the mount point `pool`. */
  constructor(node: LabNode, labFolder: string, files: string) {
    super(node, labFolder);
    this.#files = join(files, node.name);
    this.pool = join(files, 'pools', node.name);
    this.#poolMount = join(files, 'pool');
    this.disk = new SystemDisk(node, this.machine);
  }

  async install(): Promise<void> {
    for (const folder of [join(this.#files, 'work'), join(this.#files, 'pve'), this.pool])
      mkdirSync(folder, { recursive: true });
    await provideIfupdown2(this.#files, interfacesOf(this.name));
    this.setClockOffset(0);
  }

  async boot(): Promise<void> {
    await this.node.switchOn();
    await this.machine.run('sh', ['-ec', mountScript, 'sh', this.#files, this.pool, this.#poolMount]);
    await this.up();
  }

  override async up(): Promise<void> {
    const configFolder = this.checkout === projectRoot ? ['--config-folder', join(this.#files, 'pve')] : [];
    await this.#runRyokan([...this.node.upArguments, ...configFolder]);
  }

  override ryokan(...args: readonly string[]): Promise<string> {
    return this.#runRyokan([...args, '--data', this.node.data]);
  }

  /** Runs a client command such as `qm`, with the CLI of the node's release. */
  async cli(...args: readonly string[]): Promise<string> {
    const program = [join(this.checkout, 'dist/cli.cjs'), ...args, '--data', this.node.data];
    return (await run(process.execPath, program, { timeout: 150_000 })).stdout;
  }

  /** Moves a guest's config to this node with `mv`, unless it has already left `from`. */
  async takeConfig({ type, vmid }: GuestPlan, from: Host): Promise<void> {
    const fileOn = ({ name }: Host) =>
      join(this.#files, 'pve/nodes', name, type === 'qemu' ? 'qemu-server' : 'lxc', `${vmid}.conf`);
    const script = 'ls "$(dirname "$1")" && if [ -e "$1" ]; then mv "$1" "$2"; fi';
    await this.machine.run('sh', ['-c', script, 'sh', fileOn(from), fileOn(this)]);
  }

  /** Queries the API without starting a process, which keeps polling cheap. */
  get<T>(path: string): Promise<T> {
    return this.#session.get<T>(path);
  }

  /** Applies the pending network changes as an API client, whose requests confirm the change. */
  async applyNetwork(): Promise<void> {
    await this.#session.run('PUT', `/nodes/${this.name}/network`, {}, 120);
  }

  connect(token: string): void {
    this.#api = tokenSession(this.node.url ?? '', token);
  }

  close(): void {
    this.#api?.close();
  }

  /** Shifts the wall clock of the node's programs within a second. etcd is written in Go and keeps the real time. */
  setClockOffset(seconds: number): void {
    writeFileSync(join(this.#files, 'clock'), `${seconds < 0 ? '' : '+'}${seconds}\n`);
  }

  get #session(): ApiSession {
    if (!this.#api) throw new Error(`${this.name} has no API token yet`);
    return this.#api;
  }

  #runRyokan(args: readonly string[]): Promise<string> {
    const environment = [
      `PATH=${join(this.#files, 'bin')}:${process.env.PATH}`,
      `LD_PRELOAD=${faketime}`,
      `FAKETIME_TIMESTAMP_FILE=${join(this.#files, 'clock')}`,
      'FAKETIME_CACHE_DURATION=1',
      'FAKETIME_DONT_FAKE_MONOTONIC=1',
      'FAKETIME_FORCE_MONOTONIC_FIX=0',
      'NO_FAKE_STAT=1',
    ];
    return this.machine.run('env', [...environment, ryokanProgram(this.checkout), ...args], 240_000);
  }
}
