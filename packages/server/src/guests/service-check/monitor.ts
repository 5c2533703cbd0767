/** Runs the service checks of this node's running guests in the daemon, and keeps their verdicts. */

import { msg, type Text } from '@ryokan/api/text.ts';
import { every } from '../../host/every.ts';
import { uptime, uptimeOf } from '../../host/process/procfs.ts';
import { recordUnexpected } from '../../host/unexpected-errors.ts';
import type { RunningGuest } from '../core/running-guests.ts';
import type { ProbeResult, ServiceCheck, Verdict } from './types.ts';

const roundMs = 2000;
const maxProbesPerRound = 16;
/** At one command in this time, each may take 50 ms of CPU time before all of them use 2 % of a core. */
export const commandSpacingSeconds = 2.5;
const maxExtendedSeconds = 600;
const retrySeconds = 10;

interface Sources {
  running(): Iterable<RunningGuest>;
  isPaused(guest: RunningGuest): boolean;
  checkOf(vmid: number): ServiceCheck | undefined;
  probe(vmid: number, check: ServiceCheck, signal: AbortSignal): Promise<ProbeResult>;
  onChange(vmid: number): void;
  /** Monotonic time in seconds. */
  now(): number;
}

/** The state of one check during one run of a guest. */
interface Watch {
  readonly pid: number;
  readonly check: ServiceCheck | undefined;
  readonly startedAt: number;
  verdict: Verdict;
  failures: number;
  /** The service has been seen up, which ends its start period. */
  hasBeenUp: boolean;
  /** Infinity while a probe runs. */
  dueAt: number;
}

const isCommand = ({ check }: Watch) => check?.probe.kind === 'command' || check?.probe.kind === 'custom';

export class ServiceMonitor {
  private readonly watches = new Map<number, Watch>();
  private commandCount = 0;

  constructor(private readonly sources: Sources) {}

  /** Returns undefined if the guest has no check. */
  verdict(guest: RunningGuest): Verdict | undefined {
    const { check, verdict } = this.watchOf(guest);
    return check && verdict;
  }

  /** Call this when the guest's config has changed. Another check begins without a verdict. */
  reconsider(vmid: number): void {
    const watch = this.watches.get(vmid);
    if (watch && JSON.stringify(watch.check) !== JSON.stringify(this.sources.checkOf(vmid)))
      this.watches.delete(vmid);
  }

  /** Returns a function that stops the checks. */
  start(): () => Promise<void> {
    return every('the service checks', roundMs, (signal) => this.round(signal)).stop;
  }

  /** Starts the probes that are due. It does not wait for them, so a slow guest delays no other. */
  round(signal: AbortSignal): void {
    const running = new Map([...this.sources.running()].map((guest) => [guest.vmid, guest]));
    for (const vmid of this.watches.keys()) if (!running.has(vmid)) this.watches.delete(vmid);
    const now = this.sources.now();
    const all = [...running.values()].map((guest) => ({ guest, watch: this.watchOf(guest) }));
    this.commandCount = all.filter(({ watch }) => isCommand(watch)).length;
    const due = all
      .filter(({ guest, watch }) => watch.check && watch.dueAt <= now && !this.sources.isPaused(guest))
      .sort((a, b) => a.watch.dueAt - b.watch.dueAt);
    for (const { guest, watch } of due.slice(0, maxProbesPerRound))
      this.run(guest.vmid, watch, signal).catch((error: unknown) => {
        if (!signal.aborted) recordUnexpected(error, 'a service check');
      });
  }

  private watchOf({ vmid, process }: RunningGuest): Watch {
    const known = this.watches.get(vmid);
    if (known?.pid === process.pid) return known;
    const now = this.sources.now();
    const watch: Watch = {
      pid: process.pid,
      check: this.sources.checkOf(vmid),
      startedAt: now - uptimeOf(process, uptime()),
      verdict: { state: 'starting' },
      failures: 0,
      hasBeenUp: false,
      dueAt: now,
    };
    this.watches.set(vmid, watch);
    return watch;
  }

  private async run(vmid: number, watch: Watch, signal: AbortSignal): Promise<void> {
    const { check } = watch;
    if (!check) return;
    watch.dueAt = Infinity;
    const result = await this.sources.probe(vmid, check, signal);
    const now = this.sources.now();
    const age = now - watch.startedAt;
    const isStarting = !watch.hasBeenUp && age < check.startSeconds;
    if (result.outcome === 'pass') {
      watch.failures = 0;
      watch.hasBeenUp = true;
      watch.verdict = { state: 'healthy' };
    } else if (result.outcome === 'pending') {
      // An unhealthy service that has started once more is unhealthy until it passes.
      watch.hasBeenUp = true;
      if (watch.verdict.state === 'healthy') watch.verdict = { state: 'starting' };
    } else if (!isStarting && ++watch.failures >= check.retries) {
      watch.verdict = { state: result.outcome === 'fail' ? 'unhealthy' : 'unknown', reason: result.reason };
    }
    const interval = this.intervalOf(watch, check);
    const isUndecided =
      watch.verdict.state === 'starting' ||
      result.outcome === 'pending' ||
      (watch.failures > 0 && watch.failures < check.retries);
    watch.dueAt =
      now + (isUndecided ? Math.min(interval, retrySeconds, isStarting ? age / 10 : Infinity) : interval);
    this.sources.onChange(vmid);
  }

  private intervalOf(watch: Watch, { intervalSeconds, hasFixedInterval }: ServiceCheck): number {
    if (hasFixedInterval || !isCommand(watch)) return intervalSeconds;
    return Math.max(intervalSeconds, Math.min(this.commandCount * commandSpacingSeconds, maxExtendedSeconds));
  }
}

/** Returns the warning for the guest's row, from which guests/health.ts makes a finding. */
export function serviceWarning({ state, reason = '' }: Verdict): Text | undefined {
  if (state === 'unhealthy')
    return msg`[check.warnUnhealthy] The service is unhealthy: ${reason}. Look at the guest's log, or correct its service check under Options`;
  if (state === 'unknown')
    return msg`[check.warnUnknown] The service check cannot be run: ${reason}. Remove the cause, or correct the check under Options`;
  return undefined;
}
