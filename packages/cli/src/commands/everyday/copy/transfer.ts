/** Joins a program of this node and a command in a guest, as a pipe in a shell does. */
import type { ChildProcess, StdioOptions } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, constants, mkdtempSync, openSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { PassThrough } from 'node:stream';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import type { ParamValues } from '../../../arguments.ts';
import { ApiError, LocalError } from '../../../errors.ts';
import { printable } from '../../../output/width.ts';
import type { Session } from '../../../session.ts';
import { type GuestRow, guestLabel } from '../find-guest.ts';
import { GuestProcess, writerOf } from '../guest-stream.ts';

export interface Transfer {
  readonly session: Session;
  readonly guest: GuestRow;
  /** Parameters of the API method `exec`. */
  readonly options: ParamValues;
  readonly direction: 'to-guest' | 'from-guest';
  readonly remote: readonly string[];
  readonly local: readonly string[];
  /** The input of a local program that sends, or the descriptor of the output of one that receives. */
  readonly localInput?: Buffer;
  readonly localOutput?: number;
}

const maxMessageLength = 2000;

/** Collects the start of an untrusted message. */
export class Message {
  text = '';
  private readonly decoder = new TextDecoder();
  readonly add = (bytes: Uint8Array): void => {
    if (this.text.length < maxMessageLength) this.text += this.decoder.decode(bytes, { stream: true });
  };

  toString(): string {
    return printable(this.text.slice(0, maxMessageLength).trim());
  }
}

/** Starts the command with one end of a FIFO, and returns the other end. The data then bypasses both Node.js processes. */
async function startWithFifo({ session, guest, options, direction, remote }: Transfer) {
  const { execFileSync } = await import('node:child_process');
  const folder = mkdtempSync(resolve(session.dataDir, 'run/copy-'));
  const file = join(folder, 'fifo');
  let bothEnds: number | undefined;
  try {
    execFileSync('mkfifo', ['-m', '600', file]);
    // This keeps the other opens from waiting.
    bothEnds = openSync(file, constants.O_RDWR);
    const sends = direction === 'to-guest';
    const command = await GuestProcess.start(session, guest, remote, {
      ...options,
      fifo: sends ? 'stdin' : 'stdout',
      file,
    });
    return { command, end: openSync(file, sends ? constants.O_WRONLY : constants.O_RDONLY) };
  } finally {
    if (bothEnds !== undefined) closeSync(bothEnds);
    rmSync(folder, { recursive: true });
  }
}

/** Shows how much the program, or the one in its sandbox, has written. Returns a function that ends the display. */
function showProgress({ system, output }: Session, { pid }: ChildProcess): () => void {
  if (!system.stderrIsTerminal || output.quiet) return () => {};
  let isShown = false;
  const writtenBy = (id: string): number => {
    const [child] = system.readText(`/proc/${id}/task/${id}/children`)?.split(' ') ?? [];
    return child
      ? writtenBy(child)
      : Number(/^wchar: (\d+)/m.exec(system.readText(`/proc/${id}/io`) ?? '')?.[1]);
  };
  const timer = setInterval(() => {
    try {
      const bytes = writtenBy(String(pid));
      if (bytes >= 0) system.err(`\rCopied ${readableSize(bytes)}\x1b[K`);
      isShown = true;
    } catch {
      // The program has just exited.
    }
  }, 1000);
  return () => {
    clearInterval(timer);
    if (isShown) system.err('\r\x1b[K');
  };
}

/** Rejects unless both sides succeed. */
export async function transfer(request: Transfer): Promise<void> {
  const { session, guest, options, direction, remote, local, localInput, localOutput } = request;
  const { spawn } = await import('node:child_process');
  const sends = direction === 'to-guest';
  const { command, end } =
    guest.type === 'lxc' && guest.node === session.localNode
      ? await startWithFifo(request)
      : { command: await GuestProcess.start(session, guest, remote, options), end: 'pipe' as const };
  const stdio: StdioOptions = sends ? ['pipe', end, 'pipe'] : [end, localOutput ?? 'ignore', 'pipe'];
  const [program = '', ...args] = local;
  // Variables such as TAR_OPTIONS must not apply.
  const child = spawn(program, args, { stdio, env: { PATH: '/usr/bin:/bin', LC_ALL: 'C.UTF-8' } });
  if (end !== 'pipe') closeSync(end);
  const [localMessage, guestMessage] = [new Message(), new Message()];
  child.stderr?.on('data', localMessage.add);
  child.stdin?.on('error', () => {});
  if (sends) child.stdin?.end(localInput);
  const closed = once(child, 'close').catch((error: Error) => localMessage.add(Buffer.from(error.message)));
  const stopProgress = showProgress(session, child);
  const localFailure = () => new LocalError(`the copy is incomplete: ${localMessage}`);
  const receiver = sends ? undefined : child.stdin;
  const write = receiver && writerOf(receiver);
  try {
    const code = await command.wait({
      // Node.js discards the unread output of a program that has exited, unless it is piped.
      stdin: child.stdout?.pipe(new PassThrough()),
      // tar exits at the end marker, before the padding.
      stdout: (bytes) =>
        write?.(bytes).catch(async () => {
          await closed;
          if (child.exitCode !== 0) throw localFailure();
        }),
      stderr: guestMessage.add,
    });
    receiver?.end();
    if (sends && code !== 0) child.kill();
    await closed;
    // A failure of the sender also fails the receiver, and a receiver that gives up makes the sender fail silently.
    const hasLocalCause =
      child.exitCode !== 0 && (sends ? child.exitCode !== null : code === 0 || code > 128);
    if (code !== 0 && !(hasLocalCause && localMessage.text !== '' && guestMessage.text === ''))
      throw new ApiError(
        500,
        `the copy is incomplete. ${guestLabel(guest)} reports: ${String(guestMessage) || `exit code ${code}`}`,
      );
    if (child.exitCode !== 0) throw localFailure();
  } finally {
    stopProgress();
    child.kill();
    child.stdout?.destroy();
    await closed;
  }
}
