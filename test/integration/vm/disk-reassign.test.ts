/**
 * Tests reassigning disks to another guest, and finding volumes with a storage rescan.
 *
 * @module-tag safety
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import type { ApiSession } from '../../support/node/api-session.ts';
import type { Parameters } from '../../support/node/http-client.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import { qmp } from '../../support/vm/qmp.ts';

let node: TestNode;
let admin: ApiSession;
beforeAll(async () => {
  node = await startNode();
  admin = await node.admin();
  const guest = { memory: 32, scsihw: 'virtio-scsi-single' };
  await admin.run('POST', `${node.path}/qemu`, {
    ...guest,
    vmid: 400,
    scsi0: 'local:1',
    scsi1: 'local:1,discard=on,iothread=1',
    boot: 'order=scsi0;scsi1',
  });
  await admin.run('POST', `${node.path}/qemu`, { ...guest, vmid: 401, scsi0: 'local:1' });
});
afterAll(() => node?.stop());

const qemu = (vmid: number, path = '') => `${node.path}/qemu/${vmid}${path}`;
const config = (vmid: number) => admin.get<Record<string, string>>(qemu(vmid, '/config'));
const image = (vmid: number, file: string) => join(node.dataDir, 'storage/images', String(vmid), file);
const write = (path: string, byte: number) =>
  run('qemu-io', ['-f', 'qcow2', '-c', `write -q -P ${byte} 1M 64k`, path]);
const check = async (path: string, byte: number) => {
  const args = ['-r', '-U', '-f', 'qcow2', '-c', `read -P ${byte} 1M 64k`, path];
  const { stdout } = await run('qemu-io', args, { okCodes: [0, 1] });
  return /read 65536\/65536/.test(stdout) && !/verification failed/.test(stdout);
};
const reassign = (vmid: number, params: Parameters) => admin.run('POST', qemu(vmid, '/move_disk'), params);
const refused = async (vmid: number, params: Parameters) => {
  const answer = await admin.request('POST', qemu(vmid, '/move_disk'), params);
  expect(answer.status).not.toBe(200);
  return `${answer.reason} ${answer.body.toString()}`;
};

describe('reassigning a disk to another guest', () => {
  test("transfers the volume with its data and options, and removes it from the source's boot order", async () => {
    await write(image(400, 'vm-400-disk-1.qcow2'), 0x21);
    const { digest } = await config(400);
    const target = (await config(401)).digest;
    const params = { disk: 'scsi1', 'target-vmid': 401, digest, 'target-digest': target };
    await reassign(400, params);
    const [from, to] = [await config(400), await config(401)];
    expect(from.scsi1).toBeUndefined();
    expect(from.boot).toBe('order=scsi0');
    expect(to.scsi1).toBe('local:401/vm-401-disk-1.qcow2,discard=on,iothread=1,size=1G');
    expect(existsSync(image(400, 'vm-400-disk-1.qcow2'))).toBe(false);
    expect(await check(image(401, 'vm-401-disk-1.qcow2'), 0x21)).toBe(true);
  });

  test('reassigns a disk as unused with the CLI, after which it can be attached', async () => {
    await node.cli('qm', 'disk', 'move', '401', 'scsi1', '--target-vmid', '400', '--target-disk', 'unused0');
    expect((await config(400)).unused0).toBe('local:400/vm-400-disk-1.qcow2');
    await admin.call('PUT', qemu(400, '/config'), { scsi1: 'local:400/vm-400-disk-1.qcow2' });
    expect((await config(400)).unused0).toBeUndefined();
    expect(await check(image(400, 'vm-400-disk-1.qcow2'), 0x21)).toBe(true);
  });

  test('rejects invalid requests with a reason', async () => {
    const toOther = { 'target-vmid': 401, 'target-disk': 'scsi5' };
    expect(await refused(400, { disk: 'scsi1' })).toMatch(/both 'storage' and 'target-vmid' missing/);
    expect(await refused(400, { disk: 'scsi1', storage: 'local', ...toOther })).toMatch(/but not both/);
    expect(await refused(400, { disk: 'scsi1', 'target-vmid': 400 })).toMatch(/different than source VMID/);
    expect(await refused(400, { disk: 'scsi1', 'target-vmid': 999 })).toMatch(/999.conf' does not exist/);
    expect(await refused(400, { disk: 'scsi9', ...toOther })).toMatch(/Disk 'scsi9' for VM '400' does not/);
    expect(await refused(400, { disk: 'scsi0', 'target-vmid': 401 })).toMatch(/'scsi0' is already in use/);
    const stale = { digest: '0'.repeat(40) };
    expect(await refused(400, { disk: 'scsi1', ...toOther, ...stale })).toMatch(/VM 400: detected modified/);
    const staleTarget = { 'target-digest': '0'.repeat(40) };
    expect(await refused(400, { disk: 'scsi1', ...toOther, ...staleTarget })).toMatch(/VM 401: detected/);
    await admin.call('PUT', qemu(400, '/config'), { scsi1: 'local:400/vm-400-disk-1.qcow2,iothread=1' });
    const ide = { 'target-vmid': 401, 'target-disk': 'ide1' };
    expect(await refused(400, { disk: 'scsi1', ...ide })).toMatch(/options of 'scsi1' do not fit 'ide1'/);
    await admin.run('POST', qemu(400, '/snapshot'), { snapname: 'one' });
    expect(await refused(400, { disk: 'scsi1', ...toOther })).toMatch(/used by a snapshot/);
    await admin.run('DELETE', qemu(400, '/snapshot/one'));
    expect((await config(400)).scsi1).toMatch(/^local:400\/vm-400-disk-1/);
  });

  test('requires detaching the disk from a running source, and hotplugs it into a running target', async () => {
    await admin.run('POST', qemu(400, '/status/start'));
    await admin.run('POST', qemu(401, '/status/start'));
    const params = { disk: 'scsi1', 'target-vmid': 401, 'target-disk': 'scsi4' };
    expect(await refused(400, params)).toMatch(/source VM is running - detach first/);
    // Unplugging needs the guest's cooperation, and this guest has no OS, so detach the disk while it is
    // stopped.
    await admin.run('POST', qemu(400, '/status/stop'));
    await admin.call('PUT', qemu(400, '/unlink'), { idlist: 'scsi1' });
    await admin.run('POST', qemu(400, '/status/start'));
    await reassign(400, { ...params, disk: 'unused0' });
    const current = await admin.get<Record<string, string>>(qemu(401, '/config'), { current: 1 });
    expect(current.scsi4).toBe('local:401/vm-401-disk-1.qcow2,size=1G');
    const blocks = await qmp(node.guestSocket(401, 'qmp'), 'query-block');
    expect(JSON.stringify(blocks)).toContain('vm-401-disk-1.qcow2');
    for (const vmid of [400, 401]) await admin.run('POST', qemu(vmid, '/status/stop'));
  });

  test('keeps a linked clone linked and its base volume in use', async () => {
    await write(image(401, 'vm-401-disk-1.qcow2'), 0x22);
    await admin.run('POST', qemu(401, '/template'));
    await admin.run('POST', qemu(401, '/clone'), { newid: 402 });
    await reassign(402, { disk: 'scsi4', 'target-vmid': 400, 'target-disk': 'scsi4' });
    const { scsi4 } = await config(400);
    expect(scsi4).toMatch(/^local:401\/base-401-disk-1\.qcow2\/400\/vm-400-disk-1\.qcow2,/);
    expect(await check(image(400, 'vm-400-disk-1.qcow2'), 0x22)).toBe(true);
    const upid = await admin.call<string>('DELETE', qemu(401));
    expect((await admin.waitForTask(upid)).exitstatus).toMatch(/still in use by linked clone/);
    expect(await refused(401, { disk: 'scsi0', 'target-vmid': 400, 'target-disk': 'scsi7' })).toMatch(
      /Can't move disks from or to template VMs/,
    );
    await admin.run('POST', qemu(400, '/status/start'));
    await admin.run('POST', qemu(400, '/status/stop'));
  });
});

test('rescan corrects disk sizes and adds unreferenced volumes as unused disks', async () => {
  await run('qemu-img', ['resize', '-q', '-f', 'qcow2', image(400, 'vm-400-disk-0.qcow2'), '3G']);
  await run('qemu-img', ['create', '-q', '-f', 'qcow2', image(400, 'vm-400-disk-9.qcow2'), '1G']);
  const before = await config(400);
  await node.cli('qm', 'rescan', '--vmid', '400', '--dryrun', '1');
  expect(await config(400)).toEqual(before);
  const { stdout } = await node.cli('qm', 'disk', 'rescan');
  expect(stdout).toContain("VM 400: size of 'scsi0' is 3G");
  const after = await config(400);
  expect(after.scsi0).toMatch(/size=3G$/);
  expect(after.unused0).toBe('local:400/vm-400-disk-9.qcow2');
  expect(Object.keys(after).sort()).toEqual([...Object.keys(before), 'unused0'].sort());
  await node.cli('qm', 'disk', 'unlink', '400', '--idlist', 'unused0', '--force', '1');
  expect(existsSync(image(400, 'vm-400-disk-9.qcow2'))).toBe(false);
});
