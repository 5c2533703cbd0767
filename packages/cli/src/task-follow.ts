/**
 * Follows a task until it finishes, printing its log and, on a terminal, its progress. The task's status and
 * log endpoints are the source of truth. The event stream only reduces latency, so a lost stream or a daemon
 * restart just delays the output.
 */
import { taskOutcome } from '@ryokan/api/schema/upid.ts';
import { exitCode, LocalError } from './errors.ts';
import { printable, textWidth } from './output/width.ts';
import type { Session } from './session.ts';

export interface TaskEnd {
  /** `OK`, a warning count such as `WARNINGS: 2`, or the error message. */
  readonly status: string;
  readonly exitCode: number;
}

interface LogLine {
  readonly n: number;
  readonly t: string;
}

interface TaskState {
  readonly status?: string;
  readonly exitstatus?: string;
}

/** Returns the node name in a UPID, or undefined if `text` is not a UPID. */
export function upidNode(text: unknown): string | undefined {
  return typeof text === 'string' ? /^UPID:([^:\s]+):(?:[^:\s]*:){6}$/.exec(text)?.[1] : undefined;
}

export const taskExitCode = (status: string): number =>
  taskOutcome(status) === 'failed' ? exitCode.refused : exitCode.ok;

/** Maximum time to wait for an unreachable daemon to come back. */
const reconnectTimeoutMs = 30_000;
/**
 * Polling intervals. The slow interval applies while the event stream is connected, and the fast interval
 * otherwise.
 */
const slowPollMs = 5000;
const fastPollMs = 250;

export interface FollowOptions {
  /** If true, the first Ctrl-C detaches without stopping the task. */
  readonly watchOnly?: boolean;
}

/**
 * Follows a task until it finishes and passes its log lines to `write`. The first Ctrl-C asks the task to
 * stop. A second Ctrl-C detaches and leaves the task running.
 */
export async function followTask(
  session: Session,
  upid: string,
  write: (text: string) => void,
  options: FollowOptions = {},
): Promise<TaskEnd> {
  const follower = new TaskFollower(session, upid, write, options.watchOnly === true);
  if (!options.watchOnly) session.system.ignoreClosedOutput?.();
  const release = session.system.onInterrupt(() => follower.interrupt());
  try {
    return await follower.run();
  } finally {
    release();
    follower.close();
  }
}

class TaskFollower {
  private lastPrintedLine = 0;
  private interrupts: number;
  private live = false;
  private ended = false;
  private progressLine = '';
  private readonly stream = new AbortController();
  private wake = new AbortController();
  private readonly path: string;
  private readonly session: Session;
  private readonly upid: string;
  private readonly write: (text: string) => void;

  constructor(session: Session, upid: string, write: (text: string) => void, watchOnly: boolean) {
    this.session = session;
    this.upid = upid;
    this.write = write;
    this.interrupts = watchOnly ? 1 : 0;
    this.path = `/nodes/${encodeURIComponent(upidNode(upid) ?? '')}/tasks/${encodeURIComponent(upid)}`;
  }

  async run(): Promise<TaskEnd> {
    void this.listen();
    for (;;) {
      const state = await this.poll();
      if (state?.status === 'stopped') {
        await this.drainLog();
        const status = state.exitstatus ?? 'unknown';
        return { status, exitCode: taskExitCode(status) };
      }
      if (this.interrupts > 1) return { status: 'left running', exitCode: exitCode.interrupted };
      await this.pause();
    }
  }

  close(): void {
    this.stream.abort();
    this.clearProgress();
  }

  interrupt(): void {
    this.interrupts++;
    this.clearProgress();
    if (this.interrupts === 1) {
      this.session.system.err('Stopping the task. Press Ctrl-C again to leave it running.\n');
      this.session.api.call('DELETE', this.path, {}).catch((error: unknown) => {
        this.session.system.err(
          `The task cannot be stopped: ${error instanceof Error ? error.message : error}\n`,
        );
      });
    } else {
      this.session.system.err(`The task goes on. Follow it with: pvenode task follow ${this.upid}\n`);
    }
    this.wakeUp();
  }

  /** Fetches the task status and prints any new log lines. Retries while the daemon is unreachable. */
  private async poll(): Promise<TaskState | undefined> {
    const deadline = Date.now() + reconnectTimeoutMs;
    for (;;) {
      try {
        const { data } = await this.session.api.call('GET', `${this.path}/status`, {});
        const state = data as TaskState;
        if (state.status !== 'stopped') await this.drainLog();
        return state;
      } catch (error) {
        // Tasks survive a daemon restart, so retry connection errors until the timeout or until the user
        // detaches with Ctrl-C.
        if (!(error instanceof LocalError) || Date.now() > deadline || this.interrupts > 1) throw error;
        await this.session.system.sleep(fastPollMs);
      }
    }
  }

