/**
 * Snapshot jobs and the expiry of snapshots on a real node.
 *
 * @module-tag safety
 */
import { chmod, mkdtemp, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type ApiSession, logIn } from '../../support/node/api-session.ts';
import { type Faults, prepareFaults } from '../../support/node/faults.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import { signal } from '../../support/node/signal.ts';
import { sleep, waitFor } from '../../support/node/wait.ts';
import { SmallFileSystem } from '../../support/storage/small-file-system.ts';

const jobs = '/cluster/jobs/snapshot';
let folder: string;
let pool: SmallFileSystem;
let faults: Faults;
let node: TestNode;
let admin: ApiSession;

const vm = (vmid: number) => `${node.path}/qemu/${vmid}`;

async function snapshots(vmid = 100) {
  const rows = await admin.get<{ name: string; job?: string; snapstate?: string }[]>(`${vm(vmid)}/snapshot`);
  return rows.filter(({ name }) => name !== 'current');
}

const startJob = async () => (await admin.call<string[]>('POST', `${jobs}/often/run`))[0] ?? '';
const taskStatus = (upid: string) =>
  admin.get<{ pid: number; exitstatus?: string }>(`${node.path}/tasks/${encodeURIComponent(upid)}/status`);
const endOf = (upid: string) =>
  waitFor(async () => (await taskStatus(upid)).exitstatus, { timeout: 90, what: upid });
const runJob = async () => endOf(await startJob());

beforeAll(async () => {
  folder = await mkdtemp('/tmp/ryokan-snapshots-');
  await chmod(folder, 0o755);
  pool = new SmallFileSystem(join(folder, 'pool'), 128);
  faults = await prepareFaults();
  node = await startNode({ env: faults.env });
  admin = await node.admin();
  await node.cli('pvesm', 'add', 'dir', 'small', '--path', pool.path, '--content', 'images');
  for (const vmid of [100, 101])
    await admin.run('POST', `${node.path}/qemu`, { vmid, memory: 32, scsi0: 'small:0.01,format=qcow2' });
  await node.cli('qm', 'snapshot', '101', 'later', '--expire', '7d');
  await node.cli('qm', 'snapshot', '101', 'soon');
  await admin.call('PUT', `${vm(101)}/snapshot/soon/config`, { expire: Math.floor(Date.now() / 1000) + 15 });
  await node.cli(
    ...'snapshot-job add often --vmid 100 --schedule 2099-01-01 --retention keep-last=2'.split(' '),
  );
});
afterAll(async () => {
  await node?.stop();
  await faults?.remove();
  pool?.remove();
  await rm(folder, { recursive: true, force: true });
});

test('prunes its own snapshots, except one that the user keeps, and counts as no backup', async () => {
  expect(await runJob()).toBe('OK');
  const [first] = await snapshots();
  await node.cli('qm', 'setsnapshot', '100', first?.name ?? '', '--expire', 'never');
  for (let run = 0; run < 3; run++) expect(await runJob()).toBe('OK');
  expect((await snapshots()).map(({ job }) => job)).toEqual([undefined, 'often', 'often']);
  await admin.call('DELETE', '/cluster/backup/default-backup');
  expect(await admin.get('/cluster/backup-info/not-backed-up')).toHaveLength(2);
  expect((await node.cli('snapshot-job', 'list')).stdout).toContain('keep-last=2');
});

test('waits for a locked guest', async () => {
  await node.cli('qm', 'set', '100', '--lock', 'backup');
  const upid = await startJob();
  await sleep(1500);
  expect((await taskStatus(upid)).exitstatus).toBeUndefined();
  await node.cli('qm', 'unlock', '100');
  expect(await endOf(upid)).toBe('OK');
});

test('a start waits for a scheduled snapshot, and succeeds after its worker has died', async () => {
  const before = await snapshots();
  await faults.arm('run qemu-img snapshot -q', 'halt');
  const { pid } = await taskStatus(await startJob());
  const isHalted = async () => /\) T /.test(await readFile(`/proc/${pid}/stat`, 'utf8'));
  await waitFor(isHalted, { timeout: 30, what: 'the halt of the worker' }).finally(() => faults.disarm());
  let start: string;
  try {
    expect((await snapshots()).at(-1)?.snapstate).toBe('prepare');
    start = await admin.call<string>('POST', `${vm(100)}/status/start`);
    // This is longer than a task waits for any other holder of the lock.
    await sleep(12_000);
    expect((await taskStatus(start)).exitstatus).toBeUndefined();
  } finally {
    signal(pid, 'SIGKILL');
  }
  expect(await endOf(start)).toBe('OK');
  expect(await snapshots()).toEqual(before);
  expect(await runJob()).toBe('OK');
});

test('skips the guest with a finding on a nearly full storage, but still applies the retention', async () => {
  const [kept, , newest] = (await snapshots()).map(({ name }) => name);
  pool.fill(4 * 1024 ** 2);
  await admin.call('PUT', `${jobs}/often`, { retention: 'keep-last=1' });
  expect(await runJob()).toContain('1 of 1 guests got no snapshot');
  expect((await snapshots()).map(({ name }) => name)).toEqual([kept, newest]);
  const isReported = async () => {
    const report = JSON.stringify(await admin.get('/cluster/health'));
    return report.includes('snapshot-skipped-100') && report.includes('snapshot-job-often');
  };
  await waitFor(isReported, { timeout: 90, every: 1000, what: 'the findings' });
  pool.release();
  expect(await runJob()).toBe('OK');
});

test("a limited user neither sees nor snapshots others' guests through a job", async () => {
  const [users, password] = ['limited@pve', 'a-long-password'];
  await admin.call('POST', '/access/users', { userid: users, password });
  await admin.call('POST', '/access/roles', { roleid: 'Jobs', privs: 'Sys.Audit,Sys.Modify' });
  await admin.call('PUT', '/access/acl', { path: '/', roles: 'Jobs', users });
  await admin.call('PUT', '/access/acl', { path: '/vms/101', roles: 'PVEVMAdmin', users });
  const user = await logIn(node.url, users, password);
  expect(await user.get(jobs)).toEqual([]);
  await user.call('POST', jobs, { id: 'mine', vmid: 101, schedule: '2099-01-01', retention: 'keep-last=1' });
  const responses = await Promise.all([
    user.request('PUT', `${jobs}/mine`, { vmid: 100 }),
    user.request('PUT', `${jobs}/mine`, { exclude: 100, delete: 'vmid' }),
    user.request('PUT', `${jobs}/mine`, { tags: 'any' }),
    user.request('PUT', `${jobs}/often`, { vmid: 101 }),
    user.request('POST', `${jobs}/often/run`),
    user.request('GET', `${jobs}/often`),
    user.request('DELETE', `${jobs}/often`),
  ]);
  expect(responses.map(({ status }) => status)).toEqual(responses.map(() => 403));
});

test('removes a manual snapshot when it has expired', async () => {
  await waitFor(async () => (await snapshots(101)).length < 2, {
    timeout: 100,
    every: 1000,
    what: 'the expiry',
  });
  expect((await node.cli('qm', 'listsnapshot', '101')).stdout).toMatch(/later .*expires/);
});
