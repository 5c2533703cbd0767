/** This node's knowledge of each guest's usage: the last sample, and a cached summary of the last 30 days. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { NodeGuestUsage, UsageSummary } from '@ryokan/api/methods/guests/guest-usage.ts';
import type { GuestSummary } from '../guests/core/summary.ts';
import { every, type Periodic } from '../host/every.ts';
import type { Sampler } from './sampler.ts';
import { summarize, windowSeconds } from './sizing.ts';

type Guest = Pick<GuestSummary, 'vmid' | 'uid' | 'rtime'>;

export interface UsageSources {
  readonly sampler: Pick<Sampler, 'guest' | 'series'>;
  /** Returns the guests of all nodes, because one that has moved leaves its history behind. */
  guests(): Iterable<Guest>;
  reportsMemory(vmid: number): boolean;
}

/** Reading the history of 1,000 guests takes too long for a request, and an hour hardly changes it. */
const refreshMs = 3600_000;
const sliceMs = 5;

export class GuestUsageCache {
  private summaries = new Map<number, { readonly uid: string | undefined; readonly month: UsageSummary }>();
  private firstRefresh: Promise<void> | undefined;
  private timer: Periodic | undefined;

  constructor(private readonly sources: UsageSources) {}

  start(): void {
    const round = (signal: AbortSignal) => {
      const refresh = this.refresh(signal);
      this.firstRefresh ??= refresh.catch(() => {});
      return refresh;
    };
    this.timer = every('the summary of guest metrics', refreshMs, round, { immediately: true });
  }

  async stop(): Promise<void> {
    await this.timer?.stop();
  }

  /** Omits the guests that this node has no data of. */
  async read(isVisible: (vmid: number) => boolean): Promise<NodeGuestUsage[]> {
    await this.firstRefresh;
    return [...this.sources.guests()].flatMap(({ vmid, uid }) => {
      const { diskRates, pressure = {} } = this.sources.sampler.guest(vmid);
      const cached = this.summaries.get(vmid);
      const month = cached?.uid === uid ? cached?.month : undefined;
      if ((!diskRates && !month) || !isVisible(vmid)) return [];
      const { pressurecpusome, pressurememorysome, pressureiosome } = pressure;
      const live = diskRates && {
        'read-rate': Math.round(diskRates.read),
        'write-rate': Math.round(diskRates.write),
        'reports-memory': this.sources.reportsMemory(vmid) ? (1 as const) : (0 as const),
        pressurecpusome,
        pressurememorysome,
        pressureiosome,
      };
      return { vmid, ...live, month };
    });
  }

  private async refresh(signal: AbortSignal): Promise<void> {
    const summaries: typeof this.summaries = new Map();
    let sliceEndMs = 0;
    for (const { vmid, uid, rtime = 0 } of [...this.sources.guests()]) {
      if (performance.now() > sliceEndMs) {
        await nextTurn();
        signal.throwIfAborted();
        sliceEndMs = performance.now() + sliceMs;
      }
      // A node that was off when a guest was removed still has its history, under the VMID of the next guest.
      const sinceSeconds = Math.max(Date.now() / 1000 - windowSeconds, rtime / 1000);
      const month = summarize(this.sources.sampler.series(vmid).points('month'), sinceSeconds);
      if (month) summaries.set(vmid, { uid, month });
    }
    this.summaries = summaries;
  }
}
