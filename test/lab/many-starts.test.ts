/**
 * Starts 50 VMs concurrently on a small machine. This is a lab test because creating the VMs alone takes a
 * minute. test/integration/vm/runtime-faults.test.ts starts 12.
 */
import { expect, test } from 'vitest';
import { startNode } from '../support/node/node.ts';
import { startMany } from '../support/vm/many-starts.ts';

test('50 concurrent starts all succeed while the API stays responsive', async () => {
  const node = await startNode();
  try {
    const {
      ends,
      states,
      totalMs: total,
      latencies,
    } = await startMany(node, await node.admin(), {
      first: 500,
      count: 50,
    });
    const [median = 0, maxLatencyMs = 0] = [latencies[latencies.length >> 1], latencies.at(-1)];
    const figures = [total, median, maxLatencyMs].map((ms) => `${Math.round(ms)} ms`);
    console.log(`50 starts: ${figures[0]} in all; /version: median ${figures[1]}, longest ${figures[2]}`);
    expect(ends.filter((end) => end !== 'OK')).toEqual([]);
    expect(states.filter((state) => state !== 'running')).toEqual([]);
    expect(maxLatencyMs).toBeLessThan(5_000);
  } finally {
    await node.stop();
  }
}, 900_000);
