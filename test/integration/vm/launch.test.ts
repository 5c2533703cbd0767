/** Launches guests on a node that starts without a bridge. test/lab/launch-debian.test.ts logs in to real ones. */
import { chmod, chown, copyFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { busyboxTemplate, type ContainerLab, openContainerLab } from '../../support/containers/containers.ts';
import { type ImageServer, startImageServer } from '../../support/images/image-server.ts';
import { type ApiSession, logIn } from '../../support/node/api-session.ts';
import type { Parameters } from '../../support/node/http-client.ts';
import { projectRoot } from '../../support/node/node.ts';

let lab: ContainerLab;
let server: ImageServer;
let student: ApiSession;

const key = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl me@laptop';
const at = (path: string) => `${lab.node.path}${path}`;
const config = (vmid = 0) => lab.admin.get<Record<string, unknown>>(at(`/qemu/${vmid}/config`));
const request = { image: 'debian-13', name: 'box', memory: 64, disk: 1, 'ssh-public-keys': key };

let launches = 0;

/** Returns the VMIDs of the new guests. */
async function launch(session: ApiSession, params: Parameters = {}): Promise<number[]> {
  const upid = String(
    await session.call('POST', at('/launch'), { ...request, name: `box${++launches}`, ...params }),
  );
  const { exitstatus = '' } = await session.waitForTask(upid, 300);
  if (!/^(?:OK|WARNINGS)/.test(exitstatus)) throw new Error(exitstatus);
  const guests = await session.get<{ vmid: number }[]>(at(`/launch/${encodeURIComponent(upid)}`));
  return guests.map(({ vmid }) => vmid);
}

beforeAll(async () => {
  lab = await openContainerLab('launch1');
  const { admin, node } = lab;
  await admin.run('DELETE', at('/network/nat-bridge'), { iface: 'vmbr0' });
  server = await startImageServer(node);
  await server.publishEmpty('8M');
  for (const poolid of ['class', 'staff']) await admin.call('POST', '/pools', { poolid });
  await admin.call('POST', '/access/users', { userid: 'student@pve', password: 'a long password' });
  const grants = {
    '/pool/class': 'PVEVMAdmin',
    '/storage/local': 'PVEDatastoreUser',
    '/sdn/zones/localnetwork/vmbr0': 'PVESDNUser',
  };
  for (const [path, roles] of Object.entries(grants))
    await admin.call('PUT', '/access/acl', { path, roles, users: 'student@pve' });
  student = await logIn(node.url, 'student@pve', 'a long password');
}, 600_000);

afterAll(async () => {
  student?.close();
  await server?.stop();
  await lab?.close();
});

test('creates a key, the NAT bridge and linked clones with one command', async () => {
  await expect(launch(student)).rejects.toThrow('no bridge is available to you');
  const env = { ...process.env, RYOKAN_DATA: lab.node.dataDir, HOME: lab.folder, SUDO_USER: '' };
  const words = 'launch debian-13 web --count 2 --memory 64M --disk 1G --timeout 0 --forward-ssh'.split(' ');
  const { stdout, stderr } = await run(join(projectRoot, 'ryokan'), words, { env, timeout: 300_000 });
  expect(stderr).toContain('.ssh/ryokan was created');
  expect(stderr.match(/DHCP range/g)).toHaveLength(1);
  expect(stdout).toMatch(/# web-2, also at port \d+/);
  expect(await config(101)).toMatchObject({
    name: 'web-2',
    ciuser: 'debian',
    ipconfig0: 'ip=dhcp',
    sshkeys: expect.stringContaining('ssh-ed25519'),
    net0: expect.stringContaining('bridge=vmbr0'),
    scsi0: expect.stringMatching(/base-9000.*size=1G/),
    scsi1: expect.stringContaining('vm-101-cloudinit'),
  });
  expect(await lab.admin.get(at('/qemu/101/status/current'))).toMatchObject({ status: 'running' });
  expect((await lab.node.cli('image', 'list')).stdout).toMatch(/debian-13 +VM +yes/);
});

test('uses a newer build only on request, and leaves existing guests unchanged', async () => {
  const before = [await config(100), await config(9000)];
  await server.publishEmpty('16M');
  const [cached] = await launch(student);
  const [fresh] = await launch(student, { refresh: 1 });
  expect((await config(cached)).scsi0).toContain('base-9000');
  expect((await config(fresh)).scsi0).toContain('base-9001');
  expect([await config(100), await config(9000)]).toEqual(before);
  expect(await student.get(at('/qemu'))).toHaveLength(2);
});

test.each<[Parameters, number]>([
  [{ pool: 'staff' }, 403],
  [{ storage: 'other' }, 403],
  [{ bridge: 'vmbr1' }, 403],
  [{ 'forward-ssh': 1 }, 403],
  [{ 'ssh-public-keys': '' }, 400],
])('refuses %j for a limited user before a task starts', async (params, status) => {
  expect((await student.request('POST', at('/launch'), { ...request, ...params })).status).toBe(status);
});

test('removes a clone that cannot be configured', async () => {
  const privs =
    'VM.Allocate,VM.Audit,VM.PowerMgmt,VM.Config.CPU,VM.Config.Memory,VM.Config.Disk,VM.Config.Network';
  await lab.admin.call('POST', '/access/roles', { roleid: 'NoOptions', privs });
  await lab.admin.call('PUT', '/access/acl', {
    path: '/pool/staff',
    roles: 'NoOptions',
    users: 'student@pve',
  });
  const params = { pool: 'staff', 'display-name': 'Box' };
  await expect(launch(student, params)).rejects.toThrow('VM.Config.Options');
  expect(await student.get(at('/qemu'))).toHaveLength(2);
  await lab.admin.call('PUT', '/access/acl', {
    path: '/pool/staff',
    roles: 'NoOptions',
    users: 'student@pve',
    delete: 1,
  });
});

test('launches a guest under a name that is taken, with a warning', async () => {
  const env = { ...process.env, RYOKAN_DATA: lab.node.dataDir, HOME: lab.folder, SUDO_USER: '' };
  const words = ['launch', busyboxTemplate, 'WEB-1', '--disk', '1', '--timeout', '0'];
  const { stderr } = await run(join(projectRoot, 'ryokan'), words, { env, timeout: 300_000 });
  expect(stderr).toContain("VM 100 is already named 'web-1'");
});

test('checks the network devices of a template first, and prefers it to the built-in image of its name', async () => {
  const { admin } = lab;
  await admin.run('POST', at('/qemu'), { vmid: 400, name: 'tiny', scsi0: 'local:1', tags: 'mine' });
  await lab.node.cli('qm', 'template', '400');
  const post = (image: string) => admin.call('POST', at('/launch'), { ...request, image });
  await admin.call('PUT', at('/qemu/400/config'), { net1: 'virtio,bridge=vmbr7' });
  await expect(post('tiny')).rejects.toThrow(/net1 of template 400.*'vmbr7' does not exist/);
  await admin.call('PUT', at('/qemu/400/config'), { net1: 'virtio,bridge=vmbr0,tag=5' });
  await expect(post('400')).rejects.toThrow(/net1 of template 400.*no VLANs/);
  await admin.call('POST', at('/launch'), { ...request, image: 'tiny@built-in', 'dry-run': 1 });
  expect((await lab.node.cli('image', 'list')).stdout).toMatch(/tiny@built-in +VM/);
  await admin.call('PUT', at('/qemu/400/config'), { net1: 'virtio,bridge=vmbr0' });
  expect(await config((await launch(admin, { image: 'tiny' }))[0])).toMatchObject({ tags: 'mine' });
});

test.each<[Parameters, RegExp]>([
  [{ bridge: 'lo' }, /not a bridge/],
  [{ bridge: 'vmbr0', tag: 5 }, /no VLANs/],
  [{ cores: 1024 }, /exceeds the number of CPUs/],
  [{ disk: 131072 }, /free/],
  [{ 'ssh-public-keys': key.slice(0, 60) }, /incomplete/],
  [{ pool: 'small', count: 3 }, /limits guests to 2/],
])('refuses %j before it downloads anything', async (params, reason) => {
  if (params.pool) {
    await lab.admin.call('POST', '/pools', { poolid: 'small' });
    await lab.node.cli('pveum', 'quota', 'set', 'small', '--guests', '2');
  }
  const call = lab.admin.call('POST', at('/launch'), { ...request, refresh: 1, ...params });
  await expect(call).rejects.toThrow(reason);
});

test('treats an edited image as a private template', async () => {
  await lab.admin.call('PUT', at('/qemu/9001/config'), { name: 'golden', ciuser: 'teacher' });
  expect((await student.request('POST', at('/launch'), { ...request, image: '9001' })).status).toBe(400);
  const [vmid] = await launch(lab.admin, { image: 'golden' });
  expect(await config(vmid)).toMatchObject({ ciuser: 'teacher', sshkeys: encodeURIComponent(key) });
});

test('launches a qcow2 image named .img from a path, an upload and a URL', async () => {
  const file = join(lab.folder, 'ubuntu 旅館.img');
  await run('qemu-img', ['create', '-f', 'qcow2', file, '2G']);
  await chown(file, 1234, 1234);
  await chmod(file, 0o600);
  const env = { ...process.env, RYOKAN_DATA: lab.node.dataDir, HOME: lab.folder, SUDO_USER: '' };
  const words = ['launch', basename(file), 'local', '--memory', '64', '--disk', '1', '--timeout', '0'];
  const { stdout } = await run(join(projectRoot, 'ryokan'), [...words, '--output-format', 'json'], {
    env,
    cwd: lab.folder,
    timeout: 300_000,
  });
  const imported = { scsi0: expect.stringContaining('size=2G'), net0: expect.stringContaining('vmbr0') };
  expect(await config(JSON.parse(stdout)[0].vmid)).toMatchObject({ ...imported, ciuser: 'ubuntu' });
  await expect(launch(student, { image: file })).rejects.toThrow('only root@pam');

  await copyFile(file, join(lab.folder, 'office.img'));
  await lab.node.cli('pvesm', 'upload', 'local', join(lab.folder, 'office.img'), '--content', 'import');
  expect((await lab.node.cli('image', 'list')).stdout).toMatch(/local:import\/office.img +VM +yes +upload/);
  const [uploaded] = await launch(student, { image: 'office' });
  expect(await config(uploaded)).toMatchObject({ ...imported, ciuser: 'cloud' });
  await lab.admin.call('POST', '/access/users', { userid: 'other@pve', password: 'a long password' });
  await lab.admin.call('PUT', '/access/acl', {
    path: '/pool/class',
    roles: 'PVEVMAdmin',
    users: 'other@pve',
  });
  const other = await logIn(lab.node.url, 'other@pve', 'a long password');
  await expect(launch(other, { image: 'local:import/office.img' })).rejects.toThrow('not an image');
  other.close();

  const [entry] = (
    await lab.admin.get<{ id: string; url: string; file: string }[]>('/cluster/images')
  ).filter(({ id }) => id === 'debian-13');
  const image = `${entry?.url}/${entry?.file}`;
  await expect(launch(student, { image })).rejects.toThrow('Sys.AccessNetwork');
  await expect(launch(lab.admin, { image, checksum: '0'.repeat(64) })).rejects.toThrow('checksum mismatch');
  await launch(lab.admin, { image });
  const [again] = await launch(lab.admin, { image });
  expect(await config(again)).toMatchObject({ ciuser: 'debian' });
  expect(await lab.admin.get(at('/storage/local/content'), { content: 'import' })).toHaveLength(2);
});

test('launches containers from an archive and from a template for a limited user', async () => {
  const [first = 0] = await launch(student, { image: busyboxTemplate, name: 'ct' });
  expect(await lab.inside(first, 'hostname')).toBe('ct');
  await lab.create(300, { pool: 'class', unprivileged: 1, ostype: 'alpine' });
  await lab.admin.call('POST', lab.path(300, '/template'));
  const [clone = 0] = await launch(student, { image: '300' });
  expect(await lab.inside(clone, 'read key </root/.ssh/authorized_keys; echo $key')).toBe(key);
});

test('finds an address that the guest has used only with other hosts of the LAN', async () => {
  await lab.run('ip', 'link', 'add', 'vmbr5', 'up', 'type', 'bridge');
  const params = { ...request, image: busyboxTemplate, name: 'lan', bridge: 'vmbr5' };
  const upid = String(await lab.admin.call('POST', at('/launch'), params));
  await lab.admin.waitForTask(upid, 300);
  const result = () => lab.admin.get<{ vmid: number }[]>(at(`/launch/${encodeURIComponent(upid)}`));
  await lab.inside(
    (await result())[0]?.vmid ?? 0,
    'ip link set eth0 up; ip address add 192.0.2.7/24 dev eth0; busybox ping -c 1 -W 2 192.0.2.1 || true',
  );
  expect(await result()).toMatchObject([{ state: 'running', command: 'ssh root@192.0.2.7' }]);
});

test('reports that no port is forwarded to a guest outside the NAT bridge', async () => {
  const params = { ...request, image: busyboxTemplate, bridge: 'vmbr5', 'forward-ssh': 1 };
  const { log } = await lab.admin.waitForTask(
    String(await lab.admin.call('POST', at('/launch'), params)),
    300,
  );
  expect(log.join()).toContain("no port is forwarded to 'box'");
});

test('gives a member a container that can reboot at its quota and stops at the end date', async () => {
  const { admin, node } = lab;
  await lab.create(310, { unprivileged: 1, ostype: 'alpine', memory: 64 });
  await admin.call('POST', lab.path(310, '/template'));
  await admin.call('POST', '/access/groups', { groupid: 'students' });
  await admin.call('PUT', '/access/users/student@pve', { groups: 'students' });
  await admin.call('POST', '/access/users/student@pve/ssh-keys', { 'ssh-public-keys': key });
  const pveum = (words: string) => node.cli('pveum', ...words.split(' '));
  const cached = { poolid: 'course', group: 'students', templates: '9000' };
  await expect(admin.call('POST', '/cluster/member-pools', cached)).rejects.toThrow('cached image');
  await pveum('pool provision course --group students --templates 310 --guests 1 --running-memory 64');
  const guests = await student.get<{ vmid?: number; pool?: string }[]>('/cluster/resources');
  const vmid = guests.find((guest) => guest.vmid && guest.pool === 'course/student')?.vmid ?? 0;
  for (const action of ['start', 'reboot'])
    await student.run('POST', lab.path(vmid, `/status/${action}`), {});
  expect(await lab.inside(vmid, 'read key </root/.ssh/authorized_keys; echo $key')).toBe(key);
  await expect(lab.set(vmid, { memory: 128 })).rejects.toThrow('quota');
  await pveum('quota set course --end 1000');
  await expect
    .poll(() => lab.status(vmid), { timeout: 60_000, interval: 1000 })
    .toMatchObject({ status: 'stopped' });
  await expect(lab.power(vmid, 'start')).rejects.toThrow('end date');
});

test('adds a key that was saved after the class setup, but not to a running container', async () => {
  const { admin } = lab;
  await admin.call('POST', '/access/groups', { groupid: 'late' });
  await admin.call('POST', '/access/users', { userid: 'ann@pve', groups: 'late' });
  const provision = () =>
    admin.run('POST', '/cluster/member-pools', { poolid: 'late', group: 'late', templates: '310' }, 300);
  await provision();
  const [pool] = await admin.get<{ members: { vmid: number }[] }[]>('/pools', { poolid: 'late/ann' });
  const vmid = pool?.members[0]?.vmid ?? 0;
  await lab.power(vmid, 'start');
  await lab.inside(vmid, 'echo used >/etc/machine-id');
  await admin.call('POST', '/access/users/ann@pve/ssh-keys', { 'ssh-public-keys': key });
  await expect(provision()).rejects.toThrow('while it is running');
  await lab.power(vmid, 'stop');
  await provision();
  await lab.power(vmid, 'start');
  expect(
    await lab.inside(vmid, 'read id </etc/machine-id; read key </root/.ssh/authorized_keys; echo $id $key'),
  ).toBe(`used ${key}`);
});
