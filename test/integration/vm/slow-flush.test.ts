/**
 * Takes memory snapshots of VMs whose disks need longer to flush than any base timeout. strace delays the flush.
 *
 * @module-tag safety
 */
import { spawn } from 'node:child_process';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import type { ApiSession } from '../../support/node/api-session.ts';
import { killWorker } from '../../support/node/kill-worker.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import { pretendKvm } from '../../support/vm/pretend-kvm.ts';

let node: TestNode;
let admin: ApiSession;
const waitOptions = { timeout: 60_000, interval: 250 };
const qemu = (vmid: number, path: string) => `${node.path}/qemu/${vmid}${path}`;
const monitor = (vmid: number, command: string) =>
  admin.call<string>('POST', qemu(vmid, '/monitor'), { command });

beforeAll(async () => {
  node = await startNode();
  admin = await node.admin();
});
afterAll(() => node?.stop());

/** Starts a snapshot, blocks its flush while `work` runs, and returns the UPID. */
async function duringFlush(vmid: number, work: (upid: string) => Promise<unknown>): Promise<string> {
  const scsi0 = 'local:0.1,format=qcow2,cache=writeback,aio=threads';
  await admin.run('POST', `${node.path}/qemu`, { vmid, memory: 32, scsi0, cpulimit: 0.3 });
  await admin.run('POST', qemu(vmid, '/status/start'));
  await monitor(vmid, 'qemu-io -d scsi0 "write -P 7 1M 1M"');
  await pretendKvm(node.guestSocket(vmid, 'qmp'));
  const delay = ['-e', 'trace=fdatasync', '-e', 'inject=fdatasync:delay_enter=600s'];
  const tracer = spawn('strace', ['-f', '-p', String(await node.guestPid(vmid)), ...delay]);
  let output = '';
  tracer.stderr.on('data', (data) => {
    output += String(data);
  });
  try {
    await vi.waitUntil(() => output.includes('attached'), waitOptions);
    const upid = await admin.call<string>('POST', qemu(vmid, '/snapshot'), { snapname: 'slow', vmstate: 1 });
    await vi.waitUntil(() => output.includes('fdatasync('), waitOptions);
    await work(upid);
    return upid;
  } finally {
    tracer.kill('SIGKILL');
  }
}

const waitForLine = (upid: string, text: string) =>
  vi.waitFor(
    async () => expect(JSON.stringify(await admin.get(`${node.path}/tasks/${upid}/log`))).toContain(text),
    waitOptions,
  );

test.concurrent('waits for the flush, reports the wait and completes the snapshot', async () => {
  const upid = await duringFlush(340, (task) => waitForLine(task, 'QEMU has been busy'));
  expect((await admin.waitForTask(upid)).exitstatus).toBe('OK');
  expect(await monitor(340, 'info status')).toContain('running');
});

test.concurrent('resumes and unlocks the VM after the flush if the task has died meanwhile', async () => {
  await duringFlush(341, async (upid) => {
    await killWorker(upid);
    await waitForLine(upid, 'will be reverted as soon as possible');
  });
  await vi.waitFor(async () => {
    expect(await monitor(341, 'info status')).toContain('running');
    expect(await admin.get(qemu(341, '/config'))).not.toHaveProperty('lock');
    expect(await admin.get(qemu(341, '/snapshot'))).toHaveLength(1);
  }, waitOptions);
});
