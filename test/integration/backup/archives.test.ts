/**
 * Tests VM backups through the API: their contents, the cleanup afterwards and restores.
 *
 * @module-tag safety
 */
import { chmod, mkdir, mkdtemp, readdir, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import type { ApiSession } from '../../support/node/api-session.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import { waitFor } from '../../support/node/wait.ts';
import { expectIdleIoPriority } from '../../support/storage/disk-priority.ts';
import { qmp } from '../../support/vm/qmp.ts';

let node: TestNode;
let admin: ApiSession;
beforeAll(async () => {
  node = await startNode({ withoutTrash: true });
  admin = await node.admin();
  await admin.run('POST', `${node.path}/qemu`, {
    vmid: 400,
    name: 'web',
    memory: 32,
    scsihw: 'virtio-scsi-single',
    description: 'two\nlines',
    scsi0: 'local:0.25,format=qcow2',
    virtio0: 'local:0.0625,format=raw',
    scsi1: 'local:0.01,backup=0',
    bios: 'ovmf',
    efidisk0: 'local:0,efitype=4m',
  });
  const { scsi0 = '', virtio0 = '' } = await config(400);
  await run('qemu-io', [
    '-f',
    'qcow2',
    '-c',
    'write -q -P 1 0 40M',
    '-c',
    'write -q -P 2 100M 5k',
    pathOf(scsi0),
  ]);
  await run('qemu-io', ['-f', 'raw', '-c', 'write -q -P 3 1M 64k', pathOf(virtio0)]);
});
afterAll(async () => {
  await node?.stop();
});

const qemu = (vmid: number, path = '') => `${node.path}/qemu/${vmid}${path}`;
const config = (vmid: number) => admin.get<Record<string, string>>(qemu(vmid, '/config'));
const pathOf = (text: string) =>
  join(node.dataDir, 'storage/images', (text.split(',')[0] ?? '').replace(/^local:/, ''));
const backups = () =>
  admin.get<{ volid: string; notes?: string; protected?: number }[]>(
    `${node.path}/storage/local/content?content=backup`,
  );
const backUp = (params: Record<string, string | number>) =>
  admin.run('POST', `${node.path}/vzdump`, { vmid: 400, storage: 'local', ...params });
const monitor = (line: string) =>
  qmp(node.guestSocket(400, 'qmp'), 'human-monitor-command', { 'command-line': line });

async function nodeNames(): Promise<string[]> {
  const nodes = await qmp(node.guestSocket(400, 'qmp'), 'query-named-block-nodes');
  return (nodes as { 'node-name': string }[]).map((blockNode) => blockNode['node-name']);
}

async function haveSameContent(disk: string, other: string): Promise<boolean> {
  const format = (text: string) => (/\.raw/.test(text) ? 'raw' : 'qcow2');
  const args = ['compare', '-U', '-f', format(disk), '-F', format(other), pathOf(disk), pathOf(other)];
  return (await run('qemu-img', args, { okCodes: [0, 1] })).code === 0;
}

/** Asserts that the backup left no temporary images, unfinished files or lock behind. */
async function expectNothingLeft(): Promise<void> {
  const images = await readdir(join(node.dataDir, 'storage/images/400'));
  expect(images.length).toBe(4);
  const files = await readdir(join(node.dataDir, 'storage/dump'));
  expect(files.filter((name) => name.startsWith('.'))).toEqual([]);
  expect((await config(400)).lock).toBeUndefined();
}

test('backs up a stopped VM and restores it as a new VM with identical disks', async () => {
  const throttling = { ionice: 8, bwlimit: 20_000 };
  await Promise.all([
    backUp({ 'notes-template': '{{guestname}} of {{node}}', protected: 1, ...throttling }),
    expectIdleIoPriority(admin, node.path, ['qemu-nbd', 'thread pool']),
  ]);
  const [backup] = await backups();
  expect(backup).toMatchObject({ notes: 'web of test1', protected: 1 });
  expect(backup?.volid).toMatch(/^local:backup\/vzdump-qemu-400-[\d_-]+\.vma\.zst$/);
  await expectNothingLeft();
  await admin.run('POST', `${node.path}/qemu`, { vmid: 401, archive: backup?.volid ?? '', unique: 1 });
  const [before, after] = [await config(400), await config(401)];
  expect(after).toMatchObject({ name: 'web', description: 'two\nlines', memory: '32' });
  expect(after.scsi1).toBeUndefined();
  for (const key of ['scsi0', 'virtio0', 'efidisk0'])
    expect([key, await haveSameContent(before[key] ?? '', after[key] ?? '')]).toEqual([key, true]);
});

test('captures the disks of a running VM as of the start of the backup while the VM keeps writing', async () => {
  await admin.run('POST', qemu(400, '/status/start'));
  // The firmware would write to the EFI disk between the clone and the backup. The test writes through the monitor.
  await admin.run('POST', qemu(400, '/status/suspend'));
  const before = await admin.run('POST', qemu(400, '/clone'), { newid: 402 }).then(() => config(402));
  const running = backUp({ bwlimit: 20_000 });
  await waitFor(async () => (await nodeNames()).includes('moment-virtio0'), {
    timeout: 30,
    what: 'the disks held for the backup',
  });
  expect(await monitor('qemu-io -d scsi0 "write -P 9 30M 10M"')).not.toMatch(/failed|rror/);
  await running;
  await expectNothingLeft();
  const volid = (await backups()).at(-1)?.volid ?? '';
  await admin.run('POST', `${node.path}/qemu`, { vmid: 403, archive: volid, storage: 'local' });
  const after = await config(403);
  for (const key of ['scsi0', 'virtio0', 'efidisk0'])
    expect([key, await haveSameContent(before[key] ?? '', after[key] ?? '')]).toEqual([key, true]);
  expect((await nodeNames()).filter((name) => /^(before|moment|scratch)/.test(name))).toEqual([]);
});

test('backs up a running VM with an I/O thread through temporary copies and removes them afterwards', async () => {
  const discs = await mkdtemp('/tmp/ryokan-discs-');
  await chmod(discs, 0o711);
  await node.addStorage({ storage: 'discs', type: 'dir', path: discs, content: 'iso' });
  await mkdir(join(discs, 'template/iso'), { recursive: true });
  await writeFile(join(discs, 'template/iso/a.iso'), Buffer.alloc(65_536));
  await admin.run('POST', `${node.path}/qemu`, {
    vmid: 410,
    memory: 32,
    scsihw: 'virtio-scsi-single',
    scsi0: 'local:0.1,format=qcow2,iothread=1',
    ide2: 'discs:iso/a.iso,media=cdrom',
  });
  const { scsi0 = '' } = await config(410);
  await run('qemu-io', ['-f', 'qcow2', '-c', 'write -q -P 5 1M 20M', pathOf(scsi0)]);
  await admin.run('POST', qemu(410, '/status/start'));
  // Simulate a backup made while the clock was wrong. The new backup must still sort as the newer one.
  const archive = (time: string) => `vzdump-qemu-410-2040_01_01-${time}.vma.gz`;
  await backUp({ vmid: 410, compress: 'gzip' });
  const dump = join(node.dataDir, 'storage/dump');
  const [earlier = ''] = (await readdir(dump)).filter((name) => /-410-.*\.gz$/.test(name));
  await rename(join(dump, earlier), join(dump, archive('00_00_00')));
  const options = ['--storage', 'local', '--compress', 'gzip', '--prune-backups', 'keep-last=1'];
  const { stdout, stderr } = await node.cli('vzdump', '410', ...options);
  expect(stdout + stderr).toContain('is dated in the future');
  expect((await readdir(join(node.dataDir, 'storage/images/410'))).length).toBe(1);
  const volid = `local:backup/${archive('00_00_01')}`;
  expect((await backups()).filter((backup) => backup.volid.includes('-410-'))).toEqual([
    expect.objectContaining({ volid }),
  ]);
  // Remove the ISO storage to simulate a restore in another cluster.
  await admin.call('DELETE', '/storage/discs');
  await rm(discs, { recursive: true });
  await node.cli('qmrestore', volid, '411');
  const after = await config(411);
  expect(await haveSameContent(scsi0, after.scsi0 ?? '')).toBe(true);
  expect(after.ide2).toBe('none,media=cdrom');
});
