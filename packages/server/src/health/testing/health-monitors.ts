/** A cluster of health monitors for unit tests. Requires fake timers. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished, vi } from 'vitest';
import { ownFeatures } from '../../cluster/features.ts';
import { membersPath } from '../../cluster/members-document.ts';
import { ClusterClient } from '../../cluster/rpc/cluster-client.ts';
import { MemoryStore } from '../../config-store/memory-store.ts';
import type { Finding, HealthCheck } from '../../host/health-check.ts';
import { createLogger } from '../../host/log.ts';
import { HealthMonitor } from '../monitor.ts';
import type { RunMode } from '../results.ts';

/** Monitors that share a store and call each other directly. */
export async function cluster(names = ['a', 'b', 'c'], older: readonly string[] = []) {
  const root = mkdtempSync(join(tmpdir(), 'ryokan-health-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const store = new MemoryStore();
  const nodes = names.map((name, id) => [name, { id, features: older.includes(name) ? [] : ownFeatures }]);
  const members = JSON.stringify({ nodes: Object.fromEntries(nodes) });
  if (names.length > 1) await store.commit([], [{ path: membersPath, text: members }]);
  const state = {
    /** What the check of each node, and that of the `cluster`, returns or throws. */
    found: {} as Record<string, Finding[] | Error>,
    offline: new Set<string>(),
    /** Nodes that are online, but do not respond in time. */
    slow: new Set<string>(),
    clocksAheadMs: {} as Record<string, number>,
    versions: {} as Record<string, string>,
    checkDurationsMs: {} as Record<string, number>,
    hasQuorum: true,
    /** Nodes that respond, but cannot reach the etcd members. */
    cutOff: new Set<string>(),
    isOutboxFull: false,
  };
  const sent: string[] = [];
  const transferred: string[] = [];
  const monitors = new Map<string, HealthMonitor>();
  const on = (node: string) => monitors.get(node) as HealthMonitor;
  const check = (id: string, source: string): HealthCheck => ({
    id,
    scope: source === 'cluster' ? 'cluster' : 'node',
    run() {
      vi.advanceTimersByTime(state.checkDurationsMs[source] ?? 0);
      const found = state.found[source] ?? [];
      if (found instanceof Error) throw found;
      return found;
    },
  });
  async function get(node: string, path: string) {
    if (state.slow.has(node)) throw new Error('timeout');
    const query = new URL(path, 'https://node').searchParams;
    if (path.includes('/history')) return on(node).localHistory();
    const report = await on(node).answerPeer(
      query.get('run') as RunMode,
      query.get('cluster') === '1',
      query.get('known')?.split(','),
    );
    transferred.push(...report.results.flatMap(({ findings }) => findings.map(({ id }) => id)));
    return { ...report, clock: report.clock + (state.clocksAheadMs[node] ?? 0) };
  }
  const restart = () => {
    for (const node of names) {
      const monitor = new HealthMonitor({
        node,
        store,
        folder: join(root, node),
        log: createLogger('test', 'silent'),
        checks: () => [check('own', node), check('common', 'cluster')],
        versions: async () => ({ ryokan: state.versions[node] ?? '1' }),
        hasQuorum: () => state.hasQuorum && !state.cutOff.has(node),
        isOnline: (peer) => !state.offline.has(peer),
        hasWrongClock: () => false,
        client: () =>
          new ClusterClient({
            transport: async (peer, { path }) => JSON.parse(JSON.stringify(await get(peer, path))),
          }),
        nameGuest: String,
        async notify({ subject }) {
          if (state.isOutboxFull) throw new Error('no space');
          sent.push(subject);
        },
      });
      monitors.set(node, monitor);
    }
  };
  restart();
  /** Runs one round per minute on all nodes at once, and returns the subjects of the notifications. */
  async function minutes(count: number): Promise<string[]> {
    const running = names.filter((node) => !state.offline.has(node) && !older.includes(node));
    for (let i = 0; i < count; i++) {
      vi.advanceTimersByTime(60_000);
      await Promise.all(running.map((node) => on(node).round(true)));
    }
    return sent.splice(0).sort();
  }
  const list = async (node: string) =>
    (await on(node).collect('quick')).findings.map(({ id, severity }) => `${severity} ${id}`);
  return { root, store, state, sent, transferred, on, restart, minutes, list };
}
