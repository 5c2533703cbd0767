import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { shutDownNodes } from './cluster-shutdown.ts';

const members = [
  { name: 'pve1', online: 1, local: 1 },
  { name: 'pve2', online: 1 },
];

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'performance'] }));
afterEach(() => void vi.useRealTimers());

/** Guest N has the startup order N and needs `seconds[N - 1]` to shut down. Returns the events with their times. */
async function shutDown(
  seconds: readonly number[],
  nodes = members,
  isReplicating = false,
  hasPowerReturned = false,
): Promise<string[]> {
  const begin = performance.now();
  const events: string[] = [];
  const record = (event: string) => void events.push(`${event} at ${(performance.now() - begin) / 1000}`);
  let guests = seconds.map((_seconds, at) => ({ node: `pve${(at % 2) + 1}`, vmid: at + 1, order: at + 1 }));
  const steps: Parameters<typeof shutDownNodes>[1] = {
    prepare: async () => {},
    runningGuests: async (node) => guests.filter((guest) => guest.node === node),
    async stopGuests(_node, vmids, timeout) {
      const [vmid = 0] = vmids ?? [];
      record(`ask ${vmid}`);
      if (seconds[vmid - 1] === Infinity) await new Promise(() => {});
      await new Promise((resolve) => setTimeout(resolve, Math.min(timeout, seconds[vmid - 1] ?? 0) * 1000));
      guests = guests.filter((guest) => guest.vmid !== vmid);
    },
    finish: async () => !isReplicating || new Promise<boolean>(() => {}),
    shouldResume: async () => hasPowerReturned,
    resume: async (node) => record(`resume ${node}`),
    startGuests: async (node, stopped) => record(`start ${stopped?.map(({ vmid }) => vmid)} on ${node}`),
    powerOff: async (node) => record(`off ${node}`),
  };
  const done = shutDownNodes(nodes, steps, 120, () => {}).catch((error: unknown) => record(String(error)));
  await vi.runAllTimersAsync();
  await done;
  return events;
}

test.each([
  ['follows the startup order across nodes', [5, 5, 5], 5, 10, 15],
  ['keeps the total timeout if no guest reacts', [999, 999, 999], 40, 80, 120],
  ['lets a slow guest finish after its share of the time', [5, 5, 70], 40, 70, 75],
])('a cluster shutdown %s', async (_title, seconds, second, third, end) => {
  expect(await shutDown(seconds)).toEqual([
    'ask 3 at 0',
    `ask 2 at ${second}`,
    `ask 1 at ${third}`,
    `off pve2 at ${end}`,
    `off pve1 at ${end}`,
  ]);
});

test.each([
  [110, 120],
  [999, 123],
])('cuts the final replication short if a guest needs %i s, and powers off at %i s', async (seconds, end) => {
  expect((await shutDown([seconds], members, true)).at(-1)).toBe(`off pve1 at ${end}`);
});

test('powers off all nodes although the task that stops a guest hangs', async () => {
  expect((await shutDown([5, Infinity])).slice(-3)).toEqual([
    'off pve2 at 153',
    'off pve1 at 153',
    expect.stringContaining('may still run: pve2.'),
  ]);
});

test('starts the guests again instead of powering off if mains power has returned', async () => {
  expect((await shutDown([5, 5, 5], members, false, true)).slice(3)).toEqual([
    'resume pve1 at 15',
    'resume pve2 at 15',
    'start 1,3 on pve1 at 15',
    'start 2 on pve2 at 15',
  ]);
});

test('powers off the other nodes and then fails with the name of an offline node', async () => {
  expect(await shutDown([], [...members, { name: 'pve3', online: 0 }])).toEqual([
    'off pve2 at 0',
    'off pve1 at 0',
    expect.stringContaining('may still run: pve3.'),
  ]);
});
