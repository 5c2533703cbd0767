/** Drives the import assistant through the CLI, with a folder of VMware files as its source. */
import { randomBytes } from 'node:crypto';
import { mkdtemp, readFile, rm, stat, truncate, utimes, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { ImportQueueEntry } from '../../../packages/api/src/methods/migration/import-assistant.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import {
  blockBytes,
  seSparse,
  writeVm,
} from '../../../packages/server/src/storage/sources/vmware/testing/vm-files.ts';
import { testCacheDir } from '../../support/images/asset-cache.ts';
import { buildTinyGuest } from '../../support/images/tiny-guest.ts';
import { type ApiSession, logIn } from '../../support/node/api-session.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import { waitFor } from '../../support/node/wait.ts';

describe('the import assistant', { timeout: 400_000 }, () => {
  const base = '/nodes/assist/import-assistant';
  const guest = 'web/web.vmx';
  const selection = ['old', guest, '--storage', 'local', '--source-is-off', '1'];
  const request = { source: 'old', guest, storage: 'local', 'source-is-off': 1 };
  let node: TestNode;
  let admin: ApiSession;
  let folder: string;

  const cli = async (...args: string[]) =>
    (await node.cliWith({ timeout: 300_000 }, 'import', ...args)).stdout.trim();
  const vms = () => admin.get<{ vmid: number; status: string }[]>(`${node.path}/qemu`);
  const images = () => admin.get<unknown[]>(`${node.path}/storage/local/content`, { content: 'images' });
  const waitForEntry = (id: string, accepts: (entry: ImportQueueEntry) => boolean) =>
    waitFor(
      async () => {
        const entry = (await admin.get<ImportQueueEntry[]>(`${base}/queue`)).find((row) => row.id === id);
        if (entry?.state === 'failed') throw new Error(entry.problem);
        return entry !== undefined && accepts(entry) && entry;
      },
      { timeout: 200, every: 500, what: `import ${id}` },
    );

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'ryokan-assistant-'));
    const sparse = join(folder, 'sparse.raw');
    await writeFile(sparse, 'data');
    await truncate(sparse, 200 * 1024 ** 2 + 512);
    const disks = [(await buildTinyGuest(testCacheDir())).disk, sparse];
    await writeVm(folder, { name: 'web', disks, vmx: { 'ethernet0.present': 'FALSE' } });
    node = await startNode({ name: 'assist' });
    admin = await node.admin();
    await cli('connect', 'old', 'vmx', '--path', folder);
  }, 400_000);
  afterAll(async () => {
    await node?.stop();
    await rm(folder, { recursive: true });
  }, 120_000);

  test('lists the guests, and fails a plan that has no storage', async () => {
    expect(await cli('guests', 'old')).toContain(guest);
    const { stdout } = await node.cliWith({ okCodes: [255] }, 'import', 'plan', 'old', guest);
    expect(stdout).toMatch(/BLOCKER: \w+: choose a storage/);
  });

  test('refuses a storage, a pool and a folder that the user may not use', async () => {
    const [userid, password] = ['mover@pve', 'a long password'];
    await admin.call('POST', '/access/users', { userid, password });
    await admin.call('POST', '/access/roles', { roleid: 'Mover', privs: 'Sys.Modify' });
    await admin.call('PUT', '/access/acl', { path: '/', users: userid, roles: 'Mover' });
    await admin.call('PUT', '/access/acl', { path: '/vms', users: userid, roles: 'PVEVMAdmin' });
    const user = await logIn(node.url, userid, password);
    const cutover = { ...request, action: 'cutover' };
    await expect(user.call('POST', `${base}/queue`, cutover)).rejects.toThrow('/storage/local');
    await expect(user.call('POST', `${base}/queue`, { ...cutover, pool: 'a' })).rejects.toThrow('/pool/a');
    await expect(user.call('PUT', `${base}/sources/own`, { type: 'vmx', path: folder })).rejects.toThrow(
      'only root',
    );
  });

  test('blocks a guest that exceeds the quota of its pool, without claiming a VMID', async () => {
    await admin.call('POST', '/pools', { poolid: 'team' });
    await node.cli('pveum', 'quota', 'set', 'team', '--memory', '128');
    const cutover = { ...request, action: 'cutover', pool: 'team' };
    await expect(admin.call('POST', `${base}/queue`, cutover)).rejects.toThrow(/cannot be imported.*team/);
    expect(await vms()).toEqual([]);
    await node.cli('pveum', 'quota', 'set', 'team', '--memory', '256');
  });

  test('refuses a cutover whose start would exceed the quota, but not its first copy', async () => {
    await admin.call('POST', '/pools', { poolid: 'idle' });
    await node.cli('pveum', 'quota', 'set', 'idle', '--running-memory', '128');
    const cutover = { ...request, action: 'cutover', pool: 'idle', start: 1 };
    const refuses = () =>
      expect(admin.call('POST', `${base}/queue`, cutover)).rejects.toThrow(/cannot be imported.*idle/);
    await refuses();
    const id = await cli('precopy', ...selection, '--pool', 'idle');
    await refuses();
    await cli('forget', id);
  });

  test('checks the quota for a guest that has a first copy, and charges that copy once', async () => {
    const inPool = ['old', guest, '--storage', 'local', '--pool', 'team'];
    for (const first of [selection, inPool]) {
      const id = await cli('precopy', ...first);
      await cli('plan', ...inPool);
      const larger = ['import', 'plan', ...inPool, '--set', 'memory=512'];
      expect((await node.cliWith({ okCodes: [255] }, ...larger)).stdout).toMatch(/BLOCKER: .*team/);
      await cli('forget', id);
    }
  });

  test('rehearses a VM that has no guest agent, and keeps its copy until the entry is removed', async () => {
    const id = await cli('rehearse', ...selection, '--timeout', '1');
    await cli('screenshot', id, join(folder, 'screen.png'));
    expect(await readFile(join(folder, 'screen.png'), 'latin1')).toMatch(/^.PNG/);
    expect(await waitForEntry(id, () => true)).toMatchObject({ state: 'done', booted: 0, kept: 1 });
    expect(await vms()).toMatchObject([{ status: 'stopped', lock: 'create' }]);
    expect(await images()).toHaveLength(2);
    await cli('forget', id);
    expect([await vms(), await images()]).toEqual([[], []]);
  });

  test('continues the queue after a crash, cuts over, and reverts', async () => {
    // This rehearsal waits until it is stopped, and holds back the cutover.
    const mapping = ['--vmid-map', `${guest}=300`];
    const rehearsal = await cli('rehearse', ...selection, ...mapping, '--timeout', '3600', '--detach');
    const options = [...mapping, '--pool', 'team', '--timeout', '1', '--detach'];
    const id = await cli('cutover', ...selection, ...options);
    const { upid = '' } = await waitForEntry(rehearsal, ({ step }) => step === 'boot');
    process.kill(await node.daemonPid(), 'SIGKILL');
    process.kill(Number.parseInt(upid.split(':')[2] ?? '', 16), 'SIGKILL');
    await node.down();
    await node.up();
    admin = await node.admin();
    const second = await waitForEntry(rehearsal, (entry) => entry.upid !== upid);
    await admin.call('DELETE', `${node.path}/tasks/${second.upid}`);
    await waitForEntry(rehearsal, ({ state }) => state === 'paused');

    await waitForEntry(id, ({ state }) => state === 'done');
    expect(await vms()).toMatchObject([{ vmid: 300, status: 'running' }]);
    expect(await admin.get('/pools/team')).toMatchObject({ members: [{ vmid: 300 }] });
    const copy = join(node.dataDir, 'storage/images/300/vm-300-disk-1.qcow2');
    await run('qemu-img', ['compare', '-U', '-f', 'raw', join(folder, 'sparse.raw'), copy]);
    expect((await stat(copy)).blocks * 512).toBeLessThan(2 * 1024 ** 2);

    await expect(cli('revert', id)).rejects.toThrow('stays here');
    await cli('revert', id, '--confirm', '1');
    expect(await vms()).toMatchObject([{ vmid: 300, status: 'stopped' }]);
    await expect(admin.run('POST', `${node.path}/qemu/300/status/start`)).rejects.toThrow('locked');
    expect(await images()).toHaveLength(2);
    expect(await cli('queue')).toMatch(/revert.*done/);
  });

  test('copies a running VM below its snapshot, and after the shutdown only its delta', async () => {
    const base = join(folder, 'base.raw');
    const content = randomBytes(24 * 1024 ** 2);
    await writeFile(base, content);
    const snapshots = [{ format: 'SESPARSE', blocks: new Map() }] as const;
    const home = await writeVm(folder, {
      name: 'db',
      disks: [base],
      snapshots,
      vmx: { 'ethernet0.present': 'FALSE' },
    });
    await writeFile(join(home, 'db.vmx.lck'), '');
    const db = ['old', 'db/db.vmx', '--storage', 'local', '--vmid-map', 'db/db.vmx=301'];
    await cli('precopy', ...db);
    const copy = join(node.dataDir, 'storage/images/301/vm-301-disk-0.qcow2');
    // As a rehearsal would, in a chunk that the delta has too and in another one.
    await run('qemu-io', ['-c', 'write 1M 4k', '-c', 'write 21M 4k', copy]);

    const blocks = new Map([
      [3, randomBytes(blockBytes)],
      [2500, Buffer.alloc(blockBytes)],
      [2501, randomBytes(blockBytes)],
    ]);
    await writeFile(join(home, 'db-000001-sesparse.vmdk'), seSparse(content.length, blocks));
    await rm(join(home, 'db.vmx.lck'));
    const cutover = ['import', 'cutover', ...db, '--source-is-off', '1', '--start', '0'];
    const { stdout, stderr } = await node.cliWith({ timeout: 300_000 }, ...cutover);
    expect(stdout + stderr).toMatch(/changes since the first copy.*256(?:\.0+)? KiB updated/s);
    for (const [block, data] of blocks) data.copy(content, block * blockBytes);
    await writeFile(base, content);
    await run('qemu-img', ['compare', '-f', 'raw', base, copy]);
  });

  test('copies a disk again if its VM may have been running without a snapshot', async () => {
    const base = join(folder, 'live.raw');
    await writeFile(base, randomBytes(1024 ** 2));
    const home = await writeVm(folder, {
      name: 'live',
      disks: [base],
      vmx: { 'ethernet0.present': 'FALSE' },
    });
    const flat = join(home, 'live-flat.vmdk');
    await utimes(flat, 1000, 1000);
    const live = ['old', 'live/live.vmx', '--storage', 'local', '--vmid-map', 'live/live.vmx=302'];
    await cli('precopy', ...live);
    await writeFile(flat, 'last write', { flag: 'r+' });
    await utimes(flat, 1000, 1000);
    await cli('cutover', ...live, '--source-is-off', '1', '--start', '0');
    const copy = join(node.dataDir, 'storage/images/302/vm-302-disk-0.qcow2');
    await run('qemu-img', ['compare', '-f', 'raw', flat, copy]);
  });
});
