/**
 * Tests that the data of an encrypted disk is never stored readably, and that its backups survive the loss of the node.
 *
 * @module-tag safety
 */
import { mkdir, mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { restoreNodeCopy } from '../../../packages/server/src/backup/keep/node-config/restore-copy.ts';
import type { ApiSession } from '../../support/node/api-session.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import { qmp } from '../../support/vm/qmp.ts';

let node: TestNode;
let admin: ApiSession;
let folder: string;
let recoveryKey: string;

async function inGuest(vmid: number, command: string): Promise<void> {
  const line = { 'command-line': `qemu-io -d scsi0 "${command}"` };
  expect(await qmp(node.guestSocket(vmid, 'qmp'), 'human-monitor-command', line)).not.toMatch(/fail|error/i);
}

const backupsOn = (storage: string) =>
  admin.get<{ volid: string; encrypted?: string }[]>(
    `${node.path}/storage/${storage}/content?content=backup`,
  );
const vzdump = (options: object) => admin.run('POST', `${node.path}/vzdump`, { vmid: 100, ...options });

beforeAll(async () => {
  folder = await mkdtemp('/tmp/ryokan-encrypted-');
  node = await startNode({ withoutTrash: true });
  admin = await node.admin();
  for (const [storage, deduplicate] of [
    ['nas', 0],
    ['away', 1],
  ] as const) {
    await mkdir(join(folder, storage));
    await node.addStorage({
      storage,
      type: 'dir',
      path: join(folder, storage),
      content: 'backup',
      deduplicate,
    });
  }
  const disk = { scsihw: 'virtio-scsi-single', scsi0: 'local:0.03125,format=luks' };
  await admin.run('POST', `${node.path}/qemu`, { vmid: 100, memory: 64, ...disk });
  await admin.run('POST', `${node.path}/qemu/100/status/start`);
  await inGuest(100, 'write -P 0x41 0 32M');
}, 120_000);
afterAll(async () => {
  await node?.stop();
  await rm(folder, { recursive: true, force: true });
});

test('backs up before the recovery key is stored, and asks for that key', async () => {
  const job = { id: 'nightly', schedule: '*-02-29 03:00', all: 1 };
  await admin.call('POST', '/cluster/backup', { ...job, storage: 'nas' });
  await admin.call('PUT', '/cluster/backup/nightly', { storage: 'local' });
  const upid = await admin.call<string>('POST', `${node.path}/vzdump`, { vmid: 100, storage: 'nas' });
  const { exitstatus, log } = await admin.waitForTask(upid);
  expect(exitstatus).toBe('WARNINGS: 1');
  expect(log.join('\n')).toMatch(/WARN.*vzdump recovery-key/);
  const [{ volid = '', encrypted = undefined } = {}] = await backupsOn('nas');
  expect(encrypted).toBeDefined();
  await node.cli('pvesm', 'free', volid);
  const { stdout } = await node.cliWith({ okCodes: [0, 1, 2] }, 'doctor', '--refresh', '1');
  expect(stdout).toContain('the node recovery key has not been stored');
}, 120_000);

test('encrypts the fleecing image, and keeps the state at the start of the backup', async () => {
  const images = join(node.dataDir, 'storage/images/100');
  const backup = vzdump({ storage: 'local', bwlimit: 4096 });
  const blocks = async () =>
    JSON.stringify(await qmp(node.guestSocket(100, 'qmp'), 'query-named-block-nodes', { flat: true }));
  await expect.poll(blocks, { timeout: 60_000 }).toContain('snapshot-access');
  await inGuest(100, 'write -P 0x42 28M 4M');
  const names = await readdir(images);
  expect(names).toHaveLength(2);
  for (const name of names)
    expect((await readFile(join(images, name))).includes(Buffer.alloc(64, 0x41))).toBe(false);
  await backup;
  const [{ volid = '', encrypted = undefined } = {}] = await backupsOn('local');
  expect(encrypted).toBeDefined();
  await admin.run('POST', `${node.path}/qemu`, { vmid: 101, archive: volid, start: true });
  await expect
    .poll(() => inGuest(101, 'read -P 0x41 0 32M').then(() => true), { timeout: 60_000 })
    .toBe(true);
  await admin.run('POST', `${node.path}/qemu/101/status/stop`);
}, 180_000);

test('shows the recovery key once, and it opens the copy from an earlier run', async () => {
  recoveryKey = JSON.parse((await node.cli('vzdump', 'recovery-key', '--output-format', 'json')).stdout).key;
  await expect(node.cli('vzdump', 'recovery-key')).rejects.toThrow(/--replace/);
  const copy = join(node.dataDir, `storage/dump/ryokan-node-${node.name}.sealed`);
  await restoreNodeCopy(copy, recoveryKey, join(folder, 'early'));
}, 60_000);

test('encrypts backups and copies on storages without a key, and stores their key next to them', async () => {
  await vzdump({ storage: 'nas' });
  await node.cli('vzdump', 'copy', 'nas', 'away');
  for (const storage of ['nas', 'away']) {
    const [backup] = await backupsOn(storage);
    const restored = join(folder, `from-${storage}`);
    await restoreNodeCopy(
      join(folder, storage, `dump/ryokan-node-${node.name}.sealed`),
      recoveryKey,
      restored,
    );
    const content = await readFile(join(restored, 'config.db'));
    expect(content.includes(`priv/backup-keys/${backup?.encrypted?.replaceAll(':', '')}.enc`)).toBe(true);
  }
}, 120_000);

test('writes readable archives and exports only with the option decrypt', async () => {
  await expect(node.cli('vzdump', '100', '--dumpdir', folder)).rejects.toThrow();
  const exportDisk = [
    'pvesm',
    'export',
    'local:101/vm-101-disk-0.luks',
    'raw+size',
    join(folder, 'disk'),
  ] as const;
  await expect(node.cli(...exportDisk)).rejects.toThrow(/decrypt/);
  await node.cli(...exportDisk, '--decrypt', '1');
  expect((await readFile(join(folder, 'disk'))).includes(Buffer.alloc(64, 0x41))).toBe(true);
  await vzdump({ storage: 'nas', decrypt: true });
  expect((await backupsOn('nas')).filter(({ volid }) => volid.endsWith('.vma.zst'))).toHaveLength(1);
}, 120_000);

test('encrypts a disk that is imported from an encrypted one', async () => {
  await node.cli('qm', 'create', '102', '--scsi0', 'local:0,import-from=local:101/vm-101-disk-0.luks');
  await node.cli('qm', 'disk', 'import', '102', 'local:101/vm-101-disk-0.luks', 'local');
  expect(await readdir(join(node.dataDir, 'storage/images/102'))).toEqual([
    'vm-102-disk-0.luks',
    'vm-102-disk-1.luks',
  ]);
}, 120_000);

test('encrypts the memory of a hibernated VM and resumes from it', async () => {
  await admin.run('POST', `${node.path}/qemu/100/status/suspend`, { todisk: true });
  const { vmstate = '' } = await admin.get<Record<string, string>>(`${node.path}/qemu/100/config`);
  const state = await readFile(join(node.dataDir, 'storage/images', vmstate.slice('local:'.length)));
  expect(['QEVM', 'pc.ram', 'SeaBIOS'].filter((text) => state.subarray(0, 64 * 1024).includes(text))).toEqual(
    [],
  );
  await admin.run('POST', `${node.path}/qemu/100/status/start`);
  await inGuest(100, 'read -P 0x42 28M 4M');
}, 120_000);
