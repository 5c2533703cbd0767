/** Benchmarks the memory and CPU usage of Ryokan itself while it is idle. */
import type { TestNode } from '../test/support/node/node.ts';
import { sleep, waitFor } from '../test/support/node/wait.ts';
import { type BenchContext, type Measured, single } from './lib/figure.ts';
import { nodeWithGuests } from './lib/guests.ts';
import { cpuSeconds, memoryOf, nodeProcesses } from './lib/processes.ts';
import { compared, forBoth, type Pair, type SideBySide, withNodes } from './lib/side-by-side.ts';

/** Idle time before memory is measured, in seconds. */
const idleSeconds = 15;
const memoryLimits: Readonly<Record<number, number>> = { 0: 200, 1000: 260 };
const maxProportionalMB = 95;

const runningGuests = 10;
/**
 * Time to wait before measuring CPU usage, in seconds. The wait lets the firmware finish. It also covers the
 * start of a new worker, which replaces the workers that ran the start tasks. That happens about 7 s after
 * the last task and takes about 0.4 s of CPU time.
 */
const settleSeconds = 15;
const cpuSampleSeconds = 20;
/** Maximum CPU usage, in percent of one core. */
const maxCpuPercent = 2;

export async function idle(context: BenchContext): Promise<Measured[]> {
  const nodes = [await nodeWithGuests(0)];
  try {
    nodes.push(await nodeWithGuests(1000));
    const memory = await measureMemory(nodes, context);
    await nodes.pop()?.stop();
    return [...memory, await measureCpu(context)];
  } finally {
    for (const node of nodes) await node.stop();
  }
}

/** All four nodes run at the same time, so that each shares the pages of Node.js with as many processes. */
export const idleSideBySide: SideBySide = ({ note }, checkouts) => {
  const start = (guests: number) => (checkout: string) => nodeWithGuests(guests, undefined, checkout);
  return withNodes(checkouts, start(0), (empty) =>
    withNodes(checkouts, start(1000), async (full) => {
      for (const nodes of [empty, full]) await forBoth((side) => simulateUiVisit(nodes[side]));
      note(`memory: ${idleSeconds} s of quiet`);
      await sleep(idleSeconds * 1000);
      return [...(await compareMemory('0', empty)), ...(await compareMemory('1,000', full))];
    }),
  );
};

async function compareMemory(guests: string, nodes: Pair<TestNode>): Promise<Measured[]> {
  const samples = await forBoth(async (side) => [memoryOf(nodeProcesses(await nodes[side].daemonPid()))]);
  return [
    compared({ name: `memory with ${guests} guests, resident`, unit: 'MB' }, samples, ({ resident }) =>
      megabytes(resident),
    ),
    compared({ name: '  proportional', unit: 'MB' }, samples, ({ proportional }) => megabytes(proportional)),
  ];
}

async function measureMemory(nodes: readonly TestNode[], { note }: BenchContext): Promise<Measured[]> {
  for (const node of nodes) await simulateUiVisit(node);
  note(`memory: ${idleSeconds} s of quiet`);
  await sleep(idleSeconds * 1000);
  const figures: Measured[] = [];
  for (const [index, guests] of [0, 1000].entries()) {
    const node = nodes[index];
    if (!node) continue;
    const pids = nodeProcesses(await node.daemonPid());
    const { resident, proportional } = memoryOf(pids);
    const limit = memoryLimits[guests] ?? 0;
    const name = `memory with ${guests.toLocaleString('en')} guests`;
    figures.push(
      {
        name: `${name}, ${pids.length} processes, resident`,
        row: guests === 0 ? { id: 'idle-memory' } : undefined,
        unit: 'MB',
        ours: single(megabytes(resident)),
        target: { text: `at most ${limit} MB`, met: megabytes(resident) <= limit },
      },
      {
        name: '  proportional, sharing Node.js with a second node and the benchmark',
        unit: 'MB',
        ours: single(megabytes(proportional)),
        ...(guests === 0 && {
          target: {
            text: `at most ${maxProportionalMB} MB`,
            met: megabytes(proportional) <= maxProportionalMB,
          },
        }),
      },
    );
  }
  return figures;
}

const megabytes = (bytes: number): number => bytes / 1e6;

/** Sends the requests of a brief visit to the Web UI, then disconnects. */
async function simulateUiVisit(node: TestNode): Promise<void> {
  const admin = await node.admin();
  for (const path of ['/version', '/cluster/resources', '/cluster/tasks', `${node.path}/status`]) {
    await admin.get(path);
  }
  admin.close();
}

/**
 * Returns the config of the smallest guest that actually runs. Its firmware finds no boot device and keeps
 * retrying.
 */
const tinyGuest = (vmid: number): string =>
  `memory: 16\ncores: 1\nname: idle-${vmid}\nscsihw: virtio-scsi-pci\n`;

async function measureCpu({ note }: BenchContext): Promise<Measured> {
  const node = await nodeWithGuests(runningGuests, tinyGuest);
  try {
    const admin = await node.admin();
    const guests = await admin.get<{ vmid: number }[]>('/cluster/resources', { type: 'vm' });
    for (const { vmid } of guests) await admin.run('POST', `${node.path}/qemu/${vmid}/status/start`);
    await waitFor(async () => (await running(node)) === runningGuests, {
      timeout: 20,
      what: 'running guests',
    });
    admin.close();
    note(`CPU: ${settleSeconds + cpuSampleSeconds} s with ${runningGuests} running guests`);
    await sleep(settleSeconds * 1000);
    const pids = nodeProcesses(await node.daemonPid());
    const [startedAt, before] = [performance.now(), cpuSeconds(pids)];
    await sleep(cpuSampleSeconds * 1000);
    const share = ((cpuSeconds(pids) - before) / ((performance.now() - startedAt) / 1000)) * 100;
    return {
      name: `CPU with ${runningGuests} running guests, of one core`,
      row: { id: 'idle-cpu', size: `${runningGuests} running guests` },
      unit: '%',
      ours: single(share),
      target: { text: `under ${maxCpuPercent} %`, met: share < maxCpuPercent },
    };
  } finally {
    await node.stop();
  }
}

async function running(node: TestNode): Promise<number> {
  const admin = await node.admin();
  const guests = await admin.get<{ status: string }[]>('/cluster/resources', { type: 'vm' });
  return guests.filter(({ status }) => status === 'running').length;
}
