/** Starts many VMs at once and measures the effect on other API callers. */
import type { ApiSession } from '../node/api-session.ts';
import type { TestNode } from '../node/node.ts';
import { sleep } from '../node/wait.ts';

export interface ManyStarts {
  /** Exit status of each task. */
  readonly ends: readonly string[];
  /** Status of each VM afterward. */
  readonly states: readonly string[];
  /** Time in ms from the first start request until all VMs were running. */
  readonly totalMs: number;
  /** Latencies in ms of the /version requests sent during the test, in ascending order. */
  readonly latencies: readonly number[];
}

/**
 * Creates `count` VMs with VMIDs starting at `first`, and starts them all at once. They have no operating
 * system and are paused before their first instruction.
 */
export async function startMany(
  node: TestNode,
  admin: ApiSession,
  { first, count }: { readonly first: number; readonly count: number },
): Promise<ManyStarts> {
  const vmids = Array.from({ length: count }, (_, index) => first + index);
  const guest = (vmid: number, path: string) => `${node.path}/qemu/${vmid}/status/${path}`;
  for (const vmid of vmids) {
    const vmConfig = { vmid, memory: 16, freeze: 1, vga: 'none', tablet: 0 };
    await admin.run('POST', `${node.path}/qemu`, vmConfig, 120);
  }
  const watching = new AbortController();
  const watched = versionLatencies(await node.admin(), watching.signal);
  const startedAt = performance.now();
  try {
    const upids = await Promise.all(vmids.map((vmid) => admin.call<string>('POST', guest(vmid, 'start'))));
    const ends = await Promise.all(upids.map((upid) => admin.waitForTask(upid, 300)));
    const total = performance.now() - startedAt;
    const states = await Promise.all(
      vmids.map((vmid) => admin.get<{ status: string }>(guest(vmid, 'current'))),
    );
    watching.abort();
    return {
      ends: ends.map((end) => end.exitstatus),
      states: states.map(({ status }) => status),
      totalMs: total,
      latencies: await watched,
    };
  } finally {
    watching.abort();
    await Promise.all(vmids.map((vmid) => admin.call('POST', guest(vmid, 'stop'))));
  }
}

async function versionLatencies(session: ApiSession, signal: AbortSignal): Promise<number[]> {
  const latencies: number[] = [];
  while (!signal.aborted) {
    const startedAt = performance.now();
    await session.get('/version');
    latencies.push(performance.now() - startedAt);
    await sleep(50);
  }
  return latencies.sort((a, b) => a - b);
}
