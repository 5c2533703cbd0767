/**
 * The holder is a helper process that keeps a container's file systems frozen. It runs in the LXC monitor's
 * mount namespace. Even if all other processes are killed, it thaws the file systems and the container's
 * processes. A file system left frozen could never be unmounted, and its loop device could never be released.
 */

import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { launch } from '../../../host/process/launch.ts';
import { deadline } from '../../../util/deadline.ts';
import type { Freezer } from '../cgroup.ts';

export interface HoldTarget {
  /** PID of a process in the mount namespace. */
  readonly pid: number;
  /** Mount points of the file systems in that namespace. */
  readonly paths: readonly string[];
  /** Freezer to thaw together with the file systems, if any. */
  readonly freezer: Freezer | undefined;
}

/** Maximum time that the file systems stay frozen, per volume, so that a hung storage does not hang the container. */
const maxFreezePerVolume = deadline(30_000, 'load');
/** Exit code of timeout(1), which the holder returns if it was not released in time. */
const timeoutExitCode = 124;

/**
 * Script of the holder process. Its arguments are:
 * - the time limit in seconds
 * - the freezer's control file and the value that thaws it (both empty to skip thawing processes)
 * - the paths of the file systems
 *
 * The script waits for a line on stdin, freezes the file systems and prints `ready`. It thaws them at EOF on
 * stdin, which also occurs if the worker dies. If stdin closes before the first line, the script only thaws.
 */
const holderScript = `
trap '' PIPE
limit=$1 freezer=$2 word=$3
shift 3
freeze() { for path; do fsfreeze --freeze "$path" || return 1; done; }
read -r _ && freeze "$@" && echo ready && timeout "$limit" cat > /dev/null
end=$?
for path; do fsfreeze --unfreeze "$path" || [ $end = 1 ] || end=2; done
[ -z "$freezer" ] || echo "$word" > "$freezer"
exit $end
`;

export class FreezeHolder {
  private stderrText = '';
  private readonly ended: Promise<number | null>;

  private constructor(private readonly child: ChildProcess) {
    child.stdin?.on('error', () => {});
    child.stderr?.on('data', (data) => {
      this.stderrText += String(data);
    });
    this.ended = once(child, 'close').then(
      ([code]: (number | null)[]) => code ?? null,
      (error: unknown) => {
        this.stderrText = messageOf(error);
        return null;
      },
    );
  }

  /**
   * Starts a holder without freezing anything yet. It is controlled through a pipe that no other process
   * shares.
   */
  static start({ pid, paths, freezer }: HoldTarget, extraSeconds = 0): FreezeHolder {
    const args = [
      ...['--target', String(pid), '--mount', '--', 'sh', '-c', holderScript, 'sh'],
      ...[
        String((maxFreezePerVolume.ms() / 1000) * Math.max(1, paths.length) + extraSeconds),
        freezer?.path ?? '',
        freezer?.thaw ?? '',
        ...paths,
      ],
    ];
    // Run in a separate session, because the remaining processes in a killed worker's session are killed too.
    const { child } = launch('nsenter', args, { stdin: 'pipe', stdout: 'pipe', stderr: 'pipe', ref: true });
    return new FreezeHolder(child);
  }

  /** Resolves once the file systems are frozen. The caller must always call `end`, even if this fails. */
  async hold(signal: AbortSignal): Promise<void> {
    const { stdout, stdin } = this.child;
    // A timeout would not resume the container any earlier, because the kernel cannot interrupt the flush.
    const ready = stdout ? once(stdout, 'data', { signal }) : Promise.resolve();
    stdin?.write('\n');
    const first = await Promise.race([ready.then(() => 'ready'), this.ended]).catch(() => 'aborted');
    signal.throwIfAborted();
    if (first === 'ready') return;
    throw new RyokanError(
      'failed',
      msg`[lxc.fileSystemFreezeFailed] the file systems of the container could not be frozen: ${this.firstErrorLine()}`,
    );
  }

  /**
   * Thaws everything and resolves when that is done. `late` means that the time limit had already triggered
   * the thaw. `killed` means that the holder died and the freeze state is unknown.
   */
  async end(): Promise<'in time' | 'late' | 'killed'> {
    this.child.stdin?.end();
    const code = await this.ended;
    if (code === null) return 'killed';
    if (code === 2)
      throw new RyokanError(
        'failed',
        msg`[lxc.fileSystemThawFailed] a file system of the container is still frozen: ${this.firstErrorLine()}`,
      );
    return code === timeoutExitCode ? 'late' : 'in time';
  }

  private firstErrorLine(): string {
    return this.stderrText.trim().split('\n')[0] || 'the process that holds them ended';
  }
}
