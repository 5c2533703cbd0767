/**
 * Monitors the cluster's quorum. The daemon polls etcd every second and keeps a marker file in DATA/run while
 * quorum is lost. Any process can then reject config changes immediately and name the missing nodes.
 */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { NoQuorumError } from '../config-store/no-quorum-error.ts';
import type { Logger } from '../host/log.ts';
import type { DataPaths } from '../host/paths.ts';
import { recordUnexpected } from '../host/unexpected-errors.ts';
import { deadline } from '../util/deadline.ts';
import { waitUntil } from '../util/wait-until.ts';
import type { Members } from './members-document.ts';

const pollIntervalMs = 1000;
/**
 * Grace period during which changes wait instead of failing. It covers a leader election, or a member
 * restarting to trust a new node. A cluster with two voters has no quorum during such a restart.
 */
const electionGrace = deadline(6000, 'cpu');
/** An older marker file is ignored, because the daemon that wrote it may have exited. */
const markerMaxAge = deadline(10_000, 'cpu');

interface Loss {
  /** Milliseconds since the epoch. */
  readonly time: number;
  /** Names of the unreachable nodes. */
  readonly missing: readonly string[];
}

const lossFile = (paths: DataPaths): string => join(paths.run, 'no-quorum');

/** Returns an error if quorum is known to be lost, or undefined otherwise. */
export function quorumLoss(paths: DataPaths): RyokanError | undefined {
  const loss = readLoss(paths);
  if (!loss || Date.now() - loss.time > markerMaxAge.ms()) return undefined;
  const missing = loss.missing.join(', ');
  const text =
    missing === ''
      ? msg`[cluster.lostQuorum] the cluster has no quorum, so its configuration cannot be changed. Check the network between the nodes`
      : msg`[cluster.lostNodes] the cluster has no quorum, so its configuration cannot be changed. Start these nodes or restore their network connection: ${missing}`;
  return new NoQuorumError('unavailable', text, { context: { missing } });
}

function readLoss(paths: DataPaths): Loss | undefined {
  try {
    return JSON.parse(readFileSync(lossFile(paths), 'utf8')) as Loss;
  } catch {
    return undefined;
  }
}

export interface QuorumWatchOptions {
  readonly membership: { readonly members: Members | undefined; hasQuorum(): Promise<boolean> };
  readonly paths: DataPaths;
  /** Returns the names of the unreachable nodes. */
  readonly missing: () => readonly string[];
  readonly log: Logger;
}

export class QuorumWatch {
  private timer: NodeJS.Timeout | undefined;
  private closed = false;
  private lastGood = performance.now();
  private first: Promise<void> | undefined;
  /** Result of the last check, or undefined before the first one. */
  private good: boolean | undefined;
  /** True while changes are being rejected. */
  private lost = false;

  constructor(private readonly parts: QuorumWatchOptions) {}

  open(): void {
    this.removeMarker();
    this.first = this.poll();
  }

  close(): void {
    this.closed = true;
    clearTimeout(this.timer);
    this.removeMarker();
  }

  /** Result of the last check. Before the first check, only a standalone node has quorum. */
  get hadQuorum(): boolean {
    return this.good ?? !this.parts.membership.members;
  }

  /** A standalone node always has quorum. */
  async hasQuorum(): Promise<boolean> {
    await this.first;
    return this.hadQuorum;
  }

  /** Waits up to `timeoutMs` for quorum and returns whether it was reached. */
  async waitForQuorum(timeoutMs: number): Promise<boolean> {
    const isSettled = async () => (await this.hasQuorum()) || this.closed;
    await waitUntil(isSettled, { intervalMs: pollIntervalMs / 2, timeoutMs });
    return this.hadQuorum;
  }

  private async poll(): Promise<void> {
    try {
      this.good = !this.parts.membership.members || (await this.parts.membership.hasQuorum());
      if (this.closed) return;
      if (this.good) this.regain();
      else if (performance.now() - this.lastGood > electionGrace.ms()) this.lose();
    } catch (error) {
      recordUnexpected(error, 'the watch on the quorum');
    }
    this.timer = setTimeout(() => void this.poll(), pollIntervalMs).unref();
  }

  private regain(): void {
    this.lastGood = performance.now();
    if (!this.lost) return;
    this.lost = false;
    this.removeMarker();
    this.parts.log.info('the cluster has a quorum again');
  }

  private lose(): void {
    const loss: Loss = { time: Date.now(), missing: this.parts.missing() };
    if (!this.lost) this.parts.log.warn({ missing: loss.missing }, 'the cluster has no quorum');
    this.lost = true;
    writeFileSync(lossFile(this.parts.paths), JSON.stringify(loss));
  }

  private removeMarker(): void {
    rmSync(lossFile(this.parts.paths), { force: true });
  }
}
