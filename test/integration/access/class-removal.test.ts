/**
 * Tests what a teacher's reset and removal delete on a running node, and what they keep.
 *
 * @module-tag safety
 */
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { ClassMemberRow, RemovalItem } from '@ryokan/api/methods/guests/classes.ts';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type ApiSession, logIn } from '../../support/node/api-session.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';

let node: TestNode;
let admin: ApiSession;
let teacher: ApiSession;
let oldDisk: string;

const password = 'a-long-password';

beforeAll(async () => {
  node = await startNode();
  admin = await node.admin();
  oldDisk = await mkdtemp('/tmp/ry-class-');
  const template = { vmid: 900, memory: 32, scsi0: 'local:0.01,format=qcow2', template: 1 };
  await admin.run('POST', `${node.path}/qemu`, template);
  await admin.call('POST', '/access/users', { userid: 'sato@pve', password });
  await admin.call('PUT', '/access/acl', { path: '/vms/900', users: 'sato@pve', roles: 'PVETemplateUser' });
  const ceiling = { poolid: 'school', teacher: 'sato@pve', storage: 'local' };
  await admin.call('PUT', '/cluster/classes/ceiling', ceiling);
  teacher = await logIn(node.url, 'sato@pve', password);
});
afterAll(async () => {
  teacher?.close();
  await node?.stop();
  await rm(oldDisk, { recursive: true, force: true });
});

/** Creates a class with one member, whose login is the name of the class. */
async function createClass(name: string, options: Readonly<Record<string, number>> = {}, outcome = 'OK') {
  const poolid = `school/${name}`;
  const roster = Buffer.from(`login\n${name}\n`).toString('base64');
  const plan = { poolid, roster, image: '900', 'allow-create': 1, ...options };
  const end = await teacher.waitForTask(await teacher.call<string>('POST', `${node.path}/classes`, plan));
  expect(end.exitstatus).toBe(outcome);
  const currentVmid = async () =>
    (await teacher.call<ClassMemberRow[]>('GET', '/cluster/classes/members', { poolid }))[0]?.guests[0]?.vmid;
  const act = (action: string) => teacher.run('POST', `${node.path}/classes/${action}`, { poolid });
  return { poolid, vmid: (await currentVmid()) ?? 0, currentVmid, act };
}

/** Logs in with the printed password. */
async function logInMember(name: string): Promise<ApiSession> {
  const { csv } = await teacher.get<{ csv: string }>('/cluster/classes/logins', { poolid: `school/${name}` });
  const member = await logIn(node.url, `${name}@pve`, /\w{4}-\w{4}-\w{4}/.exec(csv)?.[0] ?? '');
  onTestFinished(() => member.close());
  return member;
}

async function volumesOn(storage: string, vmid: number): Promise<string[]> {
  const volumes = await admin.call<{ volid: string }[]>('GET', `${node.path}/storage/${storage}/content`, {
    vmid,
  });
  return volumes.map(({ volid }) => volid);
}

test.each(['reset', 'remove'])(
  "a %s deletes a member's spare volume, and no other with that VMID",
  async (action) => {
    const { poolid, vmid, act } = await createClass(action);
    const file = (index: number) => `vm-${vmid}-disk-${index}.raw`;
    const allocate = (session: ApiSession, index: number) =>
      session.call<string>('POST', `${node.path}/storage/local/content`, {
        vmid,
        filename: file(index),
        size: '1M',
      });
    await admin.call('PUT', '/access/password', {
      userid: `${action}@pve`,
      password,
      'confirmation-password': await node.adminPassword(),
    });
    const member = await logIn(node.url, `${action}@pve`, password);
    const spare = await allocate(member, 5).finally(() => member.close());
    const ofAdmin = await allocate(admin, 6);
    const path = join(oldDisk, action);
    await mkdir(join(path, `images/${vmid}`), { recursive: true });
    await writeFile(join(path, `images/${vmid}`, file(0)), Buffer.alloc(4096));
    await node.cli('pvesm', 'add', 'dir', action, '--path', path, '--content', 'images');

    const { items } = await teacher.call<{ items: RemovalItem[] }>('GET', '/cluster/classes/removal', {
      poolid,
    });
    await act(action);
    expect(await volumesOn(action, vmid)).toEqual([`${action}:${vmid}/${file(0)}`]);
    expect(await volumesOn('local', vmid)).toEqual([ofAdmin]);
    expect(items.filter(({ kind }) => kind === 'volume')).toMatchObject([{ id: spare, kept: 0 }]);
  },
);

test('removes a class whose member has hibernated her VM', async () => {
  const { vmid, act } = await createClass('asleep');
  await act('start');
  await admin.run('POST', `${node.path}/qemu/${vmid}/status/suspend`, { todisk: 1 });
  await act('remove');
  expect(await volumesOn('local', vmid)).toEqual([]);
});

test("keeps a guest in the administrator's backup job after a reset, also under a new VMID", async () => {
  const earlier = await createClass('earlier');
  const { vmid, currentVmid, act } = await createClass('saved');
  await admin.call('POST', '/cluster/backup', { id: 'nightly', vmid, schedule: 'yearly', storage: 'local' });
  await earlier.act('remove');
  await act('reset');
  expect(await currentVmid()).toBe(earlier.vmid);
  expect(await admin.get('/cluster/backup/nightly')).toMatchObject({ vmid: String(earlier.vmid) });
});

