/**
 * Tests snapshots that are copies on a kernel without tracing, on a full storage, with reflinks, and for a limited user.
 *
 * @module-tag safety
 */
import { chmod, mkdtemp, readdir, rm, statfs, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { type ContainerLab, mountBtrfs, openContainerLab } from '../../support/containers/containers.ts';
import { logIn } from '../../support/node/api-session.ts';
import { mountSparseFileSystem, type SparseFileSystem } from '../../support/storage/sparse-file-system.ts';

let lab: ContainerLab;
let small: SparseFileSystem;
let reflinks: SparseFileSystem;
let programs: string;

const pct = async (line: string) => (await lab.node.cli('pct', ...line.split(' '))).stdout;
const dryRun = (vmid: number, path: string, params: object) =>
  lab.admin.call('POST', lab.path(vmid, path), { ...params, 'dry-run': 1 });

beforeAll(async () => {
  [small, reflinks] = await Promise.all([mountSparseFileSystem('ext4', '200M'), mountBtrfs()]);
  programs = await mkdtemp('/tmp/ryokan-no-tracing-');
  await chmod(programs, 0o755);
  const script = '#!/bin/sh\ncase "$*" in *tracefs*) exit 32;; esac\nexec /bin/mount "$@"\n';
  await writeFile(join(programs, 'mount'), script, { mode: 0o755 });
  lab = await openContainerLab('csl', {
    withoutTrash: true,
    natBridge: true,
    env: { PATH: `${programs}:${process.env.PATH}` },
  });
  for (const [storage, { path }] of Object.entries({ small, reflinks }))
    await lab.node.addStorage({ storage, type: 'dir', path, content: 'rootdir' });
});
afterAll(async () => {
  await lab?.close();
  await Promise.all([small?.remove(), reflinks?.remove(), rm(programs, { recursive: true })]);
});

test('announces a long pause, which a scheduled job does not start', async () => {
  await lab.create(100, { rootfs: 'local:0.5' });
  await run('fallocate', [
    '--length',
    '450M',
    join(lab.node.dataDir, 'storage/images/100/vm-100-disk-0.raw'),
  ]);
  expect(await dryRun(100, '/snapshot', { snapname: 'one' })).toMatchObject({ consequences: [] });
  await lab.power(100, 'start');
  const pause = { consequences: [{ action: 'pause', vmid: 100, seconds: 5 }] };
  expect(await dryRun(100, '/snapshot', { snapname: 'one' })).toMatchObject(pause);
  expect(await dryRun(100, '/clone', { newid: 110 })).toMatchObject(pause);
  await lab.node.cli(
    ...'snapshot-job add often --vmid 100 --schedule 2099-01-01 --retention keep-last=2'.split(' '),
  );
  const upid = (await lab.node.cli('snapshot-job', 'start', 'often')).stdout.trim();
  const task = async (path: string) =>
    JSON.stringify(await lab.admin.get(`${lab.node.path}/tasks/${encodeURIComponent(upid)}/${path}`));
  await expect.poll(() => task('status'), { timeout: 60_000 }).toContain('exitstatus');
  expect(await task('log')).toContain('not done unattended');
  expect(await pct('listsnapshot 100')).not.toContain('auto-');
  await lab.inside(100, 'echo kept >/root/record');
  expect(await pct('snapshot 100 one')).toContain('paused for about 5 seconds');
  await pct('rollback 100 one --start 1');
  expect(await lab.inside(100, 'cat /root/record')).toBe('kept');
});

test('refuses a snapshot, a clone and a rollback that do not fit, and keeps the container running', async () => {
  await lab.create(101, { rootfs: 'small:0.1' });
  await lab.power(101, 'start');
  await lab.inside(101, 'head -c 20000000 /dev/urandom >/root/noise; sync');
  await pct('snapshot 101 one');
  const { bavail, bsize } = await statfs(small.path);
  await run('fallocate', ['--length', String(bavail * bsize - 15_000_000), join(small.path, 'filler')]);
  for (const line of ['snapshot 101 two', 'clone 101 111 --storage local', 'rollback 101 one'])
    await expect(pct(line)).rejects.toThrow(/storage 'small' has only/);
  expect((await lab.status(101)).status).toBe('running');
  expect(await readdir(join(small.path, 'images/101'))).toEqual([
    'vm-101-disk-0.raw',
    'vm-101-disk-0.raw@one',
  ]);
});

test('uses reflinks for snapshots and backups', async () => {
  await lab.create(102, { rootfs: 'reflinks:0.3' });
  await lab.power(102, 'start');
  await lab.inside(102, 'head -c 100000000 /dev/urandom >/root/noise; sync; echo kept >/root/record');
  await run('sync', ['--file-system', reflinks.path]);
  const before = await statfs(reflinks.path);
  await pct('snapshot 102 one');
  expect((before.bavail - (await statfs(reflinks.path)).bavail) * before.bsize).toBeLessThan(30_000_000);
  await lab.inside(102, 'rm /root/noise /root/record');
  const { stdout } = await lab.node.cli('vzdump', '102', '--storage', 'local');
  expect(stdout).toMatch(/frozen for \d+ ms/);
  expect(stdout).not.toContain('mode failure');
  await pct('rollback 102 one --start 1');
  expect(await lab.inside(102, 'cat /root/record')).toBe('kept');
});

test('lets only root bring back a directory of the node by a rollback', async () => {
  await lab.create(103);
  await pct(`set 103 --mp0 ${lab.folder},mp=/host`);
  await pct('snapshot 103 bound');
  const [userid, password] = ['student@pve', 'a long enough password'];
  await lab.admin.call('POST', '/access/users', { userid, password });
  await lab.admin.call('PUT', '/access/acl', { path: '/vms/103', users: userid, roles: 'PVEVMAdmin' });
  const user = await logIn(lab.node.url, userid, password);
  const rollBack = () => user.run('POST', lab.path(103, '/snapshot/bound/rollback'), {});
  await rollBack();
  await pct('set 103 --delete mp0');
  await expect(rollBack()).rejects.toThrow('only root@pam');
  await pct('rollback 103 bound');
  expect((await lab.config(103)).mp0).toContain(lab.folder);
});
