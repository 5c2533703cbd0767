/**
 * Tests that what a dry run names is what the request deletes, and that it names the dependents.
 *
 * @module-tag safety
 */

import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ConsequenceReport } from '@ryokan/api/dry-run/consequences.ts';
import { hasHostPassword } from '@ryokan/server/access/auth/last-administrator.ts';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { UnixTransport } from '../../../packages/cli/src/transport.ts';
import { type ApiSession, logIn, type Verb } from '../../support/node/api-session.ts';
import type { Parameters } from '../../support/node/http-client.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';

let node: TestNode;
let admin: ApiSession;

const vm = (vmid: number, rest = '') => `${node.path}/qemu/${vmid}${rest}`;
const content = (rest = '') => `${node.path}/storage/local/content${rest}`;
const createVm = (vmid: number, name: string, more: Parameters = {}) =>
  admin.run('POST', `${node.path}/qemu`, {
    vmid,
    name,
    memory: 32,
    scsi0: 'local:0.004,format=qcow2',
    ...more,
  });

beforeAll(async () => {
  node = await startNode();
  admin = await node.admin();
  await createVm(100, 'web');
});
afterAll(() => node?.stop());

const dryRun = (verb: Verb, path: string, parameters: Parameters = {}, session = admin) =>
  session.call<Required<ConsequenceReport>>(verb, path, { ...parameters, 'dry-run': 1 });

const broken = ({ consequences }: Required<ConsequenceReport>) =>
  consequences.filter(({ action }) => action === 'break').map(({ name }) => name);

/** Returns the IDs of everything that the API lists, in the spelling of the consequences. */
async function inventory(): Promise<string[]> {
  const list = (path: string, idOf: (row: Record<string, string>) => string) =>
    admin.get<Record<string, string>[]>(path).then((rows) => rows.map(idOf));
  const vmids = await list(`${node.path}/qemu`, (row) => String(row.vmid));
  const subjectOf = ({ type, ugid }: Record<string, string>) => (type === 'group' ? `@${ugid}` : ugid);
  const lists = await Promise.all([
    list(content(), (row) => `${row.volid}`),
    list('/storage', (row) => `${row.storage}`),
    list('/cluster/backup', (row) => `${row.id}`),
    list('/access/users', (row) => `${row.userid}`),
    list('/access/groups', (row) => `${row.groupid}`),
    list('/access/roles', (row) => `${row.roleid}`),
    list('/pools', (row) => `${row.poolid}`),
    list('/access/acl', (row) => `${row.path}:${subjectOf(row)}:${row.roleid}`),
    list(vm(100, '/snapshot'), (row) => `${row.name}`),
  ]);
  return [...vmids, ...lists.flat()];
}

/** Sends the request as a dry run and then for real, and expects that exactly the named objects are gone. */
async function expectAsNamed(verb: Verb, path: string, parameters: Parameters = {}) {
  const before = await inventory();
  const report = await dryRun(verb, path, parameters);
  expect(report.blocked).toEqual([]);
  expect((await inventory()).sort()).toEqual(before.toSorted());
  for (const result of [await admin.call(verb, path, parameters)].flat())
    if (String(result).startsWith('UPID:')) await admin.waitForTask(String(result));
  const after = await inventory();
  const named = report.consequences.filter(({ action }) => action === 'delete' || action === 'trash');
  expect(named.length).toBeGreaterThan(0);
  expect(named.map(({ id }) => id).sort()).toEqual(before.filter((id) => !after.includes(id)).sort());
  return report;
}

test('names the backups that a run or a prune removes, counting the new backup', async () => {
  const job = { id: 'nightly', schedule: 'yearly', storage: 'local', vmid: '100' };
  await admin.call('POST', '/cluster/backup', { ...job, 'prune-backups': 'keep-last=9' });
  const start = ['POST', '/cluster/backup/nightly/run'] as const;
  for (let run = 0; run < 2; run++)
    for (const upid of await admin.call<string[]>(...start)) await admin.waitForTask(upid);
  await admin.call('PUT', '/cluster/backup/nightly', { 'prune-backups': 'keep-last=2' });
  expect((await expectAsNamed(...start)).consequences).toMatchObject([
    { kind: 'backup', name: 'backup of VM 100 (web)', ctime: expect.any(Number) },
  ]);
  const keepOne = { 'prune-backups': 'keep-last=1' };
  await expectAsNamed('DELETE', `${node.path}/storage/local/prunebackups`, { ...keepOne, job: 'nightly' });
  await admin.run('POST', `${node.path}/vzdump`, { vmid: '100', storage: 'local' });
  await expectAsNamed('POST', `${node.path}/vzdump`, { vmid: '100', storage: 'local', ...keepOne });
  // A protected backup does not count, so it displaces none.
  const isProtected = { vmid: '100', storage: 'local', protected: 1, ...keepOne };
  expect(await dryRun('POST', `${node.path}/vzdump`, isProtected)).toMatchObject({
    blocked: [],
    consequences: [],
  });
  const root = new UnixTransport(`${node.dataDir}/run/daemon.sock`);
  const toFolder = { vmid: '100', dumpdir: '/var/tmp', 'dry-run': '1' };
  expect(JSON.stringify(await root.call('POST', `${node.path}/vzdump`, toFolder))).toContain(
    'may remove older backups',
  );
  await expectAsNamed('DELETE', '/cluster/backup/nightly');
});

