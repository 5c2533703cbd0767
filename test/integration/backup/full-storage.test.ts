/**
 * Tests backup jobs on a storage that fills up, and retention on a backup server that loses a chunk or crashes.
 *
 * @module-tag safety
 */
import { rmdir, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { loadCertificate } from '../../../packages/server/src/cluster/pki/node-certificate.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { TestBackupServer } from '../../../packages/server/src/storage/datastore/pbs/testing/server-testbed.ts';
import type { ApiSession } from '../../support/node/api-session.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import { createFillableFileSystem } from '../../support/storage/full-file-system.ts';

const [large, small] = [430, 431];
let node: TestNode;
let admin: ApiSession;
beforeAll(async () => {
  node = await startNode();
  admin = await node.admin();
  for (const vmid of [large, small]) {
    await admin.run('POST', `${node.path}/qemu`, { vmid, memory: 32, scsi0: 'local:0.0625,format=raw' });
    await writeRandom(vmid, vmid === large ? 64 : 4);
  }
});
afterAll(() => node?.stop());

function writeRandom(vmid: number, mib: number) {
  const disk = join(node.dataDir, `storage/images/${vmid}/vm-${vmid}-disk-0.raw`);
  return run('dd', ['if=/dev/urandom', `of=${disk}`, 'conv=notrunc', 'bs=1M', `count=${mib}`]);
}

const backUp = async (storage: string, vmid: number | string, options = {}) =>
  admin.waitForTask(await admin.call<string>('POST', `${node.path}/vzdump`, { storage, vmid, ...options }));
const backupsOn = async (storage: string) =>
  (await admin.get<{ volid: string }[]>(`${node.path}/storage/${storage}/content?content=backup`))
    .map(({ volid }) => volid)
    .sort();

async function addDisk(storage: string, deduplicate: number) {
  const disk = await createFillableFileSystem('ext4');
  onTestFinished(async () => {
    await admin.call('DELETE', `/storage/${storage}`).finally(() => disk.remove());
  });
  await node.addStorage({ storage, type: 'dir', path: disk.path, content: 'backup,images', deduplicate });
  return disk;
}

test('names the full storage, backs up the next guest, and frees space after deduplication is switched off', async () => {
  const disk = await addDisk('usb', 1);
  expect((await backUp('usb', `${large},${small}`)).exitstatus).toContain("the backup storage 'usb' is full");
  const [volid = ''] = await backupsOn('usb');
  expect(volid).toContain(`vm/${small}/`);
  await rmdir(join(disk.path, 'snippets'));
  await disk.fill('inodes');
  await disk.fill('blocks');
  await admin.call('PUT', '/storage/usb', { deduplicate: 0 });
  await admin.run('DELETE', `${node.path}/storage/usb/content/${encodeURIComponent(volid)}`);
  expect((await statfs(disk.path)).bavail).toBeGreaterThan(1000);
});

test.each([0, 1])(
  'stops before it fills the file system of a guest, with deduplicate=%i',
  async (deduplicate) => {
    const storage = `shared${deduplicate}`;
    await addDisk(storage, deduplicate);
    await admin.run('POST', `${node.path}/qemu`, {
      vmid: 440 + deduplicate,
      scsi0: `${storage}:0.015625,format=raw`,
    });
    expect((await backUp(storage, large, { compress: '0' })).exitstatus).toContain(
      `'${storage}' is almost full`,
    );
    expect((await backUp(storage, small)).exitstatus).toBe('OK');
    await admin.run('DELETE', `${node.path}/qemu/${440 + deduplicate}`);
  },
);

test('keeps the last good backup when a server has lost a chunk, and prunes again after the repair', async () => {
  const server = await TestBackupServer.start(
    await loadCertificate(join(node.dataDir, 'server-pki'), 'backup'),
  );
  onTestFinished(() => server.close());
  const { port, fingerprint, token: username, secret: password } = server;
  await node.addStorage({
    storage: 'server',
    type: 'pbs',
    server: '127.0.0.1',
    datastore: 'store',
    port,
    fingerprint,
    username,
    password,
  });
  await backUp('server', small);
  await writeRandom(small, 1);
  await backUp('server', small);
  // The last chunk is the copy of the node's configuration.
  server.chunks.delete([...server.chunks.keys()].at(-2) ?? '');
  const [, damaged = ''] = await backupsOn('server');
  await expect(node.cli('vzdump', 'verify', damaged)).rejects.toThrow(/is damaged/);
  const retention = { 'prune-backups': 'keep-last=1' };
  await backUp('server', small, retention);
  expect(await backupsOn('server')).toHaveLength(3);
  await node.cli('vzdump', 'verify', damaged);

  server.snapshots.unshift({
    type: 'vm',
    id: String(small),
    time: 1,
    files: new Map(),
    finished: false,
    protected: false,
  });
  server.mayDelete = false;
  expect((await backUp('server', small, retention)).exitstatus).toBe('WARNINGS: 1');
  server.mayDelete = true;
  expect((await backUp('server', small, retention)).exitstatus).toBe('OK');
  expect(server.snapshots.filter(({ type }) => type !== 'host')).toHaveLength(1);
});
