/** Runs programs through the guest agent. The agent is held only for single requests, so backups can use it meanwhile. */
import { RyokanError } from '@ryokan/api/errors.ts';
import pLimit from 'p-limit';
import { retryWhile, waitUntil } from '../../../../util/wait-until.ts';
import type { GuestServices } from '../../../core/guest-services.ts';
import { signalExitCodeBase } from '../../../exec/command.ts';
import { isRunning } from '../../lifecycle/process.ts';
import { withGuestAgent } from '../agent.ts';
import { AgentError, type AgentSession } from '../agent-client.ts';
import { type ExecResponse, execInGuest, execResponse } from '../agent-commands.ts';

/** A command that has started outlasts an agent that is busy, or frozen by a backup, for this long. */
const outageTimeoutMs = 120_000;

/** The agent logs each request in the guest, so a silent command is polled slowly. */
export const polling = { intervalMs: 5, maxIntervalMs: 500 };

/** While the file systems are frozen, the agent refuses most requests in the same way as those that it never allows. */
export const isDisabled = (error: unknown): boolean =>
  error instanceof AgentError &&
  (error.code === 'unsupported' || error.message.includes('has been disabled'));

export const exitCodeOf = ({ exitcode, signal = 0 }: ExecResponse): number =>
  Number.isInteger(exitcode) ? Number(exitcode) : signalExitCodeBase + (Number(signal) || 0);

export class AgentRunner {
  private readonly queue = pLimit(1);
  private hasStartedProgram = false;

  constructor(
    private readonly services: GuestServices,
    private readonly vmid: number,
  ) {}

  /** Repeats `work` only if the agent has not accepted one of its requests. */
  withAgent<T>(work: (agent: AgentSession) => Promise<T>, signal?: AbortSignal): Promise<T> {
    const { services, vmid } = this;
    let isConnected = false;
    const attempt = () => {
      signal?.throwIfAborted();
      isConnected = false;
      const connected = (agent: AgentSession) => {
        isConnected = true;
        return work(agent);
      };
      return withGuestAgent(services, vmid, connected, signal ? { signal } : {});
    };
    const isTemporary = (error: unknown) => {
      // An agent before version 6.0 gives no reason.
      if (isDisabled(error))
        return /frozen/.test(String(error)) || (this.hasStartedProgram && !/not allowed/.test(String(error)));
      const isUnreachable = !isConnected && error instanceof RyokanError && error.code === 'state';
      return isUnreachable && this.hasStartedProgram && isRunning(services.paths, vmid);
    };
    const retries = { intervalMs: 500, timeoutMs: outageTimeoutMs, signal };
    return retryWhile(isTemporary, () => this.queue(attempt), retries);
  }

  /** Returns the PID in the guest. */
  async start(
    argv: readonly string[],
    {
      input,
      signal,
      capture,
    }: { input?: string | Buffer | undefined; signal?: AbortSignal; capture?: boolean } = {},
  ): Promise<number> {
    const pid = await this.withAgent((agent) => execInGuest(agent, argv, input, capture), signal);
    this.hasStartedProgram = true;
    return pid;
  }

  /** The agent remembers a program until its exit has been fetched. */
  waitForExit(pid: number, signal?: AbortSignal): Promise<ExecResponse> {
    const exit = async () => {
      const response = await this.withAgent((agent) => execResponse(agent, pid), signal);
      return response.exited && response;
    };
    return waitUntil(exit, { ...polling, signal });
  }

  async runScript(script: string, args: readonly string[], input?: Buffer): Promise<ExecResponse> {
    return this.waitForExit(await this.start(['/bin/sh', '-c', script, 'sh', ...args], { input }));
  }
}