test('attributes a backup to the removed guest, and names the guest that a restore overwrites', async () => {
  await createVm(101, 'db');
  await admin.run('POST', `${node.path}/vzdump`, { vmid: '101', storage: 'local' });
  await admin.call('PUT', '/access/acl', { path: '/vms/101', users: 'admin@pve', roles: 'Administrator' });
  await expectAsNamed('DELETE', vm(101));
  expect(await admin.get(`${node.path}/storage/local/former-guests?vmid=101`)).toMatchObject([
    { guest: 'VM 101 (db)' },
  ]);
  await createVm(101, 'wiki');
  const former = await admin.get<{ volid: string }[]>(`${node.path}/storage/local/former-guests`);
  expect(former).toMatchObject([{ guest: 'removed VM 101 (db)' }]);
  const archive = former[0]?.volid ?? '';
  const restore = await dryRun('POST', `${node.path}/qemu`, { vmid: 101, archive, force: 1 });
  expect(restore.consequences.filter(({ kind }) => kind === 'guest')).toMatchObject([
    { action: 'overwrite', name: 'VM 101 (wiki)', detail: 'the backup is of another guest (db)' },
  ]);
  const removal = await expectAsNamed('DELETE', content(`/${encodeURIComponent(archive)}`));
  expect(removal.consequences).toMatchObject([{ name: 'backup of removed VM 101 (db)' }]);
});

test('names the guests that use an ISO, and only counts those that the caller may not see', async () => {
  const folder = join(node.dataDir, 'storage/template/iso');
  await mkdir(folder, { recursive: true });
  await writeFile(join(folder, 'a.iso'), Buffer.alloc(2048));
  await admin.call('PUT', vm(100, '/config'), { ide2: 'local:iso/a.iso,media=cdrom' });
  await admin.call('POST', '/access/users', { userid: 'keeper@pve', password: 'keeper-1234' });
  await admin.call('PUT', '/access/acl', {
    path: '/storage',
    users: 'keeper@pve',
    roles: 'PVEDatastoreAdmin',
  });
  const path = content(`/${encodeURIComponent('local:iso/a.iso')}`);
  const keeper = await logIn(node.url, 'keeper@pve', 'keeper-1234');
  const limited = await dryRun('DELETE', path, {}, keeper).finally(() => keeper.close());
  expect(limited).toMatchObject({ consequences: [{ id: 'local:iso/a.iso' }], unnamed: { break: 1 } });
  expect(broken(await expectAsNamed('DELETE', path))).toEqual(['VM 100 (web)']);
  await admin.call('PUT', vm(100, '/config'), { delete: 'ide2' });
});

test('names the guests and jobs of a storage, and marks the job once the storage has gone', async () => {
  const path = await mkdtemp(join(tmpdir(), 'second-'));
  onTestFinished(() => rm(path, { recursive: true }));
  await node.cli('pvesm', 'add', 'dir', 'second', '--path', path, '--content', 'images,backup');
  await createVm(102, 'mail', { scsi0: 'second:0.004' });
  await admin.call('POST', '/cluster/backup', {
    id: 'weekly',
    schedule: 'yearly',
    storage: 'second',
    all: 1,
  });
  const dependents = ['VM 102 (mail)', "backup job 'weekly'"];
  expect(broken(await dryRun('PUT', '/storage/second', { disable: 1 }))).toEqual(dependents);
  expect(broken(await expectAsNamed('DELETE', '/storage/second'))).toEqual(dependents);
  expect(await admin.get('/cluster/backup')).toContainEqual(
    expect.objectContaining({ id: 'weekly', problem: expect.stringContaining("storage 'second'") }),
  );
});

