/**
 * Snapshots, rolls back and clones a running container on the default storage, whose snapshots are copies.
 *
 * @module-tag safety
 */

import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { parseUpid } from '@ryokan/api/schema/upid.ts';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { type ContainerLab, openContainerLab } from '../support/containers/containers.ts';

let lab: ContainerLab;

const timeout = 300_000;
const pct = async (line: string) => (await lab.node.cli('pct', ...line.split(' '))).stdout;
const folderOf = (vmid: number) => join(lab.node.dataDir, `storage/images/${vmid}`);
const files = async (vmid: number) =>
  (await readdir(folderOf(vmid))).filter((file) => !file.includes('aside'));

/** Appends each number to a file on the root, and then to one on the mount point. */
const startWriter = (vmid: number) =>
  lab.inside(
    vmid,
    '(i=0; while :; do i=$((i+1)); echo $i >>/root/n; echo $i >>/data/n; done) >/dev/null 2>&1 </dev/null &',
  );

async function expectOnePointInTime(vmid: number): Promise<void> {
  const [first = 0, second = 0] = (await lab.inside(vmid, 'tail -n1 /root/n; tail -n1 /data/n'))
    .split('\n')
    .map(Number);
  expect(second).toBeGreaterThan(0);
  expect([0, 1]).toContain(first - second);
}

beforeAll(async () => {
  lab = await openContainerLab('cts');
  await lab.create(100, { rootfs: 'local:0.3', mp0: 'local:0.2,mp=/data' });
  await lab.power(100, 'start');
}, timeout);
afterAll(() => lab?.close());

test('snapshots all volumes of a busy container at one point in time', { timeout }, async () => {
  await lab.inside(100, 'echo first >/root/record');
  await startWriter(100);
  expect(await pct('snapshot 100 one')).toMatch(/frozen for \d+ ms/);
  for (const disk of [0, 1]) await run('e2fsck', ['-fn', join(folderOf(100), `vm-100-disk-${disk}.raw@one`)]);
  await lab.inside(100, 'echo second >/root/record');
  await pct('snapshot 100 two');
  await pct('rollback 100 one --start 1');
  expect(await lab.inside(100, 'cat /root/record')).toBe('first');
  await expectOnePointInTime(100);
  await pct('rollback 100 two --start 1');
  expect(await lab.inside(100, 'cat /root/record')).toBe('second');
});

test('leaves nothing behind when the task is killed during the copy', { timeout }, async () => {
  await lab.inside(100, 'dd if=/dev/urandom of=/root/large bs=1M count=150 conv=fsync 2>/dev/null');
  const upid = String(await lab.admin.call('POST', lab.path(100, '/snapshot'), { snapname: 'killed' }));
  await expect.poll(async () => (await files(100)).join(), { interval: 5, timeout }).toContain('.staging');
  process.kill(parseUpid(upid)?.pid ?? Number.NaN, 'SIGKILL');
  const log = async () =>
    JSON.stringify(await lab.admin.get(`${lab.node.path}/tasks/${encodeURIComponent(upid)}/log`));
  await expect.poll(log, { timeout: 60_000 }).toContain('TASK ERROR');
  await expect.poll(async () => (await lab.config(100)).lock, { timeout: 60_000 }).toBeUndefined();
  expect(await files(100)).toHaveLength(6);
  expect(await lab.inside(100, 'rm /root/large && cat /root/record')).toBe('second');
});

test('clones the running container and one of its snapshots', { timeout }, async () => {
  await lab.inside(100, 'echo third >/root/record');
  await startWriter(100);
  await pct('clone 100 101');
  await pct('clone 100 102 --snapname one');
  for (const [vmid, record] of [[101, 'third'] as const, [102, 'first'] as const]) {
    await lab.power(vmid, 'start');
    expect(await lab.inside(vmid, 'cat /root/record')).toBe(record);
    await expectOnePointInTime(vmid);
  }
  await pct('rollback 100 two --start 1');
  expect(await files(100)).toHaveLength(6);
});

test('keeps the snapshots through a resize, a rescan and a refused move', { timeout }, async () => {
  await pct('stop 100');
  await pct('resize 100 mp0 +100M');
  await pct('rescan --vmid 100');
  expect(await pct('config 100')).not.toContain('unused');
  expect((await lab.node.cli('pvesm', 'list', 'local')).stdout).not.toContain('@');
  const other = await mkdtemp('/tmp/ryokan-other-');
  onTestFinished(() => rm(other, { recursive: true }));
  await lab.node.addStorage({
    storage: 'other',
    type: 'dir',
    path: other,
    content: 'rootdir',
  });
  await expect(pct('move-volume 100 mp0 other --delete 1')).rejects.toThrow(/snapshot/);
  await pct('move-volume 100 mp0 other');
  await pct('rollback 100 one --start 1');
  expect((await lab.config(100)).mp0).toMatch(/^local:.*size=205M/);
  await expectOnePointInTime(100);
  await pct('set 100 --delete unused0');
});

test('leaves out a directory of the node, and says so', { timeout }, async () => {
  await pct('stop 101');
  await pct(`set 101 --mp1 ${lab.folder},mp=/host`);
  await lab.power(101, 'start');
  expect(await pct('snapshot 101 bound')).toContain('mp1 is not in the snapshot');
  expect(await pct('listsnapshot 101')).toMatch(/bound .*without mp1/);
  expect(await lab.admin.get(lab.path(101, '/snapshot'))).toMatchObject([{ excluded: 'mp1' }, {}]);
  await writeFile(join(lab.folder, 'later'), 'kept');
  await pct('rollback 101 bound --start 1');
  expect(await lab.inside(101, 'cat /host/later')).toBe('kept');
  await pct('delsnapshot 101 bound');
  expect(await files(101)).toEqual(['vm-101-disk-0.raw', 'vm-101-disk-1.raw']);
  expect(await readFile(join(lab.folder, 'later'), 'utf8')).toBe('kept');
});

test('leaves no snapshot under the names of a destroyed container', { timeout }, async () => {
  await pct('destroy 100 --force 1');
  const left = await readdir(folderOf(100)).catch(() => []);
  expect(left.filter((file) => file.includes('-disk-'))).toEqual([]);
});
