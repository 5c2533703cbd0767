/** Polls guest memory statistics and adjusts the balloons to keep the node's memory usage at its target. */

import { messageOf } from '@ryokan/api/errors.ts';
import type { Logger } from '../../../host/log.ts';
import type { GuestSummary } from '../../core/summary.ts';
import type { QemuMonitor, RunningGuest } from '../monitor/monitor.ts';
import { type BalloonFigures, readBalloon } from './figures.ts';
import { type BalloonGuest, balloonTargets, type HostMemory } from './targets.ts';

/**
 * Maximum age of a balloon driver's report. A driver that has stopped reporting does not react to balloon
 * changes either.
 */
const maxReportAgeSeconds = 60;

export interface BalancerSources {
  readonly monitor: QemuMonitor;
  readonly guest: (vmid: number) => GuestSummary | undefined;
  readonly host: () => HostMemory;
  /** Target memory usage of the node, as a fraction from 0 to 1. */
  readonly target: () => number;
  readonly log: Logger;
  /** Called after a guest's memory statistics have been updated. */
  readonly onFigures: (vmid: number) => void;
}

export class Balancer {
  private readonly known = new Map<number, BalloonFigures>();
  private busy = false;

  constructor(private readonly sources: BalancerSources) {}

  /** Returns the statistics from the last poll, or undefined if the guest is stopped or has no balloon. */
  figures(vmid: number): BalloonFigures | undefined {
    return this.sources.monitor.get(vmid) ? this.known.get(vmid) : undefined;
  }

  /** Returns the bytes that the guest uses, excluding caches. Undefined until the guest has sent a report. */
  usedMemory(vmid: number): number | undefined {
    const report = this.figures(vmid)?.report;
    return report && report.total - report.free;
  }

  /**
   * Polls all guests and then adjusts their balloons. Never rejects. Does nothing if the previous round is
   * still running.
   */
  async round(): Promise<void> {
    if (this.busy) return;
    this.busy = true;
    try {
      const running = [...this.sources.monitor.all()];
      await Promise.all(running.map((guest) => this.pollGuest(guest)));
      for (const vmid of this.known.keys()) if (!this.sources.monitor.get(vmid)) this.known.delete(vmid);
      await this.balance(running);
    } finally {
      this.busy = false;
    }
  }

  private async pollGuest({ vmid, watch }: RunningGuest): Promise<void> {
    if (!watch || watch.silent) return;
    const { qmp } = watch;
    try {
      const figures = await readBalloon(qmp);
      if (figures) this.known.set(vmid, figures);
      else this.known.delete(vmid);
      this.sources.onFigures(vmid);
    } catch {
      // QEMU has just exited or is hung, which is reported elsewhere.
    }
  }

  private async balance(running: readonly RunningGuest[]): Promise<void> {
    const { host, log, target } = this.sources;
    const movable = running.flatMap((guest) => this.movable(guest) ?? []);
    if (movable.length === 0) return;
    for (const [vmid, value] of balloonTargets(host(), movable, target())) {
      try {
        log.debug({ vmid, value }, 'balloon');
        await this.sources.monitor.get(vmid)?.watch?.qmp.execute('balloon', { value });
      } catch (error) {
        log.warn({ vmid, reason: messageOf(error) }, 'could not change the memory of a guest');
      }
    }
  }

  /** Returns the guest's ballooning limits, or undefined if its memory must not be adjusted. */
  private movable({ vmid, watch }: RunningGuest): BalloonGuest | undefined {
    const guest = this.sources.guest(vmid);
    const figures = this.known.get(vmid);
    const min = guest?.balloon;
    if (!guest || min === undefined || min === 0 || min >= guest.maxmem || guest.shares === 0)
      return undefined;
    // Skip locked guests, because a task that saves or migrates memory needs its size to stay constant.
    if (watch?.qmpstatus !== 'running' || watch.silent || guest.lock !== undefined || !figures?.report)
      return undefined;
    if (Date.now() / 1000 - figures.report.time > maxReportAgeSeconds) return undefined;
    return { vmid, actual: figures.actual, min, max: guest.maxmem, shares: guest.shares };
  }
}
