/**
 * Tests that removed guests and disks, and what a restore or rollback replaces, come back from the trash.
 *
 * @module-tag safety
 */

import { chmod, mkdir, readdir, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { SparseOutput } from '../../../packages/server/src/storage/sources/uploads/sparse-output.ts';
import { type ContainerLab, mountBtrfs, openContainerLab } from '../../support/containers/containers.ts';
import { type ApiSession, logIn } from '../../support/node/api-session.ts';
import { emptyTrash, type TrashRow } from '../../support/storage/trash.ts';

let lab: ContainerLab;
let pool: Awaited<ReturnType<typeof mountBtrfs>>;
const small = () => join(lab.folder, 'small');
beforeAll(async () => {
  pool = await mountBtrfs();
  lab = await openContainerLab('trs', {});
  await chmod(lab.folder, 0o711);
  await mkdir(small());
  await run('mount', ['-t', 'tmpfs', '-o', 'size=100M,mode=755', 'small', small()]);
  await lab.node.addStorage({ storage: 'small', type: 'dir', path: small(), content: 'images' });
  await lab.node.addStorage({ storage: 'pool', type: 'btrfs', path: pool.path, content: 'images,rootdir' });
});
afterAll(async () => {
  if (lab) await run('umount', ['--lazy', small()]);
  await lab?.close();
  await pool?.remove();
});

type Params = Record<string, string | number>;
const at = (path: string) => `${lab.node.path}/${path}`;
const post = (path: string, params: Params = {}) => lab.admin.run('POST', at(path), params);
const remove = (path: string, params: Params = {}) => lab.admin.run('DELETE', at(path), params);
const set = (vmid: number, params: Params) => lab.admin.call('PUT', at(`qemu/${vmid}/config`), params);
const create = (vmid: number, scsi0 = 'local:0.01,format=qcow2', more: Params = {}) =>
  post('qemu', { vmid, memory: 64, scsi0, ...more });
async function config(vmid: number): Promise<Record<string, string>> {
  const { digest: _digest, ...values } = await lab.admin.get<Record<string, string>>(
    at(`qemu/${vmid}/config`),
  );
  return values;
}
const entries = (session: ApiSession = lab.admin) => session.get<TrashRow[]>('/cluster/trash');
const newest = async () => (await entries())[0] ?? expect.unreachable('the trash is empty');
const restore = async (params: Params = {}) => post(`trash/${(await newest()).id}`, params);
const volids = async (storage: string, vmid: number) =>
  (
    await lab.admin.get<{ volid: string }[]>(at(`storage/${storage}/content`), { vmid, content: 'images' })
  ).map(({ volid }) => volid);

/** Fails if a pattern that is read does not match. */
async function io(vmid: number, command: string, key = 'scsi0'): Promise<void> {
  const path = (
    await lab.node.cli('pvesm', 'path', (await config(vmid))[key]?.split(',')[0] ?? '')
  ).stdout.trim();
  const { stdout } = await run('qemu-io', ['-f', path.split('.').at(-1) ?? '', '-c', command, path]);
  expect(stdout).not.toMatch(/fail/i);
}
const write = (vmid: number, byte: number, size = '1M') => io(vmid, `write -P ${byte} 0 ${size}`);
const expectData = (vmid: number, byte: number, key?: string) => io(vmid, `read -P ${byte} 0 1M`, key);

test('a guest comes back whole under another VMID, and its successor gets nothing of it', async () => {
  const { admin } = lab;
  await admin.call('POST', '/pools', { poolid: 'web' });
  await admin.call('POST', '/access/users', { userid: 'ann@pve', password: 'a long password' });
  await create(100, undefined, { name: 'web', pool: 'web', ide2: 'local:cloudinit' });
  await admin.call('PUT', '/access/acl', { path: '/vms/100', roles: 'PVEVMUser', users: 'ann@pve' });
  await admin.call('POST', at('qemu/100/firewall/rules'), {
    type: 'in',
    action: 'ACCEPT',
    proto: 'tcp',
    dport: '80',
  });
  await admin.call('POST', '/cluster/backup', {
    id: 'own',
    vmid: '100',
    schedule: 'yearly',
    storage: 'local',
  });
  await admin.call('POST', '/cluster/ha/resources', { sid: 'vm:100', state: 'ignored', comment: 'kept' });
  await write(100, 1);
  await post('qemu/100/snapshot', { snapname: 'one' });
  await write(100, 2);

  const { upid } = await remove('qemu/100', { purge: 1, 'destroy-unreferenced-disks': 1 });
  expect(await volids('local', 100)).toEqual([]);
  expect(await admin.get('/cluster/nextid', { vmid: 100 })).toBe('100');
  await create(100);
  const successor = await config(100);
  expect(await newest()).toMatchObject({ kind: 'guest', name: 'web', upid, 'restore-vmid': 101 });
  await restore();

  expect(await config(100)).toEqual(successor);
  expect((await config(101)).ide2).toContain('local:101/vm-101-cloudinit');
  await expectData(101, 2);
  expect(await admin.get('/pools/web')).toMatchObject({ members: [{ vmid: 101 }] });
  expect((await admin.get<Params[]>('/access/acl')).filter(({ ugid }) => ugid === 'ann@pve')).toMatchObject([
    { path: '/vms/101' },
  ]);
  expect(await admin.get(at('qemu/101/firewall/rules'))).toMatchObject([{ dport: '80' }]);
  expect(await admin.get('/cluster/backup/own')).toMatchObject({ vmid: '101' });
  expect(await admin.get('/cluster/ha/resources')).toMatchObject([{ sid: 'vm:101', comment: 'kept' }]);
  await post('qemu/101/snapshot/one/rollback', { permanent: 1 });
  await expectData(101, 1);
  expect(await entries()).toEqual([]);
});

test('a removed disk returns as an unused disk, under a free name', async () => {
  await create(110);
  await write(110, 3);
  await lab.admin.call('PUT', at('qemu/110/unlink'), { idlist: 'scsi0', force: 1 });
  await set(110, { scsi0: 'local:0.01,format=qcow2' });
  expect(await newest()).toMatchObject({ kind: 'disk', vmid: 110, user: 'admin@pve' });
  await restore();
  await expectData(110, 3, 'unused0');
  await expectData(110, 0);
});

test('a volume without a guest gets its name back', async () => {
  const volid = 'local:9999/vm-9999-pvc-1.raw';
  await lab.admin.call('POST', at('storage/local/content'), {
    vmid: 9999,
    filename: 'vm-9999-pvc-1.raw',
    size: '1M',
  });
  await remove(`storage/local/content/${encodeURIComponent(volid)}`);
  expect(await volids('local', 9999)).toEqual([]);
  await restore();
  expect(await volids('local', 9999)).toEqual([volid]);
});

test.each([
  [120, 'local:0.01,format=qcow2'],
  [121, 'pool:0.01,format=raw'],
])('undoing a rollback of VM %i on %s returns the newest data, and can be undone too', async (vmid, disk) => {
  await create(vmid, disk);
  await write(vmid, 1);
  await post(`qemu/${vmid}/snapshot`, { snapname: 'old' });
  await write(vmid, 2);
  await set(vmid, { memory: 128 });
  await post(`qemu/${vmid}/snapshot/old/rollback`);
  await expectData(vmid, 1);
  await write(vmid, 3);
  await restore();
  await expectData(vmid, 2);
  expect(Number((await config(vmid)).memory)).toBe(128);
  await restore();
  await expectData(vmid, 3);
  await post(`qemu/${vmid}/snapshot/old/rollback`);
  await expectData(vmid, 1);
});

test('the state inside a qcow2 disk follows its VM through the trash, and is deleted while the VM runs', async () => {
  const imageSnapshots = async () => {
    const path = join(lab.node.dataDir, 'storage/images/123/vm-123-disk-0.qcow2');
    const { stdout } = await run('qemu-img', ['info', '-U', '--output=json', path]);
    return (JSON.parse(stdout) as { snapshots: Params[] }).snapshots.map(({ name }) => name);
  };
  await create(122);
  await post('qemu/122/snapshot', { snapname: 'old' });
  await write(122, 2);
  await post('qemu/122/snapshot/old/rollback');
  const held = await newest();
  const plan = await lab.admin.call<{ consequences: Params[] }>('DELETE', at('qemu/122'), {
    permanent: 1,
    'dry-run': 1,
  });
  expect(plan.consequences).toContainEqual(expect.objectContaining({ action: 'delete', id: held.id }));
  await remove('qemu/122');
  await restore({ vmid: 123 });
  await restore();
  await post('qemu/123/status/start');
  expect(await volids('local', 123)).toEqual(['local:123/vm-123-disk-0.qcow2']);
  expect(await lab.admin.get(at('qemu/123/snapshot'))).toHaveLength(2);
  expect(await imageSnapshots()).toHaveLength(2);
  expect(await lab.admin.get(at('qemu/123/status/current'))).toMatchObject({ status: 'running' });
  await remove(`trash/${(await newest()).id}`);
  expect(await imageSnapshots()).toEqual(['old']);
  await post('qemu/123/status/stop');
  await expectData(123, 2);
});

test('the state inside a qcow2 disk survives a move, and the dry run of a conversion to a template names it', async () => {
  const plan = async (path: string, params: Params = {}) =>
    (await lab.admin.call<{ consequences: Params[] }>('POST', at(path), { ...params, 'dry-run': 1 }))
      .consequences;
  await create(127);
  await post('qemu/127/snapshot', { snapname: 'old' });
  await write(127, 2);
  await post('qemu/127/snapshot/old/rollback');
  await remove('qemu/127/snapshot/old');
  const { id } = await newest();
  expect(await plan('qemu/127/template')).toMatchObject([{ action: 'delete', id }]);
  const move = { disk: 'scsi0', storage: 'pool', format: 'raw', delete: 1 };
  expect(await plan('qemu/127/move_disk', move)).toMatchObject([{ action: 'trash', kind: 'volume' }]);
  await post('qemu/127/move_disk', move);
  expect(await volids('local', 127)).toEqual([]);
  await expectData(127, 0);
  await post(`trash/${id}`);
  await expectData(127, 2);
  await restore();
  await expectData(127, 0);
});

test('the state inside a moved disk returns after its VM got another VMID, and names the change of storage', async () => {
  await create(190);
  await post('qemu/190/snapshot', { snapname: 'old' });
  await write(190, 2);
  await post('qemu/190/snapshot/old/rollback');
  await remove('qemu/190/snapshot/old');
  const { id } = await newest();
  await post('qemu/190/move_disk', { disk: 'scsi0', storage: 'pool', format: 'raw', delete: 1 });
  await remove('qemu/190');
  await create(190);
  await write(190, 9);
  await restore({ vmid: 191 });

  const change = "scsi0 changes from storage 'pool' back to storage 'local'";
  expect(await lab.admin.call('POST', at('undo'), { id, 'dry-run': 1 })).toMatchObject({
    blocked: [],
    consequences: [{ vmid: 191, detail: expect.stringContaining(change) }],
  });
  const { stdout, stderr } = await lab.node.cli('undo', id, '--yes');
  expect(stdout + stderr).toContain(change);
  expect((await config(191)).scsi0).toMatch(/^local:191\//);
  await expectData(191, 2);
  await expectData(190, 9);
});

test('the reclaim report counts the copies that are the snapshots of a container', async () => {
  const items = async () =>
    (await lab.admin.get<{ items: Params[] }>('/cluster/reclaimable', { 'snapshot-days': 0 })).items.filter(
      ({ vmid }) => vmid === 128,
    );
  await lab.create(128, { rootfs: 'local:0.1' });
  await post('lxc/128/snapshot', { snapname: 'old' });
  const { blocks } = await stat(join(lab.node.dataDir, 'storage/images/128/vm-128-disk-0.raw@old'));
  expect(await items()).toMatchObject([{ kind: 'snapshot', used: blocks * 512 }]);
  await remove('lxc/128', { permanent: 1 });
});

test('the daemon evicts the state inside the disk of a running VM when the storage is short', async () => {
  await create(124, 'small:0.04,format=qcow2,discard=on');
  await post('qemu/124/snapshot', { snapname: 'old' });
  await write(124, 2, '30M');
  await post('qemu/124/snapshot/old/rollback', { start: 1 });
  expect(await newest()).toMatchObject({ vmid: 124, size: 30 * 1024 ** 2 });
  await writeFile(join(small(), 'other'), Buffer.alloc(62 * 1024 ** 2));
  const available = async () => (await lab.admin.get<{ avail: number }>(at('storage/small/status'))).avail;
  await expect.poll(available, { timeout: 20_000 }).toBeGreaterThan(30 * 1024 ** 2);
  expect((await entries()).filter(({ vmid }) => vmid === 124)).toEqual([]);
  await rm(join(small(), 'other'));
  await post('qemu/124/status/stop');
  await expectData(124, 0);
  await remove('qemu/124', { permanent: 1 });
});

test.each([
  [125, 'local:0.1'],
  [126, 'pool:0'],
])('running container %i on %s survives a rollback and a removal', async (vmid, rootfs) => {
  await lab.create(vmid, { rootfs });
  await post(`lxc/${vmid}/snapshot`, { snapname: 'old' });
  await lab.power(vmid, 'start');
  await lab.inside(vmid, 'echo newest > /record; sync');
  await post(`lxc/${vmid}/snapshot/old/rollback`, { start: 1 });
  await restore();
  expect(await lab.inside(vmid, 'cat /record')).toBe('newest');
  await remove(`lxc/${vmid}`, { force: 1 });
  await restore({ vmid: vmid + 100 });
  await lab.power(vmid + 100, 'start');
  expect(await lab.inside(vmid + 100, 'cat /record')).toBe('newest');
  await post(`lxc/${vmid + 100}/snapshot/old/rollback`);
});

test('undoing a forced restore returns the disks, the snapshots and the config', async () => {
  await create(130);
  await post('vzdump', { vmid: 130, storage: 'local' });
  await write(130, 4);
  await post('qemu/130/snapshot', { snapname: 'later' });
  const before = await config(130);
  const [backup] = await lab.admin.get<{ volid: string }[]>(at('storage/local/content'), {
    vmid: 130,
    content: 'backup',
  });
  const request = { vmid: 130, archive: backup?.volid ?? '', force: 1 };
  const dryRun = await lab.admin.call<{ consequences: Params[] }>('POST', at('qemu'), {
    ...request,
    'dry-run': 1,
  });
  expect(dryRun.consequences).toContainEqual(
    expect.objectContaining({ action: 'trash', id: 'local:130/vm-130-disk-0.qcow2' }),
  );
  await post('qemu', request);
  await expectData(130, 0);
  await restore();
  expect(await config(130)).toEqual(before);
  await expectData(130, 4);
  expect(await volids('local', 130)).toHaveLength(1);
});

test('a guest that returns beside its restored backup gets new identifiers, also in its snapshots', async () => {
  const [mac, uuid] = ['BC:24:11:00:01:35', '11111111-2222-4333-8444-555555555555'];
  await create(135, undefined, { net0: `virtio=${mac}`, smbios1: `uuid=${uuid}` });
  await post('vzdump', { vmid: 135, storage: 'local' });
  await post('qemu/135/snapshot', { snapname: 'old' });
  const [backup] = await lab.admin.get<{ volid: string }[]>(at('storage/local/content'), {
    vmid: 135,
    content: 'backup',
  });
  await remove('qemu/135');
  await post('qemu', { vmid: 136, archive: backup?.volid ?? '' });
  await restore();
  const identifiers = async (vmid: number) => {
    const { net0, smbios1 } = await config(vmid);
    return `${net0} ${smbios1}`;
  };
  expect(await identifiers(136)).toBe(`virtio=${mac} uuid=${uuid}`);
  const renewed = await identifiers(135);
  expect(renewed).not.toMatch(new RegExp(`${mac}|${uuid}`));
  await post('qemu/135/snapshot/old/rollback');
  expect(await identifiers(135)).toBe(renewed);
});

test('a trashed linked clone follows its template, even if another template takes the VMID', async () => {
  const template = async (byte: number) => {
    await create(140, 'local:0.01,format=raw');
    await write(140, byte);
    await post('qemu/140/template');
  };
  await template(5);
  await post('qemu/140/clone', { newid: 141 });
  // A start records the name of the base, which the trash changes.
  const startAndStop = () => post('qemu/141/status/start').then(() => post('qemu/141/status/stop'));
  await startAndStop();
  await expect(remove('qemu/140')).rejects.toThrow(/linked clone/);
  await remove('qemu/141');
  const clone = await newest();
  await remove('qemu/140');
  await template(6);
  await expect(post(`trash/${clone.id}`)).rejects.toThrow(/template is in the trash/);
  await restore({ vmid: 142 });
  await post(`trash/${clone.id}`);
  await expectData(141, 5);
  await startAndStop();

  await remove('qemu/141');
  await remove('qemu/142', { permanent: 1 });
  expect((await entries()).filter(({ vmid }) => vmid === 141 || vmid === 142)).toEqual([]);
});

test('an encrypted disk opens under another VMID', async () => {
  await create(150, 'local:0.01,format=luks');
  await remove('qemu/150');
  await restore({ vmid: 151 });
  await post('qemu/151/status/start');
  await post('qemu/151/status/stop');
  expect((await config(151)).scsi0).toContain('vm-151-disk-0.luks');
});

test('only those who could remove a guest see and restore it, within their quota', async () => {
  const { admin } = lab;
  const user = async (name: string, path: string) => {
    await admin.call('POST', '/access/users', { userid: `${name}@pve`, password: 'a long password' });
    await admin.call('PUT', '/access/acl', { path, roles: 'PVEVMAdmin', users: `${name}@pve` });
    return logIn(lab.node.url, `${name}@pve`, 'a long password');
  };
  await admin.call('POST', '/pools', { poolid: 'lab' });
  await create(160, undefined, { pool: 'lab' });
  const owner = await user('bea', '/vms/160');
  await owner.run('DELETE', at('qemu/160'));
  await create(160, undefined, { pool: 'lab' });
  const successor = await user('cat', '/vms/160');
  const { id } = await newest();

  expect(await entries(successor)).toEqual([]);
  for (const verb of ['POST', 'DELETE'] as const)
    await expect(successor.call(verb, at(`trash/${id}`))).rejects.toThrow(/no entry/);
  expect(await entries(owner)).toMatchObject([{ id }]);
  await expect(owner.call('POST', at(`trash/${id}`), { vmid: 777 })).rejects.toThrow(/403/);
  await admin.call('PUT', '/cluster/quotas', { poolid: 'lab', guests: 1 });
  await expect(owner.run('POST', at(`trash/${id}`))).rejects.toThrow(/quota|limit/);
  await admin.call('PUT', '/cluster/quotas', { poolid: 'lab', guests: 2 });
  await owner.run('POST', at(`trash/${id}`));
  expect(await owner.get('/cluster/resources', { type: 'vm' })).toHaveLength(1);
  for (const session of [owner, successor]) session.close();
});

test('a new pool with the name of a removed one does not get its guests', async () => {
  const { admin } = lab;
  await admin.call('POST', '/pools', { poolid: 'term' });
  await create(165, undefined, { pool: 'term' });
  await remove('qemu/165');
  await admin.call('DELETE', '/pools/term');
  await admin.call('POST', '/pools', { poolid: 'term' });
  await restore();
  expect(await admin.get('/pools/term')).toMatchObject({ members: [] });
});

test('a removal that fails halfway leaves the guest whole', async () => {
  await create(170, undefined, { scsi1: 'local:0.01,format=raw' });
  const [before, trash] = [await config(170), await entries()];
  const second = join(lab.node.dataDir, 'storage/images/170/vm-170-disk-1.raw');
  await run('chattr', ['+i', second]);
  await expect(remove('qemu/170').finally(() => run('chattr', ['-i', second]))).rejects.toThrow();
  expect([await config(170), await entries()]).toEqual([before, trash]);
  expect(await volids('local', 170)).toEqual([
    'local:170/vm-170-disk-0.qcow2',
    'local:170/vm-170-disk-1.raw',
  ]);
});

test('unpacking asks for space before it gives up', async () => {
  const [filler, target] = [join(small(), 'filler'), join(small(), 'unpacked')];
  await writeFile(filler, Buffer.alloc(95 * 1024 ** 2));
  const output = await SparseOutput.create(target, undefined, () => rm(filler));
  await output.append(Buffer.alloc(8 * 1024 ** 2, 1));
  await output.close();
  expect((await stat(target)).size).toBe(8 * 1024 ** 2);
  await rm(target);
});

test('the trash counts as free space, and its oldest entry goes when the space is needed', async () => {
  const available = async () => (await lab.admin.get<{ avail: number }>(at('storage/small/status'))).avail;
  const onSmall = async () =>
    (await entries()).filter(({ volumes }) => volumes[0]?.startsWith('small:')).map(({ vmid }) => vmid);
  const empty = await available();
  for (const vmid of [180, 181]) {
    await create(vmid, 'small:0.04,format=raw');
    await write(vmid, 1, '30M');
    await remove(`qemu/${vmid}`);
  }
  expect(await available()).toBe(empty);
  await create(182, 'local:0.05,format=raw');
  await write(182, 1, '45M');
  await post('qemu/182/clone', { newid: 183, storage: 'small' });
  expect(await onSmall()).toEqual([181]);
  expect(JSON.stringify(await lab.admin.get('/cluster/log'))).toContain('deleted from the trash early');

  await writeFile(join(small(), 'other'), Buffer.alloc(20 * 1024 ** 2));
  await expect.poll(onSmall, { timeout: 20_000 }).toEqual([]);

  await writeFile(join(small(), 'more'), Buffer.alloc(30 * 1024 ** 2));
  const dryRun = await lab.admin.call<{ consequences: Params[] }>('DELETE', at('qemu/183'), { 'dry-run': 1 });
  expect(dryRun.consequences).toContainEqual(
    expect.objectContaining({
      action: 'delete',
      kind: 'volume',
      detail: expect.stringContaining('too little'),
    }),
  );
  expect((await remove('qemu/183')).log.join()).toContain('deleted permanently');
  await rm(join(small(), 'more'));
});

test('the removal of a snapshot takes the space for its merge from the trash', async () => {
  await rm(join(small(), 'other'));
  const path = join(small(), 'chains');
  await lab.node.addStorage({
    storage: 'chains',
    type: 'dir',
    path,
    content: 'images',
    'snapshot-as-volume-chain': 1,
  });
  await create(185, 'chains:0.04,format=qcow2');
  await post('qemu/185/snapshot', { snapname: 'empty' });
  await write(185, 1, '35M');
  await create(186, 'chains:0.045,format=raw');
  await write(186, 1, '40M');
  await remove('qemu/186');
  expect((await newest()).vmid).toBe(186);
  expect((await remove('qemu/185/snapshot/empty')).log.join()).toContain('deleted from the trash early');
  await io(185, 'read -P 1 0 35M');
});

test('emptying the trash leaves no volume behind, and trash-days 0 turns it off', async () => {
  await emptyTrash(lab.admin);
  await lab.admin.call('PUT', '/cluster/options', { 'trash-days': 0 });
  await remove('qemu/110');
  expect(await entries()).toEqual([]);
  for (const folder of [join(lab.node.dataDir, 'storage'), pool.path, small()])
    expect((await readdir(folder, { recursive: true })).filter((name) => name.includes('-aside-'))).toEqual(
      [],
    );
});
