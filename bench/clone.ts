/**
 * Benchmarks cloning through the API against running qemu-img and QEMU directly. Measures one linked clone of
 * a 32 GiB template. Also measures 20 clones created and started concurrently, compared with a shell script
 * that does the same sequentially.
 */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { dataPaths } from '@ryokan/server/host/paths.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import type { ApiSession } from '../test/support/node/api-session.ts';
import { startNode, type TestNode } from '../test/support/node/node.ts';
import { sleep } from '../test/support/node/wait.ts';
import { asRatio, type BenchContext, type Measured, overhead, pairwise, spread } from './lib/figure.ts';
import { createIdleVm, diskPath } from './lib/idle-vm.ts';
import { captureGuestCommand } from './lib/raw-guest.ts';
import { timeStartScript } from './lib/start-script.ts';
import { TaskEnds } from './lib/task-ends.ts';

const template = 900;
const firstVmid = 7300;
const cloneRounds = 9;
const batchRounds = 3;
const batchSize = 20;
/** Maximum overhead over the raw clone, in ms. */
const maxOverheadMs = 100;
/** Maximum ratio of the batch time through the API to the time of the shell script. */
const maxRatio = 1;
/**
 * Pause before each clone, in ms. It lets the spare worker become ready again, as it would be in real use.
 */
const settleMs = 700;
/** Time after which the node has replaced its used workers with a fresh spare, which would slow down the baseline. */
const workerRenewalMs = 6000;

interface Bench {
  readonly node: TestNode;
  readonly admin: ApiSession;
  readonly ends: TaskEnds;
  /** Path of the template's disk. */
  readonly base: string;
}

export async function clone({ note }: BenchContext): Promise<Measured[]> {
  const node = await startNode({ name: 'bench', natBridge: true, controlGroups: true });
  let ends: TaskEnds | undefined;
  try {
    const admin = await node.admin();
    ends = await TaskEnds.open(admin, node.url);
    await createIdleVm(admin, { node: node.name, vmid: template, memoryMib: 64, storage: 'local' });
    await admin.run('POST', `${node.path}/qemu/${template}/template`);
    const base = await diskPath(admin, { node: node.name, vmid: template });
    const bench = { node, admin, ends, base };
    return [await oneClone(bench, note), await concurrentClones(bench, note)];
  } finally {
    ends?.close();
    await node.stop();
  }
}

async function oneClone({ node, admin, ends, base }: Bench, note: BenchContext['note']): Promise<Measured> {
  const [ours, raw]: [number[], number[]] = [[], []];
  const rawImage = join(node.dataDir, 'by-hand.qcow2');
  for (let round = 0; round < cloneRounds; round++) {
    note(`linked clone ${round + 1} of ${cloneRounds}`);
    await sleep(settleMs);
    const startedAt = performance.now();
    ours.push((await ends.run('POST', `${node.path}/qemu/${template}/clone`, { newid: 901 })) - startedAt);
    await admin.run('DELETE', `${node.path}/qemu/901`);
    await sleep(settleMs);
    const rawStartedAt = performance.now();
    await run('qemu-img', ['create', '-q', '-f', 'qcow2', '-b', base, '-F', 'qcow2', rawImage]);
    raw.push(performance.now() - rawStartedAt);
    await rm(rawImage);
  }
  return {
    name: 'linked clone, 32 GiB: call to end of task / qemu-img create -b',
    ...overhead(ours, raw, maxOverheadMs),
  };
}

async function concurrentClones(bench: Bench, note: BenchContext['note']): Promise<Measured> {
  const { node, admin, base } = bench;
  const [ours, raw]: [number[], number[]] = [[], []];
  for (let round = 0; round < batchRounds; round++) {
    note(`${batchSize} clones and starts at once, round ${round + 1} of ${batchRounds}`);
    const vmids = Array.from({ length: batchSize }, (_, i) => firstVmid + i);
    await sleep(2000);
    ours.push(await batchByApi(bench, vmids));
    const model = {
      ...(await captureGuestCommand(node, firstVmid)),
      vmid: firstVmid,
      image: await diskPath(admin, { node: node.name, vmid: firstVmid }),
      runFolder: dataPaths(node.dataDir).qemuRun,
    };
    await removeAll(bench, vmids);
    await sleep(workerRenewalMs);
    const prefix = ['ip', 'netns', 'exec', node.namespace.name];
    raw.push(await timeStartScript({ model, base, count: batchSize, prefix }));
  }
  const ratio = pairwise(ours, raw, (a, b) => a / b);
  return {
    name: `${batchSize} linked clones made and started at once / one after another by a shell script`,
    unit: 'ms',
    ours: spread(ours),
    raw: spread(raw),
    comparison: asRatio(ratio),
    target: { text: `at most ×${maxRatio}`, met: ratio <= maxRatio },
  };
}

/** Clones and starts all guests through the API. Returns the time in ms until the last guest is running. */
async function batchByApi({ node, ends }: Bench, vmids: readonly number[]): Promise<number> {
  const startedAt = performance.now();
  const started = vmids.map(async (newid) => {
    await ends.run('POST', `${node.path}/qemu/${template}/clone`, { newid });
    return ends.run('POST', `${node.path}/qemu/${newid}/status/start`);
  });
  return Math.max(...(await Promise.all(started))) - startedAt;
}

async function removeAll({ node, admin }: Bench, vmids: readonly number[]): Promise<void> {
  const remove = async (vmid: number) => {
    await admin.run('POST', `${node.path}/qemu/${vmid}/status/stop`);
    await admin.run('DELETE', `${node.path}/qemu/${vmid}`);
  };
  await Promise.all(vmids.map(remove));
}
