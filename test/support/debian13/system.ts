/**
 * A throwaway Debian 13 system that runs at native speed on this machine's kernel, with or without systemd.
 * It has no AppArmor, udev or KVM; lab/debian-machine.ts emulates a machine for those.
 */
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { type RunOptions, type RunResult, run } from '../../../packages/server/src/host/process/exec.ts';
import { ensurePackages } from '../../../scripts/build/debian.ts';
import { waitFor } from '../node/wait.ts';
import { type Debian13Root, debian13Layers } from './layers.ts';
import { type CommandOptions, type NamespaceOptions, Namespaces } from './namespaces.ts';

export interface SystemOptions {
  readonly root: Debian13Root;
  /** Boots systemd. Such a system has no loop devices, and its cgroups may have no controllers. */
  readonly systemd?: boolean;
  /** Folders of this machine to mount read-write, keyed by their path in the system. */
  readonly mounts?: Readonly<Record<string, string>>;
  /** systemd sets it at boot. Defaults to `debian13`. */
  readonly hostName?: string;
}

export type SystemRunOptions = CommandOptions & Pick<RunOptions, 'input' | 'okCodes' | 'onLine' | 'timeout'>;

export class Debian13 {
  readonly #options: NamespaceOptions;
  #namespaces: Namespaces | undefined;

  private constructor(options: NamespaceOptions) {
    this.#options = options;
  }

  /** Starts a system on a new writable layer. With systemd, waits for the end of the boot. Needs root. */
  static async start({ root, systemd, mounts, hostName = 'debian13' }: SystemOptions): Promise<Debian13> {
    await ensurePackages(['iproute2']);
    const layers = await debian13Layers(root);
    const hierarchy = systemd ? await cgroupV2Hierarchy() : undefined;
    const folder = await mkdtemp('/var/tmp/ryokan-debian13-');
    const cgroup = hierarchy && join(hierarchy, basename(folder));
    const system = new Debian13({ folder, layers, mounts, cgroup });
    try {
      const etc = join(folder, 'upper/etc');
      await mkdir(etc, { recursive: true });
      await writeFile(join(etc, 'hostname'), `${hostName}\n`);
      await writeFile(join(etc, 'hosts'), `127.0.0.1 localhost\n::1 localhost\n127.0.1.1 ${hostName}\n`);
      await system.powerOn();
    } catch (error) {
      await system.stop();
      throw error;
    }
    return system;
  }

  /** ID of the first process on this machine, or undefined once the system has shut down. */
  get pid(): number | undefined {
    return this.#namespaces?.isRunning ? this.#namespaces.pid : undefined;
  }

  /** Returns the program and arguments that run `command` in the system, for callers that spawn it. */
  commandLine(command: readonly string[], options?: CommandOptions): [string, string[]] {
    if (!this.#namespaces) throw new Error(`cannot run ${command[0]}, because Debian 13 is powered off`);
    return this.#namespaces.commandLine(command, options);
  }

  /** Runs a command as root. Rejects if it fails. */
  async run(command: readonly string[], options: SystemRunOptions = {}): Promise<RunResult> {
    const { cwd: _cwd, env: _env, hostNetwork: _hostNetwork, ...runOptions } = options;
    return run(...this.commandLine(command, options), runOptions);
  }

  /** Runs a shell script that stops at the first error, and returns its trimmed output. */
  async shell(script: string, options?: SystemRunOptions): Promise<string> {
    return (await this.run(['sh', '-ec', script], options)).stdout.trim();
  }

  /** Copies a file or folder of this machine to the absolute path `target`, creating its parent folders. */
  async copyIn(source: string, target: string): Promise<void> {
    const staging = await mkdtemp(join(this.#options.folder, 'var-tmp/copy-'));
    try {
      await run('cp', ['--archive', '-H', source, join(staging, 'item')]);
      await this.run(['mkdir', '--parents', dirname(target)]);
      await this.run(['mv', '--no-target-directory', `/var/tmp/${basename(staging)}/item`, target]);
    } finally {
      await rm(staging, { recursive: true });
    }
  }

  /** Runs systemd's shutdown sequence, then boots with a new boot ID. */
  async reboot(timeoutSeconds = 300, command = ['systemctl', 'reboot']): Promise<void> {
    // The shutdown may kill systemctl before it exits.
    const outcome = await this.run(command).then(() => 'accepted', String);
    await waitFor(() => !this.#namespaces?.isRunning, {
      timeout: timeoutSeconds,
      what: `the shutdown of Debian 13 (${command.join(' ')}: ${outcome})`,
    });
    await this.powerOff();
    await this.powerOn();
  }

  /** Ends all processes at once, like a power failure. The files are kept. */
  async powerOff(): Promise<void> {
    await this.#namespaces?.kill();
    this.#namespaces = undefined;
    const { cgroup } = this.#options;
    if (!cgroup || !existsSync(cgroup)) return;
    // nsenter stays in the group for a moment after its command has died.
    await waitFor(
      async () => (await readFile(join(cgroup, 'cgroup.events'), 'utf8')).includes('populated 0'),
      {
        timeout: 30,
        what: `the end of all processes in ${cgroup}`,
      },
    );
    await run('find', [cgroup, '-depth', '-type', 'd', '-delete']);
  }

  /** Starts the system again after `powerOff`. */
  async powerOn(): Promise<void> {
    const { cgroup } = this.#options;
    if (cgroup) await mkdir(cgroup);
    this.#namespaces = await Namespaces.start(this.#options);
    if (!cgroup) return;
    let state = '';
    const hasBooted = async () => {
      // systemctl fails until systemd listens, and for every state except `running`.
      state = (await this.run(['systemctl', 'is-system-running'], { okCodes: [0, 1] })).stdout.trim();
      return state === 'running' || state === 'degraded';
    };
    await waitFor(hasBooted, { timeout: 300, every: 250, what: () => `the boot of Debian 13 (${state})` });
  }

  /** Ends all processes and deletes everything that the system has written. */
  async stop(): Promise<void> {
    await this.powerOff();
    await run('rm', ['-rf', '--one-file-system', this.#options.folder]);
  }
}

/** Calls `use` with a new system, and stops the system afterwards. */
export async function withDebian13<T>(
  options: SystemOptions,
  use: (system: Debian13) => Promise<T>,
): Promise<T> {
  const system = await Debian13.start(options);
  try {
    return await use(system);
  } finally {
    await system.stop();
  }
}

async function cgroupV2Hierarchy(): Promise<string> {
  const path = /^\S+ (\S+) cgroup2 /m.exec(await readFile('/proc/self/mounts', 'utf8'))?.[1];
  if (!path) throw new Error('systemd needs cgroup v2, which is not mounted on this machine');
  return path;
}
