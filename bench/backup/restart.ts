/**
 * Compares the first backup after a shutdown and start with an ordinary increment. The VM has the defaults of the
 * wizard, but no network device. Its 32 GiB disk holds 1 GiB of data, and 64 MiB change before each backup.
 */
import { randomBytes } from 'node:crypto';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { minIoThreadBackupQemu } from '@ryokan/api/schema/qemu-drive.ts';
import { qemuVersion } from '@ryokan/server/guests/qemu/qemu-facts.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { startNode, type TestNode } from '../../test/support/node/node.ts';
import { sleep } from '../../test/support/node/wait.ts';
import { powerOff } from '../../test/support/vm/power-off.ts';
import { qmp } from '../../test/support/vm/qmp.ts';
import { asRatio, type BenchContext, type Measured, pairwise, spread } from '../lib/figure.ts';
import { assertIncrement, changeDisk } from '../lib/increment.ts';
import { addDatastore } from '../lib/storages.ts';
import { TaskEnds } from '../lib/task-ends.ts';

const vmid = 100;
const rounds = 5;

export async function backupRestart({ note }: BenchContext): Promise<Measured[]> {
  const node = await startNode({ name: 'bench' });
  const folder = await mkdtemp('/var/tmp/ryokan-bench-');
  let ends: TaskEnds | undefined;
  try {
    ends = await TaskEnds.open(await node.admin(), node.url);
    await addDatastore(node, folder, 'store');
    await createVm(node, ends, folder);
    return [await measure(node, ends, note)];
  } finally {
    ends?.close();
    await node.stop();
    await rm(folder, { recursive: true });
  }
}

async function createVm(node: TestNode, ends: TaskEnds, folder: string): Promise<void> {
  const { major } = await qemuVersion(join(node.dataDir, 'run/qemu-version'));
  await ends.run('POST', `${node.path}/qemu`, {
    vmid,
    ostype: 'l26',
    machine: 'q35',
    cores: 2,
    cpu: 'x86-64-v2-AES',
    memory: 2048,
    scsihw: 'virtio-scsi-single',
    scsi0: `local:32,discard=on,ssd=1,iothread=${major >= minIoThreadBackupQemu ? 1 : 0}`,
  });
  const data = join(folder, 'data');
  await writeFile(data, randomBytes(64 * 1024 ** 2));
  const writes = Array.from({ length: 16 }, (_, index) => [
    '-c',
    `write -s ${data} ${1024 + index * 64}M 64M`,
  ]);
  const disk = join(node.dataDir, `storage/images/${vmid}/vm-${vmid}-disk-0.qcow2`);
  await run('qemu-io', ['-f', 'qcow2', ...writes.flat(), disk], { timeout: 300_000 });
}

async function measure(node: TestNode, ends: TaskEnds, note: BenchContext['note']): Promise<Measured> {
  const socket = node.guestSocket(vmid, 'qmp');
  const start = () => ends.run('POST', `${node.path}/qemu/${vmid}/status/start`);
  const admin = await node.admin();
  const backUp = async () => {
    // Without KVM, the guest would occupy a core. Two backups of a guest cannot start in the same second.
    await qmp(socket, 'stop');
    await sleep(1000);
    const begin = performance.now();
    await ends.run('POST', `${node.path}/vzdump`, { vmid, storage: 'store' });
    const milliseconds = performance.now() - begin;
    await qmp(socket, 'cont');
    return milliseconds;
  };
  await start();
  note(`the full backup took ${Math.round(await backUp())} ms`);
  const [restarted, ordinary]: [number[], number[]] = [[], []];
  for (let round = 1; round <= rounds; round++) {
    note(`round ${round} of ${rounds}`);
    await changeDisk(node, vmid);
    ordinary.push(await backUp());
    await assertIncrement(node, admin);
    await changeDisk(node, vmid);
    await powerOff(node, vmid);
    await start();
    restarted.push(await backUp());
    await assertIncrement(node, admin);
  }
  const ratio = pairwise(restarted, ordinary, (a, b) => a / b);
  return {
    name: 'first backup after shutdown and start / an ordinary increment',
    unit: 'ms',
    ours: spread(restarted),
    raw: spread(ordinary),
    comparison: asRatio(ratio),
    target: { text: 'at most twice as long', met: ratio <= 2 },
  };
}
