/**
 * Runs a real Ceph cluster on the loopback interface, with one monitor, one manager and one in-memory OSD. It
 * starts in about five seconds.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { chmod, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { machine } from 'node:os';
import { join } from 'node:path';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { freePort } from '../node/node.ts';
import { waitFor } from '../node/wait.ts';

interface CephOptions {
  readonly sizeMib?: number;
  /** For a private network. It also enables protocol v1, which kernel clients use by default. */
  readonly standardPorts?: boolean;
  /** Address to listen on instead of 127.0.0.1, and the command prefix that enters its network namespace. */
  readonly network?: { readonly host: string; readonly prefix: readonly string[] };
}

export class CephCluster {
  private readonly daemons: ChildProcess[] = [];

  private constructor(
    private readonly folder: string,
    /** Monitor address, such as `127.0.0.1:33300`. */
    readonly monitor: string,
    /** Keyring content for `client.admin`. */
    readonly keyring: string,
    private readonly prefix: readonly string[],
  ) {}

  static async start(
    pool: string,
    { standardPorts, network, sizeMib = 2048 }: CephOptions = {},
  ): Promise<CephCluster> {
    const { host, prefix } = network ?? { host: '127.0.0.1', prefix: [] };
    const folder = await mkdtemp('/tmp/ryokan-ceph-');
    // The daemons run as root here, but still need their directories to be world-readable.
    await chmod(folder, 0o755);
    const address = `${host}:${standardPorts ? 3300 : await freePort()}`;
    const keyringPath = join(folder, 'keyring');
    const caps = [
      '--cap',
      'mon',
      'allow *',
      '--cap',
      'osd',
      'allow *',
      '--cap',
      'mgr',
      'allow *',
      '--cap',
      'mds',
      'allow *',
    ];
    await run('ceph-authtool', [
      '--create-keyring',
      keyringPath,
      '--gen-key',
      '-n',
      'mon.',
      '--cap',
      'mon',
      'allow *',
    ]);
    await run('ceph-authtool', [keyringPath, '--gen-key', '-n', 'client.admin', ...caps]);
    const { stdout } = await run('ceph-authtool', [keyringPath, '--print-key', '-n', 'client.admin']);
    const keyring = `[client.admin]\n\tkey = ${stdout.trim()}\n`;
    const cluster = new CephCluster(folder, address, keyring, prefix);
    try {
      await cluster.boot(pool, host, `[v2:${address}${standardPorts ? `,v1:${host}:6789` : ''}]`, sizeMib);
    } catch (error) {
      await cluster.stop();
      throw error;
    }
    return cluster;
  }

