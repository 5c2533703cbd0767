/**
 * Runs a Debian root folder on this machine's kernel, in its own namespaces. No mount is visible outside of
 * them, and all of their processes end with the first one.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { inProject } from '../../../scripts/checkout.ts';

export interface NamespaceOptions {
  /** Folder for everything that the system writes. Its subfolder `upper` is the writable layer. */
  readonly folder: string;
  /** Read-only layers, topmost first. */
  readonly layers: readonly string[];
  /** Folders of this machine to mount read-write, keyed by their path in the system. */
  readonly mounts?: Readonly<Record<string, string>> | undefined;
  /** Folder of an empty group in the cgroup v2 hierarchy. If set, the first process is systemd. */
  readonly cgroup?: string | undefined;
}

export interface CommandOptions {
  /** Working directory in the system. Defaults to `/`. */
  readonly cwd?: string;
  /** Variables to add to a minimal environment. */
  readonly env?: Readonly<Record<string, string>>;
  /**
   * Runs the command in this machine's network, so that it can download packages. The system's own network
   * has only a loopback device. Start no servers this way: under systemd, use `apt-get --download-only`.
   */
  readonly hostNetwork?: boolean;
}

const baseEnvironment = {
  PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
  HOME: '/root',
  LC_ALL: 'C.UTF-8',
  DEBIAN_FRONTEND: 'noninteractive',
};

const proxyVariables = () => Object.entries(process.env).filter(([name]) => /^\w+_proxy$/i.test(name));

/** Prefix of a command in the host's network, where /proc/sys/net holds the host's settings. */
const protectHostNetwork = [
  ...['unshare', '--mount', 'sh', '-ec'],
  ...['mount -o remount,bind,ro /proc/sys/net; exec "$@"', 'sh'],
];

/** Prefix that moves a command into a subgroup. cgroup v2 allows no processes next to systemd's groups. */
const joinCgroup = (cgroup: string) => [
  ...['sh', '-ec', 'mkdir -p "$0"; echo 0 >"$0/cgroup.procs"; exec "$@"'],
  `${cgroup}/commands`,
];

export class Namespaces {
  /** Resolves once all processes have exited. */
  readonly exited: Promise<void>;
  readonly #launcher: ChildProcess;
  readonly #cgroup: string | undefined;
  #pid = 0;

  private constructor({ folder, layers, mounts = {}, cgroup }: NamespaceOptions) {
    this.#cgroup = cgroup;
    this.#launcher = spawn(
      'setpriv',
      [
        ...['--pdeathsig', 'KILL'],
        ...['unshare', '--mount', '--pid', '--uts', '--ipc', '--net', '--fork', '--kill-child'],
        ...['sh', inProject('test/support/debian13/first-process.sh')],
        ...[folder, layers.join(':'), cgroup ?? ''],
        ...Object.entries(mounts).flatMap(([path, source]) => [source, path]),
      ],
      { stdio: ['ignore', 'pipe', 'pipe'], detached: true },
    );
    this.exited = new Promise((resolve) => this.#launcher.on('close', () => resolve()));
  }

  /** Resolves once the root is mounted. systemd may still be booting. */
  static async start(options: NamespaceOptions): Promise<Namespaces> {
    const namespaces = new Namespaces(options);
    const launcher = namespaces.#launcher;
    let errors = '';
    launcher.stderr?.on('data', (text) => {
      errors += text;
    });
    await new Promise((resolve, reject) => {
      launcher.stdout?.on('data', resolve);
      launcher.on('error', reject);
      launcher.on('close', () => reject(new Error(`Debian 13 did not start: ${errors}`)));
    });
    namespaces.#pid = Number(await readFile(`/proc/${launcher.pid}/task/${launcher.pid}/children`, 'utf8'));
    return namespaces;
  }

  /** ID of the first process on this machine. */
  get pid(): number {
    return this.#pid;
  }

  get isRunning(): boolean {
    return this.#launcher.exitCode === null && this.#launcher.signalCode === null;
  }

  /** Returns the program and arguments that run `command` in the namespaces. */
  commandLine(command: readonly string[], options: CommandOptions = {}): [string, string[]] {
    if (!this.isRunning) throw new Error(`cannot run ${command[0]}, because Debian 13 has stopped`);
    const { cwd = '/', env, hostNetwork } = options;
    const variables = [
      ...Object.entries({ ...baseEnvironment, ...env }),
      ...(hostNetwork ? proxyVariables() : []),
    ];
    const [program = '', ...args] = [
      ...(this.#cgroup ? joinCgroup(this.#cgroup) : []),
      ...['nsenter', `--target=${this.#pid}`, '--mount', '--pid', '--uts', '--ipc', '--cgroup'],
      ...(hostNetwork ? protectHostNetwork : ['--net']),
      ...(this.#cgroup ? ['setpriv', '--bounding-set', '-sys_time,-sys_module,-sys_rawio'] : []),
      ...['env', '--ignore-environment', `--chdir=${cwd}`],
      ...variables.map(([name, value]) => `${name}=${value}`),
      ...command,
    ];
    return [program, args];
  }

  /** Ends all processes at once, like a power failure. */
  async kill(): Promise<void> {
    if (this.isRunning) process.kill(this.#pid, 'SIGKILL');
    await this.exited;
  }
}
