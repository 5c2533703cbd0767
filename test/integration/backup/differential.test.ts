/**
 * Tests the differential restore through the CLI: a VM with an encrypted backup and a killed worker, and an unprivileged
 * container in an image.
 *
 * @module-tag safety
 */
import { copyFile, mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { type ContainerLab, openContainerLab } from '../../support/containers/containers.ts';
import { killWorker } from '../../support/node/kill-worker.ts';
import { waitFor } from '../../support/node/wait.ts';

let lab: ContainerLab;
let folder: string;
beforeAll(async () => {
  lab = await openContainerLab('dif', {});
  folder = await mkdtemp('/tmp/ryokan-differential-');
  const storage = { storage: 'store', type: 'dir', path: join(folder, 'store'), content: 'backup' };
  await lab.node.addStorage({ ...storage, deduplicate: 1, 'encryption-key': 'autogen' });
});
afterAll(async () => {
  await lab?.close();
  await rm(folder, { recursive: true, force: true });
});

async function backUp(vmid: number): Promise<string> {
  const { admin, node } = lab;
  await admin.run('POST', `${node.path}/vzdump`, { vmid, storage: 'store' });
  const found = await admin.call<{ volid: string }[]>('GET', `${node.path}/storage/store/content`, { vmid });
  return found[0]?.volid ?? '';
}

const restore = async (volume: string, vmid: number) =>
  (await lab.node.cli('vzdump', 'restore-differential', volume, String(vmid))).stdout;

test('blocks a VM whose restore was killed, and finishes the restore when it is repeated', async () => {
  const { admin, node } = lab;
  const vmid = 470;
  const path = `${node.path}/qemu/${vmid}`;
  await admin.run('POST', `${node.path}/qemu`, { vmid, name: 'saved', scsi0: 'local:1,format=qcow2' });
  const [image, saved] = [
    join(node.dataDir, 'storage/images/470/vm-470-disk-0.qcow2'),
    join(folder, 'saved'),
  ];
  await run('qemu-io', ['-f', 'qcow2', '-c', 'write -q -P 1 0 40M', image]);
  await copyFile(image, saved);
  const volume = await backUp(vmid);
  await run('qemu-io', ['-f', 'qcow2', '-c', 'write -q -P 2 4M 8M', '-c', 'write -q -P 3 900M 1k', image]);
  await admin.call('PUT', `${path}/config`, { name: 'changed' });

  const config = () => admin.get<Record<string, string>>(`${path}/config`);
  const request = { vmid, volume, bwlimit: 16 };
  const upid = await admin.call<string>('POST', `${node.path}/vzdump/restore-differential`, request);
  await waitFor(async () => (await config()).lock === 'rollback', { timeout: 60, what: 'the first write' });
  await killWorker(upid);
  const status = () => admin.get<{ status: string }>(`${node.path}/tasks/${upid}/status`);
  await waitFor(async () => (await status()).status === 'stopped', {
    timeout: 60,
    what: 'the end of the task',
  });
  await node.cli('qm', 'unlock', String(vmid));
  const advice = /vzdump restore-differential store:backup.*before-restore/;
  await expect(admin.run('POST', `${path}/status/start`, { skiplock: 1 })).rejects.toThrow(advice);
  await expect(admin.run('POST', `${node.path}/vzdump`, { vmid, storage: 'store' })).rejects.toThrow();

  expect(await restore(volume, vmid)).toMatch(/scsi0: [0-3] of 256 chunks differed/);
  await run('qemu-img', ['compare', image, saved]);
  expect(await config()).toMatchObject({ name: 'saved', parent: 'before-restore' });
  expect(await config()).not.toHaveProperty('unfinished-restore');
});

test('restores the changed files of a container and keeps the excluded ones', async () => {
  const vmid = 471;
  async function withFiles(work: (root: string) => Promise<void>): Promise<void> {
    const [, root = ''] = (await lab.node.cli('pct', 'mount', String(vmid))).stdout.split("'");
    await work(root).finally(() => lab.node.cli('pct', 'unmount', String(vmid)));
  }
  await lab.create(vmid, { unprivileged: 1 });
  const volume = await backUp(vmid);
  await withFiles(async (root) => {
    for (const name of ['etc/group', 'etc/added', 'tmp/excluded']) await writeFile(join(root, name), 'new');
  });
  expect(await restore(volume, vmid)).toMatch(/files: 1 written .*, 1 removed/);
  await withFiles(async (root) => {
    expect(await readFile(join(root, 'etc/group'), 'utf8')).toBe('root:x:0:\n');
    expect((await stat(join(root, 'etc/group'))).uid).toBe(100_000);
    expect(await readFile(join(root, 'tmp/excluded'), 'utf8')).toBe('new');
    await expect(stat(join(root, 'etc/added'))).rejects.toThrow('ENOENT');
  });
  await lab.node.cli('pct', 'rollback', String(vmid), 'before-restore');
  await withFiles(async (root) => expect(await readFile(join(root, 'etc/added'), 'utf8')).toBe('new'));
  expect(await lab.leftovers(vmid)).toEqual([]);
});
