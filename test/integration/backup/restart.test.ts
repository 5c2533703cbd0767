/**
 * Tests which backups stay incremental when a VM is stopped and started. The backup model tests writes by other
 * programs.
 *
 * @module-tag safety
 */
import { existsSync } from 'node:fs';
import { appendFile, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { minIoThreadBackupQemu } from '../../../packages/api/src/schema/qemu-drive.ts';
import { qemuVersion } from '../../../packages/server/src/guests/qemu/qemu-facts.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import type { ApiSession } from '../../support/node/api-session.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import { sleep, waitFor } from '../../support/node/wait.ts';
import { powerOff, requestPowerOff, waitForQemuExit } from '../../support/vm/power-off.ts';
import { qmp } from '../../support/vm/qmp.ts';

let vmid = 450;
let nextVmid = 451;
let node: TestNode;
let admin: ApiSession;
let folder: string;

const post = (path: string, parameters = {}) =>
  admin.run('POST', `${node.path}/qemu/${vmid}/${path}`, parameters);
const image = (id: number) => join(node.dataDir, `storage/images/${id}/vm-${id}-disk-0.qcow2`);
const runState = async () =>
  ((await qmp(node.guestSocket(vmid, 'qmp'), 'query-status')) as { status: string }).status;
const write = (offsetMib: number) =>
  qmp(node.guestSocket(vmid, 'qmp'), 'human-monitor-command', {
    'command-line': `qemu-io -d scsi0 "write -P 7 ${offsetMib}M 4k"`,
  });

/** Returns the log line that reports how much of the disk was read. */
async function backUp(storage = 'first', options = {}): Promise<string | undefined> {
  const upid = await admin.call<string>('POST', `${node.path}/vzdump`, { vmid, storage, ...options });
  const { exitstatus, log } = await admin.waitForTask(upid);
  expect(exitstatus, log.join('\n')).toBe('OK');
  return log.find((line) => line.includes('scsi0: ') && !line.includes('fleecing'));
}

async function expectLastBackupToMatchDisk(): Promise<void> {
  const backups = await admin.get<{ volid: string }[]>(`${node.path}/storage/first/content`, { vmid });
  const archive =
    backups
      .map(({ volid }) => volid)
      .sort()
      .at(-1) ?? '';
  const restored = nextVmid++;
  await admin.run('POST', `${node.path}/qemu`, { vmid: restored, archive });
  await run('qemu-img', ['compare', '-U', image(vmid), image(restored)]);
}

beforeAll(async () => {
  node = await startNode();
  admin = await node.admin();
  folder = await mkdtemp('/tmp/ryokan-restart-');
  for (const storage of ['first', 'second'])
    await node.addStorage({
      storage,
      type: 'dir',
      path: join(folder, storage),
      content: 'backup',
      deduplicate: 1,
    });
  const { major } = await qemuVersion(join(node.dataDir, 'run/qemu-version'));
  const scsi0 = `local:0.0625,format=qcow2,iothread=${major >= minIoThreadBackupQemu ? 1 : 0}`;
  await admin.run('POST', `${node.path}/qemu`, {
    vmid,
    memory: 32,
    vga: 'none',
    scsihw: 'virtio-scsi-single',
    scsi0,
  });
  await post('status/start');
});
afterAll(async () => {
  await node?.stop();
  await rm(folder, { recursive: true });
});

test('keeps the changes for each storage across a power-off, a hibernation and a daemon restart', async () => {
  await backUp('second');
  await write(4);
  await backUp();
  await write(8);
  await powerOff(node, vmid);
  expect((await run('qemu-img', ['info', image(vmid)])).stdout).not.toContain('bitmaps:');
  await post('status/start');
  await write(12);
  await post('status/suspend', { todisk: 1 });
  await node.down();
  await node.up();
  await post('status/start');
  expect(await backUp()).toContain(' 8.00 MiB changed');
  expect(await backUp('second')).toContain(' 12.00 MiB changed');
});

test('continues from a backup of the stopped VM', async () => {
  await write(16);
  await post('status/stop');
  await backUp();
  await post('status/start');
  await write(20);
  expect(await backUp()).toContain(' 4.00 MiB changed');
  await expectLastBackupToMatchDisk();
});

test('keeps the changes when the guest powers off after a crash of the daemon', async () => {
  await write(24);
  process.kill(await node.daemonPid(), 'SIGKILL');
  await requestPowerOff(node, vmid);
  await node.up();
  await waitForQemuExit(node, vmid);
  await post('status/start');
  expect(await backUp()).toContain(' 4.00 MiB changed');
});

test('keeps the changes across a reboot', async () => {
  await write(28);
  // The guest has no operating system that would react to the power button. The task resumes it just before that.
  await post('status/suspend');
  const upid = await admin.call<string>('POST', `${node.path}/qemu/${vmid}/status/reboot`);
  await waitFor(async () => (await runState()) === 'running', { timeout: 60, what: 'the shutdown request' });
  await requestPowerOff(node, vmid);
  expect((await admin.waitForTask(upid)).exitstatus).toBe('OK');
  expect(await backUp()).toContain(' 4.00 MiB changed');
});

test('completes a backup during which the guest powers off, and keeps the later changes', async () => {
  for (const offsetMib of [44, 48, 52]) await write(offsetMib);
  const slowBackup = backUp('first', { bwlimit: 3072 });
  await waitFor(() => existsSync(node.guestSocket(vmid, 'nbd')), { timeout: 60, what: 'the backup' });
  await write(56);
  await powerOff(node, vmid);
  expect(await slowBackup).toContain(' 12.00 MiB changed');
  await post('status/start');
  expect(await backUp()).toContain(' 4.00 MiB changed');
  await expectLastBackupToMatchDisk();
});

test('reads everything after a rollback', async () => {
  await post('snapshot', { snapname: 'before', vmstate: 1 });
  await write(32);
  await backUp();
  await post('snapshot/before/rollback');
  expect(await backUp()).toContain('with data');
  await expectLastBackupToMatchDisk();
  await admin.run('DELETE', `${node.path}/qemu/${vmid}/snapshot/before`);
});

test('backs up a disk that grew before the restart', async () => {
  await admin.run('PUT', `${node.path}/qemu/${vmid}/resize`, { disk: 'scsi0', size: '+6M' });
  await write(69);
  await post('status/stop');
  await post('status/start');
  await backUp();
  await expectLastBackupToMatchDisk();
});

test('reads everything if the saved bitmaps are damaged', async () => {
  await post('status/stop');
  await appendFile(join(node.dataDir, `bitmaps/${vmid}/scsi0.qcow2`), 'x');
  await post('status/start');
  expect(await backUp()).toContain('with data');
});

test('reads everything after a crash of the host', async () => {
  await post('status/stop');
  await node.down();
  await writeFile(join(node.dataDir, 'bitmaps/state'), 'the ID of an earlier boot');
  await node.up();
  await post('status/start');
  expect(await backUp()).toContain('with data');
});

test('lets QEMU exit when the guest powers off while the daemon is stopped', async () => {
  await node.down();
  await powerOff(node, vmid);
  await node.up();
});

test('keeps the changes of a linked clone only while its base image is unchanged', async () => {
  const base = join(node.dataDir, `storage/images/${vmid}/base-${vmid}-disk-0.qcow2`);
  await post('template');
  const newid = nextVmid++;
  await post('clone', { newid });
  vmid = newid;
  await post('status/start');
  await backUp();
  await post('status/stop');
  await post('status/start');
  expect(await backUp()).toContain(' 0 B changed');
  await post('status/stop');
  // Not every file system has the immutable flag.
  await run('chattr', ['-i', base]).catch(() => {});
  await run('qemu-io', ['-f', 'qcow2', '-c', 'write -P 9 40M 4k', base]);
  await post('status/start');
  expect(await backUp()).toContain('with data');
});

test('leaves the shutdown action to the option args', async () => {
  await post('status/stop');
  await node.cli('qm', 'set', String(vmid), '--args', '-action shutdown=pause');
  await post('status/start');
  await requestPowerOff(node, vmid);
  // This is the time in which the daemon would terminate QEMU.
  await sleep(1000);
  expect(await runState()).toBe('shutdown');
});

test('removes the saved bitmaps of a destroyed VM', async () => {
  const saved = join(node.dataDir, `bitmaps/${vmid}`);
  await post('status/stop');
  await node.cli('qm', 'set', String(vmid), '--delete', 'args');
  await post('status/start');
  await backUp();
  await post('status/stop');
  expect(existsSync(saved)).toBe(true);
  await admin.run('DELETE', `${node.path}/qemu/${vmid}`);
  await waitFor(() => !existsSync(saved), { timeout: 30, what: 'the removal of the bitmaps' });
});
