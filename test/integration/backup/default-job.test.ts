/** The backup job of a new installation, and what jobs, pools and ports do when a guest is removed and restored. */
import { randomBytes } from 'node:crypto';
import { chmod, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import type { ApiSession } from '../../support/node/api-session.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';

let folder: string;
let node: TestNode;
let admin: ApiSession;

const timeout = 300_000;
const mib = 1024 ** 2;
const jobPath = '/cluster/backup/default-backup';
const mounts = { 'node/storage': '128M', disk: '64M', other: '64M' };

const createVm = (vmid: number, more = {}) =>
  admin.run('POST', `${node.path}/qemu`, { vmid, memory: 32, ...more });
const addStorage = (storage: string) =>
  node.addStorage({ storage, type: 'dir', path: join(folder, storage), content: 'backup' });
const backupsOn = async (storage: string) =>
  (await admin.get<{ volid: string }[]>(`${node.path}/storage/${storage}/content`, { content: 'backup' }))
    .map(({ volid }) => volid)
    .sort();

async function runJob(): Promise<string | undefined> {
  const [upid] = await admin.call<string[]>('POST', `${jobPath}/run`);
  return upid && (await admin.waitForTask(upid, 120)).exitstatus;
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ry-'));
  await chmod(folder, 0o755);
  node = await startNode({ dataDir: join(folder, 'node'), natBridge: true });
  await node.down();
  for (const [name, size] of Object.entries(mounts)) {
    await mkdir(join(folder, name), { recursive: true });
    await run('mount', ['-t', 'tmpfs', '-o', `size=${size},mode=755`, 'tmpfs', join(folder, name)]);
  }
  await node.up();
  admin = await node.admin();
}, 900_000);

afterAll(async () => {
  await node?.stop();
  for (const name of Object.keys(mounts)) await run('umount', ['--lazy', join(folder, name)]).catch(() => {});
  await rm(folder, { recursive: true, force: true });
});

test('has one job for all guests, which has nothing to do before the first guest', { timeout }, async () => {
  expect(await admin.get('/cluster/backup')).toMatchObject([
    { all: 1, storage: 'local', 'repeat-missed': 1, comment: expect.stringContaining('will not survive') },
  ]);
  expect(await runJob()).toBeUndefined();
});

test('deduplicates the backups of the job, and leaves vzdump its archives', { timeout }, async () => {
  await createVm(100, { scsi0: 'local:0.004' });
  expect(await admin.get('/cluster/backup-info/not-backed-up')).toEqual([]);
  expect(JSON.stringify(await admin.call('POST', '/cluster/health/refresh'))).toContain('will not survive');
  expect(await runJob()).toBe('OK');
  await admin.run('POST', `${node.path}/vzdump`, { vmid: '100' });
  expect(await backupsOn('local')).toEqual([
    expect.stringContaining('backup/vm/100/'),
    expect.stringMatching(/vzdump-qemu-100.*vma\.zst$/),
  ]);
});

test('leaves the space into which the disk of a guest can still grow', { timeout }, async () => {
  await createVm(101, { scsi0: `local:${100 / 1024},format=raw` });
  const disk = join(node.dataDir, 'storage/images/101/vm-101-disk-0.raw');
  await writeFile(disk, randomBytes(40 * mib), { flag: 'r+' });
  expect(await runJob()).toContain('almost full');
  await writeFile(disk, Buffer.alloc(100 * mib, 1), { flag: 'r+' });
  await admin.run('DELETE', `${node.path}/qemu/101`);
});

test('moves to the first separate storage, and follows its retention and its removal', {
  timeout,
}, async () => {
  await addStorage('beside');
  expect(await admin.get(jobPath)).toMatchObject({ storage: 'local' });
  await addStorage('disk');
  expect(await admin.get(jobPath)).toMatchObject({ storage: 'disk', comment: 'Default job.' });
  await addStorage('other');
  expect(await runJob()).toBe('OK');
  expect(await backupsOn('disk')).toEqual([expect.stringContaining('backup/vm/100/')]);
  await admin.call('PUT', '/storage/disk', { 'prune-backups': 'keep-all=1' });
  await expect.poll(() => admin.get(jobPath), { timeout: 30_000 }).not.toHaveProperty('prune-backups');
  await admin.call('DELETE', '/storage/disk');
  await expect.poll(() => admin.get(jobPath), { timeout: 30_000 }).toMatchObject({ storage: 'other' });
});

test('stays on the storage that the user has chosen', { timeout }, async () => {
  await admin.call('PUT', jobPath, { storage: 'local' });
  await addStorage('disk');
  const job = await admin.get(jobPath);
  expect(job).toMatchObject({ storage: 'local' });
  expect(job).not.toHaveProperty('comment');
});

test('ends an exclusion with its guest', { timeout }, async () => {
  await createVm(102);
  await admin.call('PUT', jobPath, { exclude: '102' });
  await admin.run('DELETE', `${node.path}/qemu/102`);
  expect(await admin.get(jobPath)).not.toHaveProperty('exclude');
});

test('returns a restored guest to its jobs, pool and ports, but not a copy', { timeout }, async () => {
  await admin.call('POST', '/pools', { poolid: 'web' });
  await createVm(103, { pool: 'web', net0: 'virtio,bridge=vmbr0' });
  const forwards = `${node.path}/port-forwards`;
  await admin.call('POST', forwards, { vmid: 103, port: 8080, 'guest-port': 80 });
  for (const [id, vmid] of Object.entries({ own: '103', both: '100,103' }))
    await admin.call('POST', '/cluster/backup', { id, vmid, schedule: '2060-01-01' });
  await admin.run('POST', `${node.path}/vzdump`, { vmid: '103', storage: 'other' });
  const [archive = ''] = await backupsOn('other');
  await admin.run('DELETE', `${node.path}/qemu/103`, { purge: 1 });
  expect(await admin.get(forwards)).toEqual([]);

  for (const vmid of [104, 105]) await admin.run('POST', `${node.path}/qemu`, { vmid, archive });
  expect(await admin.get('/cluster/backup/own')).toMatchObject({ vmid: '104', schedule: '2060-01-01' });
  expect(await admin.get('/cluster/backup/both')).toMatchObject({ vmid: '100,104' });
  expect(await admin.get('/pools/web')).toMatchObject({ members: [{ vmid: 104 }] });
  expect(await admin.get(forwards)).toMatchObject([{ vmid: 104, port: 8080 }]);
});

test('does not bring back a job that the user has deleted', { timeout }, async () => {
  await admin.call('DELETE', jobPath);
  await node.down();
  await node.up();
  admin = await node.admin();
  await expect(admin.get(jobPath)).rejects.toThrow('no such job');
});
