/**
 * Tests a node with a full disk and a node that has lost its config. Users must be able to log in, see the
 * cause and recover.
 *
 * @module-tag safety
 */
import { existsSync, statfsSync } from 'node:fs';
import { mkdtemp, readdir, rm, rmdir, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import { waitFor } from '../../support/node/wait.ts';

let mount: string;
let node: TestNode;

const resize = (bytes: number) => run('mount', ['-o', `remount,size=${bytes}`, mount]);
const warnings = async () => {
  const admin = await node.admin();
  return (await admin.get<{ id: string }[]>(`${node.path}/warnings`)).map(({ id }) => id);
};

beforeAll(async () => {
  mount = await mkdtemp(join(tmpdir(), 'ryn-full-'));
  await run('mount', ['-t', 'tmpfs', '-o', 'size=800m,mode=755', 'tmpfs', mount]);
  node = await startNode({ name: 'stores1', dataDir: join(mount, 'd') });
});
afterAll(async () => {
  await node?.stop();
  await run('umount', ['--lazy', mount]);
  await rmdir(mount);
});

test('with a full disk, shows a warning and still allows login, guest stop and delete, and daemon restart', async () => {
  const before = await node.admin();
  for (const vmid of [100, 101])
    await before.run('POST', `${node.path}/qemu`, { vmid, memory: 32, scsi0: 'local:0.01' });
  await before.run('POST', `${node.path}/qemu/100/status/start`);
  expect(existsSync(join(node.dataDir, 'reserve'))).toBe(true);
  const { blocks, bfree, bsize } = statfsSync(mount);
  await resize((blocks - bfree) * bsize);
  expect(statfsSync(mount).bfree).toBe(0);

  const admin = await node.admin();
  await waitFor(async () => (await warnings()).includes('disk-full'), { timeout: 30, what: 'the warning' });
  await admin.run('POST', `${node.path}/qemu/100/status/stop`);
  await admin.run('DELETE', `${node.path}/qemu/101`);
  process.kill(await node.daemonPid(), 'SIGKILL');
  const { stderr } = await node.up();
  expect(stderr).toMatch(/warning: only \d+ MiB are free/);
  expect(await (await node.admin()).get(`${node.path}/qemu`)).toMatchObject([
    { vmid: 100, status: 'stopped' },
  ]);

  await resize(800 * 1024 * 1024);
  await waitFor(async () => !(await warnings()).includes('disk-full'), {
    timeout: 30,
    what: 'a new reserve',
  });
  expect(existsSync(join(node.dataDir, 'reserve'))).toBe(true);
});

test('allows login, the removal of a backup and a restart after another program has used up the reserve', async () => {
  const name = 'vzdump-qemu-100-2026_01_01-00_00_00.vma';
  const path = join(node.dataDir, 'storage/dump', name);
  await writeFile(path, Buffer.alloc(1024 ** 2));
  await resize(400 * 1024 * 1024);
  await rm(join(node.dataDir, 'reserve'));
  const filler = join(mount, 'filler');
  try {
    await expect(run('dd', ['if=/dev/zero', `of=${filler}`, 'bs=1M'])).rejects.toThrow();
    const volid = encodeURIComponent(`local:backup/${name}`);
    await (await node.admin()).run('DELETE', `${node.path}/storage/local/content/${volid}`);
    expect(existsSync(path)).toBe(false);
    await node.down();
    await expect(run('dd', ['if=/dev/zero', `of=${filler}`, 'bs=1M'])).rejects.toThrow();
    await node.up();
    expect(await (await node.admin()).get(`${node.path}/storage/local/content?content=backup`)).toEqual([]);
  } finally {
    await rm(filler);
    await resize(800 * 1024 * 1024);
  }
});

test('removes a backup and restarts without a free inode', async () => {
  const name = 'vzdump-qemu-100-2026_01_02-00_00_00.vma';
  const path = join(node.dataDir, 'storage/dump', name);
  const limit = (count: number) => run('mount', ['-o', `remount,nr_inodes=${count}`, mount]);
  const filler = await mkdtemp(join(mount, 'filler'));
  const fill = () =>
    expect(async () => {
      for (;;) await mkdtemp(join(filler, 'inode'));
    }).rejects.toThrow(/ENOSPC/);
  await writeFile(path, 'data');
  await limit(2000);
  try {
    for (let round = 0; round < 2; round++) {
      await node.down();
      await fill();
      await node.up();
    }
    await fill();
    const volid = encodeURIComponent(`local:backup/${name}`);
    await (await node.admin()).run('DELETE', `${node.path}/storage/local/content/${volid}`);
    expect(existsSync(path)).toBe(false);
  } finally {
    await rm(filler, { recursive: true });
  }
}, 180_000);

test('refuses to start with an empty config database, and recovers with restore-config', async () => {
  await node.down();
  const files = (await readdir(node.dataDir)).filter((name) => name.startsWith('config.db'));
  for (const name of files) await rm(join(node.dataDir, name));
  await writeFile(join(node.dataDir, 'config.db'), '');
  await expect(node.up()).rejects.toMatchObject({
    stderr: expect.stringMatching(/is empty.*restore-config --data/),
  });
  await node.cli('restore-config', '--data', node.dataDir);
  await node.up();
  const admin = await node.admin();
  expect(await admin.get('/access/users')).toEqual(
    expect.arrayContaining([expect.objectContaining({ userid: 'admin@pve' })]),
  );
});
