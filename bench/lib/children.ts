/**
 * Helper processes for the benchmarks. Each helper is a fork of this program that runs in a given role and is
 * controlled over IPC.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';

export const childFlag = '--child';

/** Message handler of a helper process. It sends exactly one reply per message. */
export type Role = (message: unknown) => Promise<unknown>;

/** Handles messages in the helper process until the parent closes the IPC channel. */
export function serveRole(role: Role): void {
  process.on('message', (message) => {
    role(message).then(
      (answer) => process.send?.({ answer }),
      (error: unknown) => process.send?.({ error: String(error) }),
    );
  });
  process.on('disconnect', () => process.exit(0));
}

export class Helper {
  readonly #child: ChildProcess;

  /**
   * Starts a helper. `prefix` is an optional wrapper command, for example to run it in the network namespace
   * of another machine.
   */
  constructor(role: string, prefix: readonly string[] = []) {
    const [execPath = '', ...execArgv] = [...prefix, process.execPath];
    this.#child = fork(process.argv[1] ?? '', [childFlag, role], {
      execPath,
      execArgv,
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      // Replies contain arrays of thousands of latencies.
      serialization: 'advanced',
    });
  }

  get pid(): number {
    return this.#child.pid ?? 0;
  }

  /** Sends a message and waits for the reply. Only one request may be in flight at a time. */
  async ask<T>(message: object): Promise<T> {
    const ended = new AbortController();
    const onExit = () => ended.abort(new Error('a helper process of the bench ended'));
    this.#child.once('exit', onExit);
    try {
      this.#child.send(message);
      const [reply] = (await once(this.#child, 'message', { signal: ended.signal })) as [
        { answer?: T; error?: string },
      ];
      if (reply.error !== undefined) throw new Error(reply.error);
      return reply.answer as T;
    } finally {
      this.#child.off('exit', onExit);
    }
  }

  async stop(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    const exit = once(this.#child, 'exit');
    this.#child.disconnect();
    await exit;
  }
}
