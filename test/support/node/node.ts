/**
 * Runs a node from this checkout for tests. The node is started with `./ryokan up` and keeps all its state in
 * its own directory. Stopping it also kills everything that it left running.
 */

import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { copyFile, mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { type AddressInfo, createServer } from 'node:net';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { stopTpm } from '../../../packages/server/src/guests/qemu/resources/tpm-process.ts';
import { dataPaths } from '../../../packages/server/src/host/paths.ts';
import { ExecError, type RunResult, run } from '../../../packages/server/src/host/process/exec.ts';
import { onlyCgroup2 } from '../containers/only-cgroup2.ts';
import { testCacheDir } from '../images/asset-cache.ts';
import { createNamespace, type NetworkNamespace } from '../network/network-namespace.ts';
import { openPortRelay, type PortRelay } from '../network/port-relay.ts';
import { type ApiSession, logIn } from './api-session.ts';
import type { Parameters } from './http-client.ts';
import { onInterruption } from './interruption.ts';
import { saveNodeLogs } from './node-logs.ts';
import { sleep } from './wait.ts';

/** Root of this checkout. */
export const projectRoot = resolve(fileURLToPath(new URL('../../..', import.meta.url)));

export interface NodeOptions {
  /** Node name. Defaults to `test1`. */
  readonly name?: string;
  /** Existing data directory to start from. By default, a new directory is created, which `stop` removes. */
  readonly dataDir?: string;
  /** Checkout whose `./ryokan` is run. Defaults to `RYOKAN_TEST_CHECKOUT`, or else this checkout. */
  readonly checkout?: string;
  /** Starts a node of this checkout with `./ryokan` too, which checks the build, instead of dist/ryokan. */
  readonly usesLauncher?: boolean;
  /**
   * Runs the node in its own network namespace and creates the NAT bridge vmbr0 there. `url` remains
   * reachable from the host.
   */
  readonly natBridge?: boolean;
  /** With `natBridge`, mounts cgroups in the namespace so that containers can use them. */
  readonly controlGroups?: boolean;
  /** The node sees only cgroup v2. Its containers have no limits if this machine mounts cgroup v1. */
  readonly onlyCgroup2?: boolean;
  /**
   * Turns the trash off, for tests that take every file on a storage for a volume in use or a leak. Other tests can
   * call `emptyTrash` (storage/trash.ts) before they look.
   */
  readonly withoutTrash?: boolean;
  /** Additional environment variables for the node's processes. */
  readonly env?: Readonly<Record<string, string>>;
  /** Additional arguments for `./ryokan up`. */
  readonly args?: readonly string[];
}

/**
 * Timeout for `./ryokan up`. It is long because the first run in a checkout installs dependencies and builds.
 */
const startTimeoutSeconds = 600;

interface Parts {
  readonly name: string;
  readonly dataDir: string;
  readonly ownData: boolean;
  readonly checkout: string;
  readonly usesLauncher?: boolean | undefined;
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  /** Port that the node listens on inside its namespace. */
  readonly innerPort: number;
  readonly onlyCgroup2?: boolean | undefined;
  readonly namespace?: NetworkNamespace;
  readonly relay?: PortRelay;
}

export class TestNode {
  readonly #parts: Parts;
  readonly #sessions: ApiSession[] = [];

  readonly #dropCleanup = onInterruption(async () => {
    // Containers outlive `stop`.
    const [program = '', ...args] = [...this.prefix, ryokanProgram(this.#parts.checkout), 'down', '--guests'];
    await run(program, [...args, '--timeout', '5', '--data', this.dataDir]).finally(() => this.stop());
  });

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  get name(): string {
    return this.#parts.name;
  }

  /** Data directory of the node. See host/paths.ts in the server for its layout. */
  get dataDir(): string {
    return this.#parts.dataDir;
  }

  /** Port on 127.0.0.1 at which the test reaches the node. */
  get port(): number {
    return this.#parts.relay?.port ?? this.#parts.innerPort;
  }

  get url(): string {
    return `https://127.0.0.1:${this.port}`;
  }

  /** Network namespace of the node and its guests. Throws unless the node was started with `natBridge`. */
  get namespace(): NetworkNamespace {
    if (!this.#parts.namespace) throw new Error('this test node shares the network of the host');
    return this.#parts.namespace;
  }

  /** Command prefix that runs a program with the network and cgroup mounts that the node has. */
  get prefix(): string[] {
    return [...(this.#parts.namespace?.prefix ?? []), ...(this.#parts.onlyCgroup2 ? onlyCgroup2 : [])];
  }

  /** API base path of this node. */
  get path(): string {
    return `/nodes/${this.name}`;
  }

  /** Returns the password of admin@pve that was generated at the first start. */
  async adminPassword(): Promise<string> {
    return (await readFile(join(this.dataDir, 'initial-admin-password'), 'utf8')).trim();
  }

  /** Logs in as admin@pve. The session is closed when the node stops. */
  async admin(): Promise<ApiSession> {
    const session = await logIn(this.url, 'admin@pve', await this.adminPassword());
    this.#sessions.push(session);
    return session;
  }

  /** Returns the path of a VM socket. `kind` is qmp, event, vnc, qga or serial0. */
  guestSocket(vmid: number, kind: string): string {
    return join(this.dataDir, 'run/qemu', `${vmid}.${kind}`);
  }

  /** Returns the PID of a running VM's QEMU process, read from its PID file. */
  async guestPid(vmid: number): Promise<number | undefined> {
    const text = await readFile(this.guestSocket(vmid, 'pid'), 'utf8').catch(() => '');
    return text === '' ? undefined : Number.parseInt(text, 10);
  }

  /**
   * Runs the CLI against this node, as in `node.cli('qm', 'list')`. Rejects with `ExecError` if the command
   * fails.
   */
  cli(...args: string[]): Promise<RunResult> {
    return this.cliWith({}, ...args);
  }

  /** Like `cli`, with options. `okCodes` lists the expected exit codes, and `timeout` is in ms. */
  cliWith(
    options: { readonly okCodes?: readonly number[]; readonly timeout?: number },
    ...args: string[]
  ): Promise<RunResult> {
    return run(join(this.#parts.checkout, 'ryokan'), args, {
      timeout: 120_000,
      ...options,
      env: { ...process.env, RYOKAN_DATA: this.dataDir },
    });
  }

  /**
   * Creates a storage as root@pam. Other users may not choose the directories that tests use. Rejects with
   * `ExecError` on failure.
   */
  async addStorage(definition: Parameters): Promise<void> {
    const options = Object.entries(definition).flatMap(([key, value]) => [`--${key}`, String(value)]);
    await this.cli('pvesh', 'create', '/storage', ...options);
  }

  /** Runs `ryokan up`. Also restarts the node after `down` or after its daemon was killed. */
  async up(): Promise<RunResult> {
    const { checkout, dataDir, name, innerPort, namespace, args, env } = this.#parts;
    const ryokan = this.#parts.usesLauncher ? join(checkout, 'ryokan') : ryokanProgram(checkout);
    const [program = '', ...rest] = [
      ...this.prefix,
      ...[ryokan, 'up', '--data', dataDir, '--node', name],
      ...['--listen', '127.0.0.1', '--port', String(innerPort), '--detach'],
      ...(namespace ? ['--with-nat-bridge'] : []),
      ...args,
    ];
    // Redirect changes to host files (host names, name servers, interfaces) into a private directory.
    // Without a default ACME directory, no test can contact Let's Encrypt.
    const own = { RYOKAN_ETC: join(dataDir, 'etc'), RYOKAN_ACME_DIRECTORY: '' };
    return run(program, rest, {
      timeout: startTimeoutSeconds * 1000,
      env: { ...process.env, ...own, ...env },
    });
  }

  /** Stops the daemon and the gateway. Guests keep running. */
  async down(): Promise<void> {
    await run(join(this.#parts.checkout, 'ryokan'), ['down', '--data', this.dataDir], { timeout: 60_000 });
  }

  /** Returns the PID of the daemon, read from its PID file. */
  async daemonPid(): Promise<number> {
    const pid = Number.parseInt(await readFile(join(this.dataDir, 'run/daemon.pid'), 'utf8'), 10);
    if (!Number.isInteger(pid)) throw new Error('daemon.pid holds no number');
    return pid;
  }

  /** Returns the daemon's log, for use in test failure messages. */
  async daemonLog(): Promise<string> {
    return readFile(join(this.dataDir, 'log/daemon.log'), 'utf8').catch(() => '');
  }

  /** Stops the node, its guests and relays, and removes its state. Safe to call twice. */
  async stop(): Promise<void> {
    for (const session of this.#sessions.splice(0)) session.close();
    if (existsSync(this.dataDir)) {
      await this.down().catch((error: unknown) => console.warn(`ryokan down: ${String(error)}`));
      await this.#killGuests();
      await saveNodeLogs(this.name, this.dataDir);
      await saveAcceleratorCache(this.dataDir);
    }
    await this.#parts.relay?.close();
    if (this.#parts.namespace && existsSync(`/run/netns/${this.#parts.namespace.name}`)) {
      await this.#killLeftovers(this.#parts.namespace);
      await this.#parts.namespace.remove();
    }
    // Retry, because a task can outlive the daemon and write its last log line while the directory is being
    // removed.
    if (this.#parts.ownData)
      await rm(this.dataDir, { recursive: true, force: true, maxRetries: 10, retryDelay: 200 });
    this.#dropCleanup();
  }

  /**
   * Kills the node's QEMU processes, which outlive the daemon by design. Their PID files are in the node's
   * data directory.
   */
  async #killGuests(): Promise<void> {
    const files = await readdir(join(this.dataDir, 'run/qemu')).catch(() => []);
    for (const file of files.filter((name) => name.endsWith('.pid'))) {
      const pid = Number.parseInt(
        await readFile(join(this.dataDir, 'run/qemu', file), 'utf8').catch(() => ''),
        10,
      );
      const command = await readFile(`/proc/${pid}/cmdline`, 'latin1').catch(() => '');
      if (command.includes(this.dataDir)) process.kill(pid, 'SIGKILL');
    }
    // The export of a TPM state is a mount inside the data directory.
    for (const file of files.filter((name) => name.endsWith('.tpm-nbd')))
      await stopTpm(dataPaths(this.dataDir), Number.parseInt(file, 10));
  }

  /**
   * Kills the processes that still keep the node's namespace alive, such as the DHCP server of the NAT
   * bridge.
   */
  async #killLeftovers(namespace: NetworkNamespace): Promise<void> {
    const { stdout } = await run('ip', ['netns', 'pids', namespace.name]);
    for (const pid of stdout.split('\n').filter((line) => line !== '')) {
      try {
        process.kill(Number(pid), 'SIGKILL');
      } catch {
        // The process has already exited.
      }
    }
    await sleep(50);
  }
}

/** The test runner has already built this checkout, so its nodes skip the launcher's checks of the build. */
export const ryokanProgram = (checkout: string): string =>
  join(checkout, checkout === projectRoot ? 'dist/ryokan' : 'ryokan');

/** Starts a node and waits until it serves requests. Rejects with the output of `./ryokan up` on failure. */
export async function startNode(options: NodeOptions = {}): Promise<TestNode> {
  const namespace = options.natBridge ? await createNamespace(options) : undefined;
  const innerPort = namespace ? 8006 : await freePort();
  const node = new TestNode({
    name: options.name ?? 'test1',
    // Keep the path short, because socket paths below it are limited to 107 bytes. `up` sets the permissions
    // of the directory.
    dataDir: options.dataDir ?? `/tmp/ryn-${randomBytes(4).toString('hex')}`,
    ownData: options.dataDir === undefined,
    checkout: options.checkout ?? process.env.RYOKAN_TEST_CHECKOUT ?? projectRoot,
    usesLauncher: options.usesLauncher,
    args: options.args ?? [],
    env: options.env ?? {},
    onlyCgroup2: options.onlyCgroup2,
    innerPort,
    ...(namespace ? { namespace, relay: await openPortRelay(namespace, innerPort) } : {}),
  });
  try {
    await seedAcceleratorCache(node.dataDir);
    await node.up();
    if (options.withoutTrash) await node.cli('pvesh', 'set', '/cluster/options', '--trash-days', '0');
  } catch (error) {
    const output = error instanceof ExecError ? error.stderr : '';
    await node.stop();
    throw new Error(`./ryokan up: ${String(error)}\n${output.slice(-3000)}`);
  }
  return node;
}

const sharedAcceleratorPath = () => join(testCacheDir(), 'accelerator.json');
const nodeAcceleratorPath = (dataDir: string) => join(dataDir, 'run/accelerator.json');

/**
 * Seeds a new node with the KVM probe result of an earlier test node, because probing takes several seconds
 * of CPU time. The node checks whether the cached result is still valid.
 */
async function seedAcceleratorCache(dataDir: string): Promise<void> {
  if (!existsSync(sharedAcceleratorPath()) || existsSync(dataDir)) return;
  await mkdir(join(dataDir, 'run'), { recursive: true });
  await copyFile(sharedAcceleratorPath(), nodeAcceleratorPath(dataDir));
}

async function saveAcceleratorCache(dataDir: string): Promise<void> {
  if (!existsSync(nodeAcceleratorPath(dataDir))) return;
  await mkdir(testCacheDir(), { recursive: true });
  const staged = `${sharedAcceleratorPath()}.${randomBytes(8).toString('hex')}`;
  // Make a timeout final. Otherwise every test node on a machine with unusable KVM would repeat the probe.
  const result = JSON.parse(await readFile(nodeAcceleratorPath(dataDir), 'utf8')) as object;
  await writeFile(staged, JSON.stringify({ ...result, isTentative: undefined }));
  await rename(staged, sharedAcceleratorPath());
}

/** Returns a port that is currently free on 127.0.0.1. */
export async function freePort(): Promise<number> {
  const server = createServer();
  await new Promise<void>((done) => server.listen(0, '127.0.0.1', done));
  const { port } = server.address() as AddressInfo;
  await new Promise((done) => server.close(done));
  return port;
}