  private async drainLog(): Promise<void> {
    const { data } = await this.session.api.call('GET', `${this.path}/log`, {
      start: String(this.lastPrintedLine),
      limit: '0',
    });
    const lines = data as LogLine[];
    // If there are no new lines, the API returns a single placeholder line with the number 1.
    if (lines.length === 1 && lines[0]?.n === 1 && lines[0].t === 'no content') return;
    for (const line of lines) this.show(line);
  }

  private show(line: LogLine): void {
    if (line.n !== this.lastPrintedLine + 1) return;
    this.lastPrintedLine = line.n;
    // Skip the final status line. The outcome is reported through the exit code and, on failure, on stderr.
    if (/^TASK (OK$|ERROR: |WARNINGS: )/.test(line.t)) return;
    this.clearProgress();
    this.write(`${printable(line.t)}\n`);
    this.drawProgress();
  }

  private async listen(): Promise<void> {
    try {
      for await (const event of this.session.api.events(
        '/cluster/events',
        { task: this.upid },
        this.stream.signal,
      )) {
        this.receive(event.type, JSON.parse(event.data) as Record<string, unknown>);
      }
    } catch {
      // Fall back to polling.
    }
    this.live = false;
    this.wakeUp();
  }

  private receive(type: string, data: Record<string, unknown>): void {
    // Poll once, because lines logged before the stream connected were not sent as events.
    if (type === 'hello') {
      this.live = true;
      this.wakeUp();
    }
    if (data.upid !== undefined && data.upid !== this.upid) return;
    if (type === 'log' && typeof data.n === 'number' && typeof data.t === 'string') {
      if (data.n > this.lastPrintedLine + 1) this.wakeUp();
      else this.show({ n: data.n, t: data.t });
    } else if (type === 'task' && data.upid === this.upid) {
      if (typeof data.progress === 'number') this.setProgress(data.progress, data.note);
      if (data.endtime !== undefined || data.exitstatus !== undefined) {
        this.ended = true;
        this.wakeUp();
      }
    }
  }

  private wakeUp(): void {
    this.wake.abort();
  }

  private async pause(): Promise<void> {
    if (!this.wake.signal.aborted) {
      const wait = this.live && !this.ended ? slowPollMs : fastPollMs;
      await this.session.system.sleep(wait, this.wake.signal);
    }
    this.wake = new AbortController();
  }

  private setProgress(fraction: number, note: unknown): void {
    const percent = `${Math.floor(fraction * 100)} %`.padStart(5);
    this.clearProgress();
    this.progressLine = typeof note === 'string' && note !== '' ? `${percent} ${printable(note)}` : percent;
    this.drawProgress();
  }

  private get drawsProgress(): boolean {
    return this.session.system.stderrIsTerminal && !this.session.output.quiet;
  }

  private drawProgress(): void {
    const columns = this.session.system.columns ?? 80;
    if (this.progressLine !== '' && this.drawsProgress && textWidth(this.progressLine) < columns) {
      this.session.system.err(this.progressLine);
    }
  }

  private clearProgress(): void {
    // Move to the start of the line and erase it (ECMA-48 EL).
    if (this.progressLine !== '' && this.drawsProgress) this.session.system.err('\r\x1b[K');
  }
}

/** Tasks never contain the output of an application, so it is fetched if the error refers to it. */
async function printProgramOutput({ api, system }: Session, upid: string, status: string): Promise<void> {
  const vmid = /'ryokan logs (\d+)'/.exec(status)?.[1];
  if (vmid === undefined) return;
  const path = `/nodes/${encodeURIComponent(upidNode(upid) ?? '')}/lxc/${vmid}/output`;
  // If the request fails, the error of the task still says where the output is.
  const response = await api.call('GET', path, { lines: '20' }).catch(() => undefined);
  const { text = '' } = (response?.data ?? {}) as { text?: string };
  for (const line of text.split('\n')) if (line.trim() !== '') system.err(`| ${printable(line)}\n`);
}

/** Follows a task, prints any error or warning summary to stderr, and returns the exit code. */
export async function followAndReport(
  session: Session,
  upid: string,
  write: (text: string) => void,
  options: FollowOptions = {},
): Promise<number> {
  const end = await followTask(session, upid, write, options);
  if (end.exitCode === exitCode.refused) {
    await printProgramOutput(session, upid, end.status);
    session.system.err(`${printable(end.status)}\n`);
  } else if (taskOutcome(end.status) === 'warning') session.system.err(`The task ended with ${end.status}\n`);
  return end.exitCode;
}

/** Ends a command whose response may be a UPID: prints that with `--detach`, and otherwise follows the task. */
export async function finishTask(
  session: Session,
  data: unknown,
  { alwaysWaits = false, write = session.system.err } = {},
): Promise<number> {
  const { system, output, rawOptions } = session;
  if (upidNode(data) === undefined) return exitCode.ok;
  if (rawOptions.detach !== '1' || alwaysWaits)
    return followAndReport(session, String(data), output.quiet ? () => {} : write);
  system.out(`${data}\n`);
  return exitCode.ok;
}
