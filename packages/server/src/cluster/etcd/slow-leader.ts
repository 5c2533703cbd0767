/**
 * Moves the etcd leadership away from a member with a slow disk. Every write waits for the leader's disk, so
 * one such disk delays the heartbeats of all nodes. etcd elects a new leader by itself only if a sync takes
 * longer than its election timeout.
 *
 * This runs in the heartbeat process of every node, because the daemon on the leader's node uses the same
 * slow disk.
 */
import { Agent } from 'node:https';
import { messageOf } from '@ryokan/api/errors.ts';
import { EtcdClient, type EtcdTls } from '../../config-store/etcd/client.ts';
import { timedRequest } from './health.ts';
import { type DiskSample, readDiskSample } from './metrics.ts';

/** The disks are compared only while a heartbeat takes longer than this. */
const slowHeartbeatMs = 400;
/** Minimum mean duration of the leader's syncs. etcd's documentation recommends less than 10 ms. */
const slowFsyncSeconds = 0.25;
/** A successor's disk must be this many times faster, so that equally slow members do not take turns. */
const minSpeedup = 4;
/** Number of samples over which the mean is taken. There is one sample per slow heartbeat. */
const maxSamples = 4;
const transferTimeoutMs = 5000;

/** Samples of the members that responded, by client URL. */
export type DiskSamples = ReadonlyMap<string, DiskSample>;

export interface Leadership {
  sample(): Promise<DiskSamples>;
  transfer(leaderUrl: string, targetId: string): Promise<void>;
}

export class SlowLeaderWatch {
  private samples: DiskSamples[] = [];
  private isChecking = false;

  constructor(
    private readonly leadership: Leadership,
    private readonly log: (line: string) => void,
  ) {}

  /** Compares the members' disks if `heartbeat` does not settle quickly. */
  observe(heartbeat: Promise<void>): void {
    let isSlow = false;
    const timer = setTimeout(() => {
      isSlow = true;
      void this.check();
    }, slowHeartbeatMs);
    void heartbeat.finally(() => {
      clearTimeout(timer);
      // Let old samples expire, because a long healthy period would hide a slow disk in the mean.
      if (!isSlow) this.samples.shift();
    });
  }

  private async check(): Promise<void> {
    if (this.isChecking) return;
    this.isChecking = true;
    try {
      const now = await this.leadership.sample();
      const move = this.samples[0] && betterLeader(this.samples[0], now);
      this.samples = move ? [] : [...this.samples, now].slice(-maxSamples);
      if (!move) return;
      this.log(`the disk of the etcd leader ${move.leaderUrl} is slow: moving the leadership away`);
      await this.leadership.transfer(move.leaderUrl, move.targetId);
    } catch (error) {
      // Usually another node has moved the leadership first.
      this.log(`the etcd leadership was not moved: ${messageOf(error)}`);
    } finally {
      this.isChecking = false;
    }
  }
}

/** Returns the transfer to make, or undefined if the leader's disk is fast enough or no other is better. */
function betterLeader(
  before: DiskSamples,
  now: DiskSamples,
): { readonly leaderUrl: string; readonly targetId: string } | undefined {
  const members = [...now].flatMap(([url, { id, isLeader, fsyncCount, fsyncSeconds }]) => {
    const old = before.get(url);
    if (old?.id !== id || fsyncCount <= old.fsyncCount) return [];
    return { url, id, isLeader, mean: (fsyncSeconds - old.fsyncSeconds) / (fsyncCount - old.fsyncCount) };
  });
  const leader = members.find(({ isLeader }) => isLeader);
  if (!leader || leader.mean < slowFsyncSeconds) return undefined;
  // All nodes choose the same successor, because a request for another one would cancel the transfer.
  const [targetId] = members
    .filter(({ id, mean }) => id !== leader.id && mean * minSpeedup <= leader.mean)
    .map(({ id }) => id)
    .sort();
  return targetId === undefined ? undefined : { leaderUrl: leader.url, targetId };
}

/** Uses the metrics endpoint, which responds without waiting for the member's disk. */
export const etcdLeadership = (
  endpoints: () => readonly string[],
  tls: () => EtcdTls | undefined,
): Leadership => ({
  async sample() {
    const agent = new Agent({ ...tls() });
    const samples = new Map<string, DiskSample>();
    const read = async (url: string) => {
      const sample = readDiskSample((await timedRequest(url, '/metrics', agent)).text);
      if (sample) samples.set(url, sample);
    };
    await Promise.allSettled(endpoints().map(read));
    agent.destroy();
    return samples;
  },
  async transfer(leaderUrl, targetID) {
    const client = new EtcdClient([leaderUrl], tls());
    await client
      .request('/v3/maintenance/transfer-leadership', { targetID }, Date.now() + transferTimeoutMs)
      .finally(() => client.close());
  },
});
