/** Ends a cluster update whose coordinator stays offline, because no task is left that could report the failure. */

import { msg, withTexts } from '@ryokan/api/text.ts';
import { quorumLoss } from '../../../cluster/quorum.ts';
import { every } from '../../../host/every.ts';
import type { Logger } from '../../../host/log.ts';
import { changeRun, readRun, requireUnfinished, type UpdateRun } from './record.ts';
import { announceEnd, type RunServices } from './run.ts';
import { rebootTimeoutSeconds } from './steps.ts';

type WatchServices = RunServices & { readonly peers: { isOnline(node: string): boolean } };

const checkIntervalMs = 5000;
const timeoutMinutes = rebootTimeoutSeconds / 60;

export class CoordinatorWatch {
  private offline: { readonly upid: string; readonly sinceMs: number } | undefined;

  constructor(private readonly services: WatchServices) {}

  /** `nowMs` is a monotonic time, so that the clocks of the nodes do not matter. */
  async check(nowMs = performance.now()): Promise<void> {
    const { store, paths, peers } = this.services;
    const run = readRun(store);
    // Without quorum, this node may be the one that is cut off.
    if (run?.state !== 'running' || peers.isOnline(run.coordinator) || quorumLoss(paths)) {
      this.offline = undefined;
      return;
    }
    if (this.offline?.upid !== run.upid) this.offline = { upid: run.upid, sinceMs: nowMs };
    if (nowMs - this.offline.sinceMs >= timeoutMinutes * 60_000) await this.fail(run);
  }

  /** All nodes try this at about the same time. Only the one that changes the record notifies. */
  private async fail({ upid, coordinator }: UpdateRun): Promise<void> {
    const { store, settings } = this.services;
    const error = msg`[updates.coordinatorLost] The coordinating node '${coordinator}' has been offline for ${timeoutMinutes} minutes`;
    let failed: UpdateRun | undefined;
    await changeRun(store, settings.node, (stored) => {
      const run = requireUnfinished(stored);
      const isUnchanged = run.state === 'running' && run.upid === upid;
      failed = isUnchanged ? { ...run, state: 'failed', failure: withTexts({ error }) } : undefined;
      return failed ?? run;
    });
    if (failed) await announceEnd(this.services, failed);
  }
}

/** Returns a function that stops the timer. */
export function watchCoordinator(services: WatchServices & { readonly log: Logger }): () => Promise<void> {
  const watch = new CoordinatorWatch(services);
  const options = { log: services.log, level: 'warn' } as const;
  return every(
    'the check of the coordinator of a cluster update',
    checkIntervalMs,
    () => watch.check(),
    options,
  ).stop;
}