test("removes a member's template whose linked clone has a lower VMID", async () => {
  const { poolid, vmid } = await createClass('cloner');
  const member = await logInMember('cloner');
  const clone = (source: number, newid: number, full: number) =>
    member.run('POST', `${node.path}/qemu/${source}/clone`, { newid, full, pool: `${poolid}/cloner` });
  await clone(vmid, 503, 1);
  await member.run('POST', `${node.path}/qemu/503/template`);
  await clone(503, 502, 0);
  await member.run('POST', `${node.path}/qemu/502/template`);
  await clone(502, 501, 0);
  await teacher.run('POST', `${node.path}/classes/remove`, { poolid, 'other-guests': 1 });
  expect(await volumesOn('local', 503)).toEqual([]);
});

test.each(['reset', 'remove'])(
  'a %s deletes the spare volume of a guest that the member has deleted',
  async (action) => {
    const { poolid, vmid, act } = await createClass(`tidy-${action}`);
    const member = await logInMember(`tidy-${action}`);
    const allocate = (session: ApiSession, index: number) =>
      session.call<string>('POST', `${node.path}/storage/local/content`, {
        vmid,
        filename: `vm-${vmid}-disk-${index}.raw`,
        size: '1M',
      });
    const [spare, ofAdmin] = [await allocate(member, 5), await allocate(admin, 6)];
    await member.run('DELETE', `${node.path}/qemu/${vmid}`);
    const { items } = await teacher.get<{ items: RemovalItem[] }>('/cluster/classes/removal', { poolid });
    await act(action);
    const kept = (await volumesOn('local', vmid)).filter((volid) => volid.endsWith('.raw'));
    expect(kept).toEqual([ofAdmin]);
    await admin.run('DELETE', `${node.path}/storage/local/content/${encodeURIComponent(ofAdmin)}`);
    expect(items.filter(({ kind }) => kind === 'volume')).toMatchObject([{ id: spare, kept: 0 }]);
  },
);

test('resets a VM that ignores a running shutdown of the class', async () => {
  const { poolid, vmid, act } = await createClass('deaf');
  await act('start');
  const shutdown = await teacher.call<string>('POST', `${node.path}/classes/shutdown`, { poolid });
  const active = { source: 'active', typefilter: 'qmshutdown', vmid };
  await expect.poll(() => admin.get(`${node.path}/tasks`, active), { timeout: 20_000 }).toHaveLength(1);
  await act('reset');
  await teacher.waitForTask(shutdown);
  expect(await admin.get(`${node.path}/tasks`, active)).toEqual([]);
});

test("moves the backups of a reset guest from the member's quota to the ceiling", async () => {
  await admin.call('PUT', '/cluster/classes/ceiling', { poolid: 'school', disk: 100 });
  const { poolid, vmid, act } = await createClass('careful', { disk: 1 });
  const member = await logInMember('careful');
  const stored = async (pool: string) =>
    (await admin.get<{ poolid: string; used: Record<string, number> }[]>('/cluster/quotas')).find(
      (quota) => quota.poolid === pool,
    )?.used['extra-storage'];
  await member.run('POST', `${node.path}/vzdump`, { vmid, storage: 'local' });
  const total = await stored('school');
  expect(await stored(`${poolid}/careful`)).toBeGreaterThan(0);
  await act('reset');
  expect([await stored(`${poolid}/careful`), await stored('school')]).toEqual([0, total]);
});

test.each(['shutdown', 'reboot'])("resets a VM that ignores its member's %s", async (action) => {
  const { vmid, act } = await createClass(`own-${action}`);
  const member = await logInMember(`own-${action}`);
  await act('start');
  await member.call('POST', `${node.path}/qemu/${vmid}/status/${action}`, { timeout: 3600 });
  const active = { source: 'active', typefilter: `qm${action}`, vmid };
  await expect.poll(() => admin.get(`${node.path}/tasks`, active), { timeout: 20_000 }).toHaveLength(1);
  await act('reset');
  expect(await admin.get(`${node.path}/tasks`, active)).toEqual([]);
  await act('remove');
});

test('resumes a paused VM when the class is started', async () => {
  const { vmid, act } = await createClass('paused');
  const status = () => admin.get(`${node.path}/qemu/${vmid}/status/current`);
  await act('start');
  await admin.run('POST', `${node.path}/qemu/${vmid}/status/suspend`);
  await expect.poll(status, { timeout: 20_000 }).toMatchObject({ qmpstatus: 'paused' });
  await act('start');
  await expect.poll(status, { timeout: 20_000 }).toMatchObject({ qmpstatus: 'running' });
});

test('refers to the teacher if the end date of a member has passed', async () => {
  const { vmid } = await createClass('over', { end: 1 }, 'WARNINGS: 1');
  await expect(teacher.run('POST', `${node.path}/qemu/${vmid}/status/start`)).rejects.toThrow(
    'The teacher of the class',
  );
});
