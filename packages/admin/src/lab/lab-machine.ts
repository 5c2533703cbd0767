/**
 * Machines of the lab: process, network, mount and host name namespaces whose first process holds them. When it is killed, the
 * kernel kills all others in them at the same moment, as a power loss would.
 */
import { spawn } from 'node:child_process';
import { closeSync, openSync, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';
import { ensureDir } from '@ryokan/server/host/files.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import {
  claimPidFile,
  type ProcessId,
  readPidFile,
  removePidFile,
} from '@ryokan/server/host/process/pidfile.ts';
import { processStat } from '@ryokan/server/host/process/procfs.ts';
import { signalProcess, waitForExit } from '@ryokan/server/host/process/terminate.ts';
import { Problem } from '../terminal.ts';

/**
 * The first process. /sys shows the network devices of the namespace in which it was mounted, so it is mounted again, with the
 * control groups of the host below it. Then it collects ended processes that nobody else waits for.
 */
const firstProcess = `
hostname "$1" &&
mount -t sysfs sysfs "$2" &&
mount --rbind /sys/fs/cgroup "$2/fs/cgroup" &&
mount --move "$2" /sys &&
ip link set lo up || exit 1
echo ready
exec >/dev/null
while :; do sleep 86400 & wait; done`;

export class Machine {
  private readonly pidFile: string;

  /** `folder`: of the lab. */
  constructor(
    readonly name: string,
    private readonly folder: string,
  ) {
    this.pidFile = join(folder, `${name}.pid`);
  }

  /** Its first process, as the host numbers it; undefined when it is off. */
  get process(): ProcessId | undefined {
    return readPidFile(this.pidFile);
  }

  async switchOn(): Promise<void> {
    const sys = join(this.folder, 'sys');
    await ensureDir(sys, { mode: 0o755 });
    const log = openSync(join(this.folder, `${this.name}.log`), 'a', 0o600);
    const spaces = ['--net', '--pid', '--mount', '--uts', '--fork', '--kill-child', '--mount-proc'];
    const holder = spawn('unshare', [...spaces, 'sh', '-c', firstProcess, 'sh', this.name, sys], {
      cwd: '/',
      detached: true,
      stdio: ['ignore', 'pipe', log],
    });
    closeSync(log);
    await new Promise<void>((resolve, reject) => {
      const fail = () =>
        reject(new Problem(`machine ${this.name} does not start; see ${this.folder}/${this.name}.log`));
      holder.once('error', fail).once('exit', fail);
      holder.stdout?.once('data', () => resolve());
    });
    holder.removeAllListeners().stdout?.destroy();
    holder.unref();
    const first = readFileSync(`/proc/${holder.pid}/task/${holder.pid}/children`, 'utf8');
    claimPidFile(this.pidFile, Number.parseInt(first, 10));
  }

  /** All its processes have ended when this resolves. */
  async cutPower(): Promise<void> {
    const first = this.process;
    if (first) {
      const space = processSpace(first.pid, 'pid');
      signalProcess(first, 'SIGKILL');
      wakeParents(space);
      if (!(await waitForExit(first, 20_000)))
        throw new Problem(`processes of ${this.name} do not end; see 'ps -ef' for those in state D`);
    }
    removePidFile(this.pidFile);
  }

  /** Put before a program and its arguments to run it on this machine. */
  get prefix(): [string, ...string[]] {
    const first = this.process;
    if (!first) throw new Problem(`${this.name} is off`);
    return ['nsenter', '--target', String(first.pid), '--net', '--pid', '--mount', '--uts'];
  }

  async run(program: string, args: readonly string[], timeout = 30_000): Promise<string> {
    const [first, ...rest] = this.prefix;
    return (await run(first, [...rest, program, ...args], { timeout })).stdout;
  }

  /** Runs `ip` with this machine's network and the host's process numbers. */
  async ip(...words: string[]): Promise<string> {
    const target = String(this.process?.pid ?? 0);
    return (await run('nsenter', ['--target', target, '--net', 'ip', ...words])).stdout;
  }
}

const processSpace = (pid: number, kind: 'pid' | 'pid_for_children'): string | undefined => {
  try {
    return readlinkSync(`/proc/${pid}/ns/${kind}`);
  } catch {
    return undefined;
  }
};

/**
 * nsenter(1) stops itself when the program that it has started on a machine is stopped. The kernel keeps a machine whose processes have
 * ended until their parents have taken notice.
 */
function wakeParents(space: string | undefined): void {
  for (const pid of readdirSync('/proc').map(Number)) {
    if (!(pid > 1) || space === undefined || processSpace(pid, 'pid') === space) continue;
    if (processSpace(pid, 'pid_for_children') !== space) continue;
    const startTime = processStat(pid)?.startTime;
    if (startTime !== undefined) signalProcess({ pid, startTime }, 'SIGCONT');
  }
}
