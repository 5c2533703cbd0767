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
import { type BenchContext, type Measured, overhead, spread } from './lib/figure.ts';
import { waitForQmpReady } from './lib/qmp-ready.ts';
import { captureGuestCommand, type RawGuest } from './lib/raw-guest.ts';
import { compared, forBoth, type Side, type SideBySide, takeTurns, withNodes } from './lib/side-by-side.ts';

/** Single starts vary by a third, so a difference of a tenth needs many. */
const rounds = 40;
const vmid = 100;
const qmpTimeoutMs = 30_000;
/** Maximum overhead over the raw start, in ms. */
const maxOverheadMs = 40;
/**
 * Pause before each start, in ms. It lets the spare worker become ready again, as it would be in real use.
 */
const settleMs = 700;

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
    const raw = await captureRawGuest(node, admin);
    const ours: Started[] = [];
    const rawTimes: number[] = [];
    for (let round = 0; round < rounds; round++) {
      note(`round ${round + 1} of ${rounds}`);
      ours.push(await timedStart(node, admin));
      await stop(node, admin);
      rawTimes.push(await timedRawStart(node, raw));
    }
    return figures(ours, rawTimes);
  } finally {
    await node.stop();
  }
}

export const vmStartSideBySide: SideBySide = (context, checkouts) =>
  withNodes(
    checkouts,
    (checkout) => startNode({ name: 'bench', checkout }),
    async (nodes) => {
      const admins = await forBoth((side) => nodes[side].admin());
      const startAndStop = async (side: Side) => {
        const started = await timedStart(nodes[side], admins[side]);
        await stop(nodes[side], admins[side]);
        return started;
      };
      await forBoth((side) => admins[side].run('POST', `${nodes[side].path}/qemu`, guest));
      // The first start of a node probes QEMU, and is not measured in `vmStart` either.
      await forBoth(startAndStop);
      const samples = await takeTurns(context, rounds, startAndStop);
      return [compared({ name: 'call to QMP ready', unit: 'ms' }, samples, ({ ready }) => ready)];
    },
  );

function figures(ours: readonly Started[], rawTimes: readonly number[]): Measured[] {
  const ready = ours.map((sample) => sample.ready);
  const listed = ours.map((sample) => sample.listed);
  return [
    {
      name: 'call to QMP ready / exec to QMP ready',
      row: { id: 'vm-start', baseline: 'QEMU by hand' },
      ...overhead(ready, rawTimes, maxOverheadMs),
    },
    { name: 'call to its answer, the UPID', unit: 'ms', ours: spread(ours.map((sample) => sample.answered)) },
    {
      name: 'call to task seen in the list',
      unit: 'ms',
      ours: spread(listed),
      // This target is always met. `timedStart` fetches the task list right after the response and throws if
      // the task is missing.
      target: { text: 'at once: first list after the answer', met: true },
    },
  ];
}

/** Starts the guest once through the API and captures its command line and user for the raw start. */
async function captureRawGuest(node: TestNode, admin: ApiSession): Promise<RawGuest> {
  await admin.run('POST', `${node.path}/qemu/${vmid}/status/start`);
  const raw = await captureGuestCommand(node, vmid);
  await stop(node, admin);
  return raw;
}

async function timedStart(node: TestNode, admin: ApiSession): Promise<Started> {
  await sleep(settleMs);
  const qmp = waitForQmpReady(node.guestSocket(vmid, 'qmp'), qmpTimeoutMs);
  const startedAt = performance.now();
  const upid = await admin.call<string>('POST', `${node.path}/qemu/${vmid}/status/start`);
  const answered = performance.now() - startedAt;
  const tasks = await admin.get<{ upid: string }[]>(`${node.path}/tasks`, { source: 'all', limit: 5 });
  const listed = performance.now() - startedAt;
  if (!tasks.some((task) => task.upid === upid)) throw new Error(`task ${upid} is not in the list`);
  const ready = (await qmp) - startedAt;
  const end = await admin.waitForTask(upid);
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
  await sleep(settleMs);
  const qmp = waitForQmpReady(node.guestSocket(vmid, 'qmp'), qmpTimeoutMs);
  const startedAt = performance.now();
  const child = spawn(program, args, { uid, gid, cwd: '/', stdio: 'ignore' });
  try {
    return (await qmp) - startedAt;
  } finally {
    const exit = once(child, 'exit');
    child.kill('SIGKILL');
    await exit;
    for (const kind of ['qmp', 'event', 'vnc', 'qga', 'serial0']) {
      await rm(node.guestSocket(vmid, kind), { force: true });
    }
  }
}
