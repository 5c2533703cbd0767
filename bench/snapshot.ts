/**
 * Benchmarks a snapshot (without memory) of a running guest. Measures how long QEMU is unresponsive, which is
 * an upper bound for how long the guest's I/O can stall. The baseline is the same command sent directly over
 * QMP.
 */

import { join } from 'node:path';
import { run } from '@ryokan/server/host/process/exec.ts';
import type { ApiSession } from '../test/support/node/api-session.ts';
import { startNode, type TestNode } from '../test/support/node/node.ts';
import { QmpConnection } from '../test/support/vm/qmp.ts';
import { asRatio, type BenchContext, type Measured, pairwise, spread } from './lib/figure.ts';
import { TaskEnds } from './lib/task-ends.ts';

const vmid = 100;
const rounds = 7;
/** Amount of data written to the disk, in GiB. More data means larger tables for the snapshot to write. */
const dataGiB = 2;
/** Maximum allowed stall, in ms. */
const maxStallMs = 100;

export async function snapshot({ note }: BenchContext): Promise<Measured[]> {
  const node = await startNode({ name: 'bench' });
  let ends: TaskEnds | undefined;
  try {
    const admin = await node.admin();
    ends = await TaskEnds.open(admin, node.url);
    const disk = 'local:8,iothread=1';
    await admin.run('POST', `${node.path}/qemu`, {
      vmid,
      memory: 512,
      scsihw: 'virtio-scsi-single',
      scsi0: disk,
      ide2: 'none,media=cdrom',
    });
    await fill(join(node.dataDir, `storage/images/${vmid}/vm-${vmid}-disk-0.qcow2`));
    await admin.run('POST', `${node.path}/qemu/${vmid}/status/start`);
    const [ours, raw]: [number[], number[]] = [[], []];
    for (let round = 0; round < rounds; round++) {
      note(`round ${round + 1} of ${rounds}`);
      const take = { snapname: `by-api-${round}` };
      const path = `${node.path}/qemu/${vmid}/snapshot`;
      ours.push(await measureStall(node, admin, () => ends?.run('POST', path, take)));
      raw.push(await measureStall(node, admin, () => snapshotManually(node, `by-hand-${round}`)));
    }
    const median = spread(ours);
    return [
      {
        name: `snapshot of a running guest of 512 MiB: QEMU answers nobody / the same by hand`,
        unit: 'ms',
        ours: median,
        raw: spread(raw),
        comparison: asRatio(pairwise(ours, raw, (a, b) => a / b)),
        target: { text: `under ${maxStallMs} ms, each time`, met: Math.max(...ours) < maxStallMs },
      },
    ];
  } finally {
    ends?.close();
    await node.stop();
  }
}

async function fill(path: string): Promise<void> {
  const commands = Array.from({ length: dataGiB * 4 }, (_, i) => [
    '-c',
    `write -q -P ${i + 1} ${i * 256}M 256M`,
  ]);
  await run('qemu-io', ['-f', 'qcow2', ...commands.flat(), path], { timeout: 120_000 });
}

/**
 * Polls QEMU through the daemon's connection while `work` runs. Returns the longest gap between two
 * responses, in ms.
 */
async function measureStall(node: TestNode, admin: ApiSession, work: () => unknown): Promise<number> {
  let done = false;
  const working = Promise.resolve(work()).finally(() => {
    done = true;
  });
  let maxGapMs = 0;
  for (let last = performance.now(); !done; ) {
    await admin.call('POST', `${node.path}/qemu/${vmid}/monitor`, { command: 'info status' });
    const now = performance.now();
    maxGapMs = Math.max(maxGapMs, now - last);
    last = now;
  }
  await working;
  return maxGapMs;
}

async function snapshotManually(node: TestNode, name: string): Promise<void> {
  const qmp = await QmpConnection.open(node.guestSocket(vmid, 'qmp'));
  try {
    await qmp.execute('blockdev-snapshot-internal-sync', { device: 'drive-scsi0', name });
  } finally {
    qmp.close();
  }
}
