/**
 * Benchmarks a VM start, from the API call until QEMU responds to commands. The baseline starts QEMU directly
 * with the same command line and measures from exec until it responds.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import type { ApiSession } from '../test/support/node/api-session.ts';
import { startNode, type TestNode } from '../test/support/node/node.ts';
import { sleep, waitFor } from '../test/support/node/wait.ts';
import { asDifference, type BenchContext, type Measured, pairwise, spread } from './lib/figure.ts';
import { whenQmpAnswers } from './lib/qmp-ready.ts';
import { learnCommandLine, type RawGuest } from './lib/raw-guest.ts';

const rounds = 15;
const vmid = 100;
const patience = 30_000;
/** Maximum overhead over the raw start, in ms. */
const allowance = 40;
/**
 * Pause before each start, in ms. It lets the spare worker become ready again, as it would be in real use.
 */
const settle = 700;

/** Config of a typical guest, limited to devices that need no setup on the host. */
const guest = {
  vmid,
  name: 'bench',
  memory: 512,
  cores: 2,
  scsihw: 'virtio-scsi-single',
  scsi0: 'local:1,iothread=1',
  ide2: 'none,media=cdrom',
  net0: 'virtio',
  serial0: 'socket',
  agent: 1,
  rng0: 'source=/dev/urandom',
};

interface Started {
  /**
   * Time from the API call to the response, in ms. The fields below are measured from the same starting
   * point.
   */
  readonly answered: number;
  readonly listed: number;
  readonly ready: number;
}

export async function vmStart({ note }: BenchContext): Promise<Measured[]> {
  const node = await startNode({ name: 'bench' });
  try {
    const admin = await node.admin();
    await admin.run('POST', `${node.path}/qemu`, guest);
    const raw = await learn(node, admin);
    const ours: Started[] = [];
    const byHand: number[] = [];
    for (let round = 0; round < rounds; round++) {
      note(`round ${round + 1} of ${rounds}`);
      ours.push(await timedStart(node, admin));
      await stop(node, admin);
      byHand.push(await timedRawStart(node, raw));
    }
    return figures(ours, byHand);
  } finally {
    await node.stop();
  }
}

function figures(ours: readonly Started[], byHand: readonly number[]): Measured[] {
  const ready = ours.map((one) => one.ready);
  const onTop = pairwise(ready, byHand, (a, b) => a - b);
  const listed = ours.map((one) => one.listed);
  return [
    {
      name: 'call to QMP ready / exec to QMP ready',
      unit: 'ms',
      ours: spread(ready),
      raw: spread(byHand),
      comparison: asDifference(onTop, 'ms'),
      target: { text: `at most ${allowance} ms on top`, met: onTop <= allowance },
    },
    { name: 'call to its answer, the UPID', unit: 'ms', ours: spread(ours.map((one) => one.answered)) },
    {
      name: 'call to task seen in the list',
      unit: 'ms',
      ours: spread(listed),
      // Always met, because `timedStart` fetches the task list right after the response and throws if the
      // task is missing.
      target: { text: 'at once: first list after the answer', met: true },
    },
  ];
}

/** Starts the guest once through the API and captures its command line and user for the raw start. */
async function learn(node: TestNode, admin: ApiSession): Promise<RawGuest> {
  await admin.run('POST', `${node.path}/qemu/${vmid}/status/start`);
  const raw = await learnCommandLine(node, vmid);
  await stop(node, admin);
  return raw;
}

async function timedStart(node: TestNode, admin: ApiSession): Promise<Started> {
  await sleep(settle);
  const qmp = whenQmpAnswers(node.guestSocket(vmid, 'qmp'), patience);
  const begun = performance.now();
  const upid = await admin.call<string>('POST', `${node.path}/qemu/${vmid}/status/start`);
  const answered = performance.now() - begun;
  const tasks = await admin.get<{ upid: string }[]>(`${node.path}/tasks`, { source: 'all', limit: 5 });
  const listed = performance.now() - begun;
  if (!tasks.some((task) => task.upid === upid)) throw new Error(`task ${upid} is not in the list`);
  const ready = (await qmp) - begun;
  const end = await admin.taskEnd(upid);
  if (end.exitstatus !== 'OK') throw new Error(`start: ${end.exitstatus}\n${end.log.join('\n')}`);
  return { answered, listed, ready };
}

async function stop(node: TestNode, admin: ApiSession): Promise<void> {
  await admin.run('POST', `${node.path}/qemu/${vmid}/status/stop`);
  await waitFor(() => !existsSync(node.guestSocket(vmid, 'qmp')), {
    timeout: 10,
    what: 'the end of the guest',
  });
}

async function timedRawStart(node: TestNode, { program, args, uid, gid }: RawGuest): Promise<number> {
  await sleep(settle);
  const qmp = whenQmpAnswers(node.guestSocket(vmid, 'qmp'), patience);
  const begun = performance.now();
  const child = spawn(program, args, { uid, gid, cwd: '/', stdio: 'ignore' });
  try {
    return (await qmp) - begun;
  } finally {
    const exit = once(child, 'exit');
    child.kill('SIGKILL');
    await exit;
    for (const kind of ['qmp', 'event', 'vnc', 'qga', 'serial0']) {
      await rm(node.guestSocket(vmid, kind), { force: true });
    }
  }
}
