/**
 * Tests failures during a backup. The guest must keep running, nothing may be left behind, and the error
 * message must say what to do.
 *
 * @module-tag safety
 */
import { existsSync } from 'node:fs';
import { copyFile, mkdir, mkdtemp, readdir, readFile, rm, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { loadCertificate } from '../../../packages/server/src/cluster/pki/node-certificate.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { TestBackupServer } from '../../../packages/server/src/storage/datastore/pbs/testing/server-testbed.ts';
import { testCacheDir } from '../../support/images/asset-cache.ts';
import { buildTinyGuest } from '../../support/images/tiny-guest.ts';
import type { ApiSession } from '../../support/node/api-session.ts';
import { killWorker } from '../../support/node/kill-worker.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import { sleep, waitFor } from '../../support/node/wait.ts';
import { qmp } from '../../support/vm/qmp.ts';
import { inGuest, waitForTinyGuestBoot } from '../../support/vm/serial-shell.ts';

let node: TestNode;
let admin: ApiSession;
/** Mount point of a storage with a capacity of 4 MiB. */
let small: string;
beforeAll(async () => {
  const tiny = await buildTinyGuest(testCacheDir());
  node = await startNode({ withoutTrash: true });
  admin = await node.admin();
  small = await mkdtemp('/tmp/ryokan-small-');
  await run('mount', ['-t', 'tmpfs', '-o', 'size=4M', 'tmpfs', small]);
  await node.addStorage({ storage: 'small', type: 'dir', path: small, content: 'backup' });
  const store = { storage: 'small-store', path: join(small, 'store'), deduplicate: 1 };
  await node.addStorage({ type: 'dir', content: 'backup', ...store });
  const folder = join(node.dataDir, 'storage/template/iso');
  await mkdir(folder, { recursive: true });
  await copyFile(tiny.iso, join(folder, 'tiny.iso'));
  await admin.run('POST', `${node.path}/qemu`, {
    vmid: 420,
    memory: 128,
    serial0: 'socket',
    scsihw: 'virtio-scsi-pci',
    boot: 'order=ide2',
    ide2: 'local:iso/tiny.iso,media=cdrom',
    scsi0: 'local:0.0625,format=raw',
  });
  // Write 20 MB of incompressible data.
  const disk = join(node.dataDir, 'storage/images/420/vm-420-disk-0.raw');
  await run('dd', ['if=/dev/urandom', `of=${disk}`, 'conv=notrunc', 'bs=1M', 'count=20']);
  await admin.run('POST', `${node.path}/qemu/420/status/start`);
  await waitForTinyGuestBoot(node.guestSocket(420, 'serial0'));
});
afterAll(async () => {
  await node?.stop();
  await run('umount', [small]);
  await rm(small, { recursive: true });
});

const status = () => admin.get<{ qmpstatus: string; status: string }>(`${node.path}/qemu/420/status/current`);
const begin = (params = {}) =>
  admin.call<string>('POST', `${node.path}/vzdump`, { vmid: 420, storage: 'local', ...params });

async function nodeNames(): Promise<string[]> {
  const nodes = await qmp(node.guestSocket(420, 'qmp'), 'query-named-block-nodes');
  return (nodes as { 'node-name': string }[]).map((blockNode) => blockNode['node-name']);
}

/** Starts a bandwidth-limited backup and waits until it is reading the disk. */
async function startSlowBackup(): Promise<string> {
  const upid = await begin({ bwlimit: 2000 });
  const isFleecing = async () => (await nodeNames()).includes('moment-scsi0');
  await waitFor(isFleecing, { timeout: 30, what: 'the disk held for the backup' });
  return upid;
}

async function expectUnharmed(): Promise<void> {
  expect((await status()).qmpstatus).toBe('running');
  expect(await inGuest(node.guestSocket(420, 'serial0'), 'echo alive')).toBe('alive');
  expect((await nodeNames()).filter((name) => /^(before|moment|scratch)/.test(name))).toEqual([]);
  await expectNothingLeft();
}

async function expectNothingLeft(): Promise<void> {
  expect(await readdir(join(node.dataDir, 'storage/images/420'))).toEqual(['vm-420-disk-0.raw']);
  const dumps = [
    ...(await readdir(join(node.dataDir, 'storage/dump'))),
    ...(await readdir(join(small, 'dump'))),
  ];
  expect(dumps.filter((name) => name.startsWith('.'))).toEqual([]);
  const config = await admin.get<{ lock?: string }>(`${node.path}/qemu/420/config`);
  expect(config.lock).toBeUndefined();
}

test('reports a full backup storage and leaves the guest running', async () => {
  for (const storage of ['small', 'small-store']) {
    const { exitstatus, log } = await admin.waitForTask(await begin({ storage }));
    expect(exitstatus).toMatch(/VM 420 could not be backed up/);
    expect(log.join('\n')).toContain(
      `the backup storage '${storage}' is full. Remove old backups or choose another storage`,
    );
    await expectUnharmed();
  }
  const { stdout } = await run('find', [join(small, 'store'), '-type', 'f', '!', '-name', '*.sealed']);
  expect(stdout).toBe('');
});

test('fails a second backup with lockwait=0, and cleans up when the first backup is stopped', async () => {
  const upid = await startSlowBackup();
  const second = await admin.waitForTask(await begin({ lockwait: 0 }));
  expect(second.exitstatus).toMatch(/can't lock 'vzdump'.*held by UPID/);
  await admin.call('DELETE', `${node.path}/tasks/${encodeURIComponent(upid)}`);
  const { exitstatus, log } = await admin.waitForTask(upid);
  expect(exitstatus).toBe('interrupted by signal');
  expect(log).toContain('ERROR: Backup of VM 420 failed - the backup was cancelled');
  expect(log).toContain('ERROR: Backup job was cancelled');
  await expectUnharmed();
});

test('cleans up after a backup that is stopped at any point, and locks the guest during the backup', async () => {
  for (const delay of [0, 400, 1500]) {
    const upid = await begin({ bwlimit: 2000 });
    await sleep(delay);
    await admin.call('DELETE', `${node.path}/tasks/${encodeURIComponent(upid)}`);
    await admin.waitForTask(upid);
    await expectUnharmed();
  }
  const upid = await startSlowBackup();
  const resize = { disk: 'scsi0', size: '+1M' };
  expect((await admin.request('PUT', `${node.path}/qemu/420/resize`, resize)).body.toString()).toMatch(
    /locked \(backup\)/,
  );
  // This command runs before a node shutdown, which needs the guest to be released immediately.
  await node.cli('vzdump', '--stop', '1');
  await expectUnharmed();
  expect((await admin.waitForTask(upid)).exitstatus).toBe('interrupted by signal');
});

test('saves notes and tags during a backup', async () => {
  const upid = await startSlowBackup();
  const config = `${node.path}/qemu/420/config`;
  await admin.call('PUT', config, { description: 'meanwhile', tags: 'web' });
  expect(await admin.get(config)).toMatchObject({ description: 'meanwhile', tags: 'web', lock: 'backup' });
  await admin.call('PUT', config, { delete: 'description,tags' });
  await admin.call('DELETE', `${node.path}/tasks/${encodeURIComponent(upid)}`);
  await admin.waitForTask(upid);
  await expectUnharmed();
});

test('fails cleanly when the backup server disappears partway through', async () => {
  const server = await TestBackupServer.start(await loadCertificate(join(small, 'pki'), 'backup'));
  const login = { username: server.token, password: server.secret, fingerprint: server.fingerprint };
  const location = { server: '127.0.0.1', port: server.port, datastore: 'store' };
  await node.addStorage({ storage: 'pbs', type: 'pbs', ...location, ...login });
  const upid = await begin({ storage: 'pbs', bwlimit: 4000 });
  await waitFor(async () => server.uploads > 0, { timeout: 30, what: 'the first chunk' });
  await server.close();
  const { exitstatus, log } = await admin.waitForTask(upid);
  expect(exitstatus).toMatch(/VM 420 could not be backed up/);
  expect(log.join('\n')).toMatch(/backup server 127\.0\.0\.1/);
  await expectUnharmed();
  await admin.call('DELETE', '/storage/pbs');
});

test('does not throttle a guest that writes much faster than the backup reads', async () => {
  const upid = await startSlowBackup();
  const startedAt = performance.now();
  const console = node.guestSocket(420, 'serial0');
  expect(
    await inGuest(console, 'dd if=/dev/zero of=/dev/sda bs=1M count=12 2>/dev/null; sync; echo done'),
  ).toBe('done');
  // At its bandwidth limit, the backup takes 10 s for the 20 MB. The guest must finish in less time than
  // that.
  expect(performance.now() - startedAt).toBeLessThan(9000);
  const disk = await readFile(join(node.dataDir, 'storage/images/420/vm-420-disk-0.raw'));
  expect(disk.subarray(0, 1024 ** 2).equals(Buffer.alloc(1024 ** 2))).toBe(true);
  expect((await admin.waitForTask(upid)).exitstatus).toBe('OK');
  await expectUnharmed();
});

test('cleans up after a killed backup worker', async () => {
  const upid = await startSlowBackup();
  await killWorker(upid);
  await admin.waitForTask(upid);
  await expectUnharmed();
});

test('keeps the restarted guest running when a backup in the mode stop is interrupted', async () => {
  const console = node.guestSocket(420, 'serial0');
  const upid = await begin({ mode: 'stop', bwlimit: 20 });
  // QMP cannot be polled here, because the first QEMU exits meanwhile.
  const exportSocket = node.guestSocket(420, 'nbd');
  await waitFor(() => existsSync(exportSocket), { timeout: 120, what: 'the disk held for the backup' });
  await waitForTinyGuestBoot(console);
  await inGuest(console, 'echo unsaved >/tmp/work');
  await admin.call('DELETE', `${node.path}/tasks/${encodeURIComponent(upid)}`);
  expect((await admin.waitForTask(upid)).exitstatus).toBe('interrupted by signal');
  expect(await inGuest(console, 'cat /tmp/work')).toBe('unsaved');
  await expectUnharmed();
});

test('completes the backup and then stops the VM when the guest shuts down during the backup', async () => {
  const upid = await startSlowBackup();
  await inGuest(node.guestSocket(420, 'serial0'), '(sleep 1; poweroff -f) & true');
  const { exitstatus, log } = await admin.waitForTask(upid);
  expect([exitstatus, log.join('\n')]).toEqual([
    'OK',
    expect.stringContaining('has shut down during its backup'),
  ]);
  expect((await status()).status).toBe('stopped');
  await expectNothingLeft();
});

test('completes the backup when the guest agent never responds', async () => {
  await admin.call('PUT', `${node.path}/qemu/420/config`, { agent: 'enabled=1' });
  await admin.run('POST', `${node.path}/qemu/420/status/start`);
  await waitForTinyGuestBoot(node.guestSocket(420, 'serial0'));
  const { exitstatus } = await admin.waitForTask(await begin({ 'prune-backups': 'keep-last=1' }));
  expect(exitstatus).toMatch(/^(OK|WARNINGS: \d+)$/);
  await expectUnharmed();
  await admin.run('POST', `${node.path}/qemu/420/status/stop`);
});

test('boot-tests a VMA archive and removes the temporary disks', async () => {
  const name =
    (await readdir(join(node.dataDir, 'storage/dump'))).find((file) => file.endsWith('.vma.zst')) ?? '';
  const volume = `local:backup/${name}`;
  await admin.run('POST', `${node.path}/vzdump/boot-test`, { volume, marker: 'ready boot=', timeout: 120 });
  expect(await readdir(join(node.dataDir, 'storage/images'))).toEqual(['420']);
});

test('leaves no guest behind when restoring a truncated archive fails', async () => {
  const folder = join(node.dataDir, 'storage/dump');
  const name = (await readdir(folder)).find((file) => file.endsWith('.vma.zst')) ?? '';
  const path = join(folder, name);
  await truncate(path, (await readFile(path)).length - 100_000);
  const params = { vmid: 421, archive: `local:backup/${name}` };
  const { exitstatus } = await admin.waitForTask(
    await admin.call<string>('POST', `${node.path}/qemu`, params),
  );
  expect(exitstatus).toMatch(/the backup is damaged/);
  expect((await admin.request('GET', `${node.path}/qemu/421/config`)).status).toBe(500);
  expect(await readdir(join(node.dataDir, 'storage/images'))).toEqual(['420']);
});

test('backs up the selected guests after --stop has ended the running backup', async () => {
  const upid = await begin({ bwlimit: 100 });
  await node.cli('qm', 'create', '429');
  await node.cli('vzdump', '429', '--stop', '1');
  expect((await admin.waitForTask(upid)).exitstatus).toBe('interrupted by signal');
  const filter = { content: 'backup', vmid: 429 };
  expect(await admin.get(`${node.path}/storage/local/content`, filter)).toHaveLength(1);
});