test('names every linked clone of a template and of its image', async () => {
  await createVm(110, 'base', { template: 1 });
  for (const newid of [111, 112]) await admin.run('POST', vm(110, '/clone'), { newid, name: `c${newid}` });
  const report = await dryRun('DELETE', content(`/${encodeURIComponent('local:110/base-110-disk-0.qcow2')}`));
  expect(report.blocked).toHaveLength(1);
  expect(broken(report).sort()).toEqual(['VM 110 (base)', 'VM 111 (c111)', 'VM 112 (c112)']);
  expect(broken(await dryRun('DELETE', vm(110))).sort()).toEqual(['VM 111 (c111)', 'VM 112 (c112)']);
});

test('names a snapshot, and the permissions that go with a user, group, role or pool', async () => {
  await admin.run('POST', vm(100, '/snapshot'), { snapname: 'before' });
  await expectAsNamed('DELETE', vm(100, '/snapshot/before'));
  await admin.call('POST', '/access/groups', { groupid: 'ops' });
  await admin.call('POST', '/access/users', { userid: 'ann@pve' });
  await admin.call('POST', '/access/roles', { roleid: 'Look', privs: 'VM.Audit' });
  await admin.call('POST', '/pools', { poolid: 'lab' });
  for (const path of ['/vms', '/pool/lab'])
    await admin.call('PUT', '/access/acl', {
      path,
      users: 'ann@pve',
      groups: 'ops',
      roles: 'Look,PVEAuditor',
    });
  for (const path of ['/pools/lab', '/access/roles/Look', '/access/groups/ops', '/access/users/ann@pve'])
    await expectAsNamed('DELETE', path);
});

test('refuses to unlink what is not a disk of the VM', async () => {
  await admin.call('PUT', vm(100, '/config'), { net0: 'virtio' });
  for (const idlist of ['net0', 'scsi1', 'scis0', 'scsi0,net0'])
    await expect(node.cli('qm', 'disk', 'unlink', '100', '--idlist', idlist)).rejects.toThrow(
      'is not a disk',
    );
  expect(Object.keys(await admin.get<object>(vm(100, '/config')))).toEqual(
    expect.arrayContaining(['net0', 'scsi0']),
  );
});

test('refuses a new class with the name of an existing one, and names who leaves a changed class', async () => {
  const path = `${node.path}/classes`;
  const of = (login: string) => ({
    poolid: 'linux',
    roster: Buffer.from(`login\n${login}\n`).toString('base64'),
  });
  await admin.run('POST', path, { ...of('kai'), create: 1 });
  await expect(admin.run('POST', path, { ...of('rin'), create: 1 })).rejects.toThrow("class 'linux' exists");
  expect(broken(await dryRun('POST', path, of('rin')))).toEqual(["user 'kai@pve'"]);
});

test('lets the only administrator lock herself out only if root can log in', async () => {
  const requests: [Verb, string, Parameters][] = [
    ['PUT', '/access/acl', { path: '/', users: 'admin@pve', roles: 'Administrator', delete: 1 }],
    ['PUT', '/access/acl', { path: '/', users: 'admin@pve', roles: 'NoAccess' }],
    ['PUT', '/access/users/admin@pve', { enable: 0 }],
    ['PUT', '/access/users/admin@pve', { expire: 9_000_000_000 }],
    ['DELETE', '/access/users/admin@pve', {}],
    ['PUT', '/access/domains/pve', { tfa: 'type=oath' }],
  ];
  const refusals = hasHostPassword('root')
    ? []
    : [{ message: expect.stringContaining('last administrator') }];
  for (const request of requests) {
    expect((await dryRun(...request)).blocked, JSON.stringify(request)).toMatchObject(refusals);
    for (const refusal of refusals) await expect(admin.call(...request)).rejects.toMatchObject(refusal);
  }
});

test('names a guest that a change of its tags or its pool takes out of a backup job', async () => {
  await admin.call('POST', '/pools', { poolid: 'backed-up' });
  await createVm(190, 'shop', { tags: 'prod', pool: 'backed-up' });
  for (const selection of [{ tags: 'prod' }, { pool: 'backed-up' }])
    await admin.call('POST', '/cluster/backup', { schedule: 'yearly', storage: 'local', ...selection });
  const lost = ['backup of VM 190 (shop)'];
  expect(broken(await dryRun('PUT', vm(190, '/config'), { tags: 'test' }))).toEqual(lost);
  expect(broken(await dryRun('PUT', '/pools', { poolid: 'backed-up', vms: 190, delete: 1 }))).toEqual(lost);
  expect(broken(await dryRun('PUT', vm(190, '/config'), { tags: 'prod;test' }))).toEqual([]);
  expect(broken(await dryRun('DELETE', vm(190)))).toEqual([]);
});