  private async boot(pool: string, host: string, addresses: string, sizeMib: number): Promise<void> {
    const { folder } = this;
    const fsid = randomUUID();
    const configuration = join(folder, 'ceph.conf');
    await writeFile(
      configuration,
      `[global]
fsid = ${fsid}
mon_host = ${addresses}
public_network = ${host.replace(/\d+$/, '0/24')}
keyring = ${join(folder, 'keyring')}
run_dir = ${folder}
admin_socket = ${folder}/$name.asok
log_file = ${folder}/$name.log
pid_file = ${folder}/$name.pid
crash_dir = ${folder}
mon_data = ${folder}/mon
mgr_data = ${folder}/mgr
osd_data = ${folder}/osd
# Debian 13 builds Ceph with a relative default for this path.
osd_class_dir = /usr/lib/${machine()}-linux-gnu/rados-classes
osd_objectstore = memstore
memstore_device_bytes = ${sizeMib * 1024 ** 2}
osd_crush_chooseleaf_type = 0
osd_pool_default_size = 1
osd_pool_default_min_size = 1
osd_pool_default_pg_autoscale_mode = off
mon_allow_pool_size_one = true
mon_warn_on_pool_no_redundancy = false
mon_data_avail_warn = 1
mon_data_avail_crit = 0
mgr_initial_modules =
paxos_propose_interval = 0.1
`,
    );
    const map = join(folder, 'monmap');
    await run('monmaptool', ['--create', '--addv', 'a', addresses, '--fsid', fsid, map]);
    for (const name of ['mon', 'mgr', 'osd']) await mkdir(join(folder, name));
    const common = ['--conf', configuration, '-i'];
    const mkfs = [...common, 'a', '--mkfs', '--monmap', map, '--keyring', join(folder, 'keyring')];
    await run(...this.inNetwork('ceph-mon', mkfs));
    this.daemon('ceph-mon', [...common, 'a']);
    await waitFor(
      () =>
        this.ceph('status').then(
          () => true,
          () => undefined,
        ),
      { timeout: 30, what: 'the monitor' },
    );
    await this.ceph(
      'auth',
      'get-or-create',
      'mgr.a',
      'mon',
      'allow profile mgr',
      'osd',
      'allow *',
      '-o',
      join(folder, 'mgr/keyring'),
    );
    this.daemon('ceph-mgr', [...common, 'a', '--keyring', join(folder, 'mgr/keyring')]);
    const osd = randomUUID();
    await this.ceph('osd', 'new', osd, '0');
    await this.ceph(
      'auth',
      'get-or-create',
      'osd.0',
      'mon',
      'allow profile osd',
      'osd',
      'allow *',
      '-o',
      join(folder, 'osd/keyring'),
    );
    await run(
      ...this.inNetwork('ceph-osd', [
        ...common,
        '0',
        '--mkfs',
        '--osd-uuid',
        osd,
        '--keyring',
        join(folder, 'osd/keyring'),
      ]),
    );
    this.daemon('ceph-osd', [...common, '0', '--keyring', join(folder, 'osd/keyring')]);
    await this.ceph('osd', 'pool', 'create', pool, '8');
    await this.ceph('osd', 'pool', 'application', 'enable', pool, 'rbd');
    // The command times out while the manager is still starting on a busy machine.
    const isClean = async () =>
      /8 active\+clean|9 active\+clean/.test(await this.ceph('pg', 'stat').catch(() => ''));
    await waitFor(isClean, { timeout: 180, every: 200, what: 'a clean pool' });
  }

  /** Creates a file system and waits until its metadata server is active. */
  async createFilesystem(name: string): Promise<void> {
    const keyring = join(this.folder, `${name}.keyring`);
    const caps = ['mon', 'allow profile mds', 'osd', 'allow rwx', 'mds', 'allow *'];
    await this.ceph('auth', 'get-or-create', `mds.${name}`, ...caps, '-o', keyring);
    this.daemon('ceph-mds', ['--conf', join(this.folder, 'ceph.conf'), '-i', name, '--keyring', keyring]);
    const pools = [`${name}_metadata`, `${name}_data`];
    for (const pool of pools) await this.ceph('osd', 'pool', 'create', pool, '1');
    await this.ceph('fs', 'new', name, ...pools);
    const isActive = async () => (await this.ceph('fs', 'get', name)).includes('up:active');
    await waitFor(isActive, { timeout: 120, every: 1000, what: 'an active metadata server' });
  }

  /** Stops the manager's reports to the monitor, until the returned function is called. */
  pauseManager(): () => void {
    const manager = this.daemons.find(({ spawnargs }) => spawnargs.includes('ceph-mgr'));
    manager?.kill('SIGSTOP');
    return () => void manager?.kill('SIGCONT');
  }

  async ceph(...args: readonly string[]): Promise<string> {
    const access = ['--conf', join(this.folder, 'ceph.conf'), '--connect-timeout', '5'];
    return (await run(...this.inNetwork('ceph', [...access, ...args]), { timeout: 30_000 })).stdout;
  }

  private inNetwork(program: string, args: readonly string[]): [string, string[]] {
    const [first = program, ...rest] = [...this.prefix, program, ...args];
    return [first, rest];
  }

  async rbd(...args: readonly string[]): Promise<string> {
    const command = this.inNetwork('rbd', ['--conf', join(this.folder, 'ceph.conf'), ...args]);
    return (await run(...command, { timeout: 120_000 })).stdout;
  }

  private daemon(program: string, args: readonly string[]): void {
    this.daemons.push(spawn(...this.inNetwork(program, ['--foreground', ...args]), { stdio: 'ignore' }));
  }

  /** Kills all daemons without a clean shutdown and removes their data. */
  async stop(): Promise<void> {
    for (const daemon of this.daemons) daemon.kill('SIGKILL');
    await rm(this.folder, { recursive: true, force: true });
  }
}
