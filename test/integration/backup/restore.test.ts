/**
 * Tests restores of unusual guests, damaged archives and interrupted live restores.
 *
 * @module-tag safety
 */
import { chmod, mkdir, mkdtemp, readdir, readFile, rm, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { type TarEntry, tarOf } from '../../support/containers/hostile-tar.ts';
import { type ApiSession, logIn } from '../../support/node/api-session.ts';
import { killWorker } from '../../support/node/kill-worker.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import { qmp } from '../../support/vm/qmp.ts';

let node: TestNode;
let admin: ApiSession;
let folder: string;
beforeAll(async () => {
  node = await startNode();
  admin = await node.admin();
  folder = await mkdtemp('/tmp/ryokan-restore-');
  await chmod(folder, 0o711);
  await node.addStorage({ storage: 'store', type: 'dir', path: folder, content: 'backup', deduplicate: 1 });
});
afterAll(async () => {
  await node?.stop();
  await rm(folder, { recursive: true });
});

const config = (type: 'qemu' | 'lxc', vmid: number) =>
  admin.get<Record<string, string>>(`${node.path}/${type}/${vmid}/config`);
const pathOf = (text = '') =>
  join(node.dataDir, 'storage/images', (text.split(',')[0] ?? '').replace(/^local:/, ''));

async function backUp(vmid: number, storage = 'store'): Promise<string> {
  await node.cli('vzdump', String(vmid), '--storage', storage);
  const content = `${node.path}/storage/${storage}/content?content=backup&vmid=${vmid}`;
  return (await admin.get<{ volid: string }[]>(content)).at(-1)?.volid ?? '';
}

test('an interrupted live restore of a VM with a TPM keeps the written data and can be resumed', async () => {
  await admin.run('POST', `${node.path}/qemu`, {
    vmid: 460,
    memory: 32,
    freeze: 1,
    bios: 'ovmf',
    efidisk0: 'local:1,efitype=4m',
    tpmstate0: 'local:1,version=v2.0',
    scsihw: 'virtio-scsi-pci',
    scsi0: 'local:0.0625,format=raw',
  });
  await run('qemu-io', ['-f', 'raw', '-c', 'write -P 1 0 32M', pathOf((await config('qemu', 460)).scsi0)]);
  const request = { vmid: 461, archive: await backUp(460), 'live-restore': 1 };
  const isRunning = async () => (await node.guestPid(461)) !== undefined;
  const interrupt = async (offset: string, end: (upid: string) => Promise<unknown>) => {
    const upid = await admin.call<string>('POST', `${node.path}/qemu`, { ...request, bwlimit: 64 });
    const log = async () => JSON.stringify(await admin.get(`${node.path}/tasks/${upid}/log`));
    await expect.poll(log, { timeout: 60_000 }).toMatch(/the VM is running|TASK ERROR/);
    const write = { 'command-line': `qemu-io -d scsi0 "write -P 2 ${offset} 4k"` };
    await qmp(node.guestSocket(461, 'qmp'), 'human-monitor-command', write);
    await end(upid);
    expect((await admin.waitForTask(upid)).exitstatus).not.toBe('OK');
    await expect.poll(isRunning, { timeout: 30_000 }).toBe(false);
  };
  await interrupt('30M', (upid) => admin.call('DELETE', `${node.path}/tasks/${upid}`));
  await interrupt('31M', killWorker);
  await admin.run('POST', `${node.path}/qemu`, request);
  await admin.run('POST', `${node.path}/qemu/461/status/stop`);
  const reads = ['1 0 30M', '2 30M 4k', '2 31M 4k', '1 31748k 1020k'].flatMap((what) => [
    '-c',
    `read -P ${what}`,
  ]);
  await run('qemu-io', ['-f', 'qcow2', ...reads, pathOf((await config('qemu', 461)).scsi0)]);
  await expect(admin.run('POST', `${node.path}/qemu`, request)).rejects.toThrow(/makes a new VM/);
}, 120_000);

test('a passed-through disk does not block a backup, and only root restores it', async () => {
  const host = join(folder, 'host.raw');
  await writeFile(host, Buffer.alloc(4096));
  const disks = ['--scsi0', 'local:0.01', '--scsi1', `${host},backup=0`, '--scsi2', host];
  await node.cli('qm', 'create', '462', '--memory', '32', ...disks);
  const upid = await admin.call<string>('POST', `${node.path}/vzdump`, { vmid: 462, storage: 'local' });
  const { exitstatus, log } = await admin.waitForTask(upid);
  expect(exitstatus).toMatch(/^WARNINGS/);
  expect(log.filter((line) => /is not backed up/.test(line))).toEqual([expect.stringContaining('scsi2')]);
  const archive = await backUp(462);
  await admin.waitForTask(await admin.call<string>('POST', `${node.path}/qemu`, { vmid: 463, archive }));
  expect(Object.keys(await config('qemu', 463)).filter((key) => /^scsi\d/.test(key))).toEqual(['scsi0']);
  await node.cli('qmrestore', archive, '463', '--force', '1', '--keep-replaced', '1');
  expect(await config('qemu', 463)).toMatchObject({
    scsi1: expect.stringContaining(host),
    unused0: expect.stringContaining('vm-463-disk-0'),
  });
});
