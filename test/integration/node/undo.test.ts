/** Tests the undo of config changes on a running node. test/journeys/undo.test.ts covers the trash. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { TimelineEntry } from '@ryokan/api/methods/node/timeline.ts';
import type { UndoableAction } from '@ryokan/api/methods/node/undo.ts';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { type ApiSession, logIn } from '../../support/node/api-session.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import type { TrashRow } from '../../support/storage/trash.ts';

type Request = Parameters<ApiSession['call']>;

const password = 'a-long-password';
let node: TestNode;
let admin: ApiSession;
let limited: ApiSession;
let vm: string;

beforeAll(async () => {
  node = await startNode();
  admin = await node.admin();
  vm = `${node.path}/qemu/100`;
  const hardware = { memory: 64, net0: 'virtio,bridge=vmbr0', scsi0: 'local:1' };
  await admin.run('POST', `${node.path}/qemu`, { vmid: 100, name: 'web', ...hardware });
  await admin.call('POST', '/access/users', { userid: 'limited@pve', password });
  await admin.call('PUT', '/access/acl', { path: '/vms/100', roles: 'PVEVMAdmin', users: 'limited@pve' });
  limited = await logIn(node.url, 'limited@pve', password);
});
afterAll(async () => {
  limited?.close();
  await node?.stop();
});

const actionsOf = (session: ApiSession) => session.get<UndoableAction[]>('/cluster/undo');
const lastId = async (session: ApiSession) => (await actionsOf(session))[0]?.id ?? '';
const undo = async (session: ApiSession, id?: string) =>
  session.call<{ upid?: string }>('POST', `${node.path}/undo`, { id: id ?? (await lastId(session)) });
const config = () => admin.get<Record<string, unknown>>(`${vm}/config`);
const configEntries = async () =>
  (await admin.get<{ entries: TimelineEntry[] }>('/cluster/timeline', { kind: 'config' })).entries;

test('each `ryokan undo` goes one action further back, and undoing an undo applies the change again', async () => {
  for (const memory of ['128', '256']) await node.cli('qm', 'set', '100', '--memory', memory);
  const unconfirmed = await node.cliWith({ okCodes: [2] }, 'ryokan', 'undo');
  expect(unconfirmed.stderr).toMatch(/change of VM 100 \(web\).*\+memory: 256.*--yes/s);
  expect(await config()).toMatchObject({ memory: '256' });
  for (const memory of ['128', '64']) {
    expect(await node.cli('ryokan', 'undo', '--yes')).toMatchObject({ code: 0 });
    expect(await config()).toMatchObject({ memory });
  }
  expect((await node.cliWith({ okCodes: [1, 255] }, 'ryokan', 'undo', '--yes')).stderr).toContain(
    'nothing to undo',
  );
  const timeline = (await node.cli('ryokan', 'timeline', '100')).stdout;
  const ids = [...timeline.matchAll(/\[ryokan undo (\w+)\]/g)].map(([, id = '']) => id);
  expect(ids).toHaveLength(2);
  await node.cli('ryokan', 'undo', ids.at(-1) ?? '', '--yes');
  expect(await config()).toMatchObject({ memory: '128' });
  await node.cli('ryokan', 'undo', '--yes');
  expect(await config()).toMatchObject({ memory: '64' });
});

test('keeps a later change of another option, and refuses after one of the same option', async () => {
  await limited.call('PUT', `${vm}/config`, { cores: 2, onboot: 1 });
  const [entry] = await configEntries();
  await admin.call('PUT', `${vm}/config`, { sockets: 2 });
  await admin.call('PUT', `${vm}/config`, { cores: 3 });
  await expect(undo(limited)).rejects.toThrow("'cores' of VM 100 (web) has changed since");
  expect(await config()).toMatchObject({ cores: 3, onboot: 1 });
  await undo(admin);
  await undo(limited, entry?.id);
  const { cores, onboot, sockets } = await config();
  expect([cores, onboot, sockets]).toEqual([undefined, undefined, 2]);
  await expect(undo(limited, entry?.id)).rejects.toThrow('already been undone');
});

const fw = '/cluster/firewall';
const rule = { type: 'in', action: 'ACCEPT', proto: 'tcp', enable: 1 };
const job = '/cluster/backup/nightly';
const acl = { path: '/vms/100', roles: 'Operator', groups: 'staff' };
const scenarios: Record<string, () => { requests: Request[]; reads: string[] }> = {
  'a guest': () => ({
    requests: [
      ['PUT', `${vm}/config`, { description: 'two\nlines', tags: 'a;b', delete: 'net0' }],
      ['PUT', `${vm}/config`, { description: 'other', ostype: 'l26', 'display-name': 'ウェブ' }],
      ['PUT', `${vm}/unlink`, { idlist: 'scsi0' }],
      ['PUT', `${vm}/config`, { sata0: 'local:100/vm-100-disk-0.qcow2' }],
    ],
    reads: [`${vm}/config`],
  }),
  'the firewall': () => ({
    requests: [
      ['POST', `${fw}/aliases`, { name: 'office', cidr: '192.0.2.0/24', comment: 'HQ' }],
      ['POST', `${fw}/ipset`, { name: 'friends', comment: 'few' }],
      ['POST', `${fw}/ipset/friends`, { cidr: '198.51.100.0/24', nomatch: 1 }],
      ['POST', `${fw}/groups`, { group: 'web' }],
      ['POST', `${fw}/groups/web`, { ...rule, dport: 80 }],
      ['POST', `${vm}/firewall/rules`, { ...rule, dport: 22, source: 'dc/office' }],
      ['POST', `${vm}/firewall/rules`, { ...rule, dport: 25, comment: 'mail' }],
      ['POST', `${vm}/firewall/rules`, { type: 'group', action: 'web' }],
      ['PUT', `${fw}/aliases/office`, { cidr: '192.0.2.0/25', rename: 'home' }],
      ['POST', `${fw}/groups`, { group: 'www', rename: 'web' }],
      ['PUT', `${vm}/firewall/rules/1`, { action: 'DROP', log: 'info', delete: 'comment' }],
      ['PUT', `${vm}/firewall/rules/2`, { moveto: 0 }],
      ['DELETE', `${vm}/firewall/rules/2`],
      ['DELETE', `${fw}/ipset/friends`, { force: 1 }],
      ['PUT', `${vm}/firewall/options`, { policy_in: 'REJECT', dhcp: 0 }],
      ['POST', `${node.path}/firewall/rules`, { ...rule, dport: 9100 }],
    ],
    reads: [
      ...['aliases', 'ipset', 'ipset/friends', 'groups', 'groups/web'].map((part) => `${fw}/${part}`),
      ...['rules', 'options'].map((part) => `${vm}/firewall/${part}`),
      `${node.path}/firewall/rules`,
    ],
  }),
  jobs: () => ({
    requests: [
      [
        'POST',
        '/cluster/backup',
        { id: 'nightly', schedule: '2099-01-01', vmid: 100, 'prune-backups': 'keep-last=3' },
      ],
      ['PUT', job, { all: 1, exclude: 100, comment: 'ジョブ: 100%', 'exclude-path': ['/a', '/b'] }],
      ['PUT', job, { vmid: 100, enabled: 0, delete: 'prune-backups,exclude-path' }],
      ['DELETE', job],
      [
        'POST',
        '/cluster/jobs/snapshot',
        { id: 'often', retention: 'keep-last=5', schedule: '2099-01-01', vmid: 100 },
      ],
      ['PUT', '/cluster/jobs/snapshot/often', { retention: 'keep-last=2' }],
      ['DELETE', '/cluster/jobs/snapshot/often'],
    ],
    reads: [job, '/cluster/jobs/snapshot/often'],
  }),
  permissions: () => ({
    requests: [
      ['POST', '/access/groups', { groupid: 'staff', comment: 'Staff' }],
      ['POST', '/access/roles', { roleid: 'Operator', privs: 'VM.Audit,VM.Console' }],
      ['POST', '/access/users', { userid: 'bob@pve', groups: 'staff', email: 'bob@example.com' }],
      ['PUT', '/access/acl', acl],
      ['PUT', '/access/acl', { ...acl, users: 'bob@pve', propagate: 0 }],
      ['PUT', '/access/roles/Operator', { privs: 'VM.Audit,VM.PowerMgmt' }],
      ['PUT', '/access/users/bob@pve', { enable: 0, comment: 'left', email: '' }],
      ['POST', '/pools', { poolid: 'a', comment: 'A' }],
      ['POST', '/pools', { poolid: 'b' }],
      ['PUT', '/cluster/quotas', { poolid: 'a', guests: 3, disk: 5 }],
      ['PUT', '/pools', { poolid: 'a', vms: 100 }],
      ['PUT', '/pools', { poolid: 'b', vms: 100, storage: 'local', 'allow-move': 1 }],
      ['DELETE', '/pools', { poolid: 'a' }],
      ['DELETE', '/access/groups/staff'],
      ['DELETE', '/access/users/bob@pve'],
      ['PUT', '/access/acl', { path: '/', roles: 'Operator', users: 'limited@pve' }],
      ['DELETE', '/access/roles/Operator'],
      ['POST', '/access/users/limited@pve/token/ci', { comment: 'CI' }],
    ],
    reads: [
      '/access/acl',
      '/access/groups',
      '/access/roles',
      '/access/users?full=1',
      '/pools',
      '/cluster/quotas',
    ],
  }),
};

test.each(Object.entries(scenarios))(
  'undoes a series of changes to %s step by step',
  async (_name, scenario) => {
    const { requests, reads } = scenario();
    const read = (path: string) =>
      admin.get(path).then(
        (data) => JSON.parse(JSON.stringify(data, (key, value) => (key === 'digest' ? undefined : value))),
        () => 'missing',
      );
    const states: unknown[] = [];
    for (const request of requests) {
      states.push(await Promise.all(reads.map(read)));
      await admin.call(...request);
    }
    for (const request of requests.toReversed()) {
      await undo(admin);
      expect(await Promise.all(reads.map(read)), JSON.stringify(request)).toEqual(states.pop());
    }
  },
);

test('does not remove a new group that has got a permission since', async () => {
  await admin.call('POST', '/access/groups', { groupid: 'ops' });
  const id = await lastId(admin);
  await admin.call('PUT', '/access/acl', { path: '/', roles: 'PVEAuditor', groups: 'ops' });
  await expect(undo(admin, id)).rejects.toThrow("the group 'ops' has changed since");
});

test('a limited user cannot use undo to set a root-only option, read a secret or see a hidden action', async () => {
  await node.cli('qm', 'set', '100', '--serial0', '/dev/ttyS8');
  await node.cli('qm', 'set', '100', '--delete', 'serial0');
  await expect(undo(limited, (await configEntries())[0]?.undo)).rejects.toThrow(/only root/);
  await admin.call('PUT', `${vm}/config`, { description: 'the root password is SECRET' });
  await admin.call('PUT', `${vm}/config`, { delete: 'description' });
  const id = await lastId(admin);
  expect(JSON.stringify(await limited.get('/cluster/undo', { id }))).not.toContain('SECRET');
  await expect(undo(limited, id)).rejects.toThrow('a value that the timeline hides');
  await admin.call('POST', `${fw}/aliases`, { name: 'hidden', cidr: '192.0.2.1' });
  expect(await limited.get('/cluster/undo', { id: await lastId(admin) })).toEqual([]);
  await expect(undo(limited, await lastId(admin))).rejects.toThrow('is not an action that can be undone');
});

test('an undo is subject to the quota of the pool', async () => {
  await admin.call('PUT', `${vm}/config`, { cores: 4, sockets: 1 });
  await limited.call('PUT', `${vm}/config`, { cores: 1 });
  await admin.call('POST', '/pools', { poolid: 'small' });
  await admin.call('PUT', '/pools', { poolid: 'small', vms: 100 });
  await admin.call('PUT', '/cluster/quotas', { poolid: 'small', cpus: 2 });
  await expect(undo(limited)).rejects.toThrow(/quota/);
  expect(await config()).toMatchObject({ cores: 1 });
});

test('brings back a deleted disk as it was attached, although another disk has taken its name', async () => {
  const other = `${node.path}/qemu/101`;
  await admin.run('POST', `${node.path}/qemu`, { vmid: 101, memory: 64, scsi0: 'local:1,discard=on' });
  await admin.call('PUT', `${other}/unlink`, { idlist: 'scsi0', force: 1 });
  const id = await lastId(admin);
  await admin.call('PUT', `${other}/config`, { scsi1: 'local:2' });
  await undo(admin, id);
  const { scsi0, scsi1, unused0 } = await admin.get<Record<string, string>>(`${other}/config`);
  expect([scsi0, scsi1, unused0]).toEqual([
    expect.stringMatching(/disk-1.*discard=on,size=1G/),
    expect.stringMatching(/disk-0.*size=2G/),
    undefined,
  ]);
});

test('does not undo a rollback over a later change of the guest', async () => {
  await admin.run('POST', `${vm}/snapshot`, { snapname: 'old' });
  await admin.call('PUT', `${vm}/config`, { tags: 'new' });
  const { upid } = await limited.run('POST', `${vm}/snapshot/old/rollback`);
  await admin.call('PUT', `${vm}/config`, { tablet: 0 });
  await expect(undo(limited, upid)).rejects.toThrow('the guest has been changed');
  await undo(admin);
  await limited.waitForTask((await undo(limited)).upid ?? '');
  expect(await config()).toMatchObject({ tags: 'new' });
});

test('does not apply the change of a removed guest to the next guest with its VMID', async () => {
  const create = () => admin.run('POST', `${node.path}/qemu`, { vmid: 200, memory: 64 });
  await create();
  await admin.call('PUT', `${node.path}/qemu/200/config`, { memory: 32 });
  await admin.call('PUT', `${node.path}/qemu/200/config`, { memory: 64 });
  const id = await lastId(admin);
  await admin.run('DELETE', `${node.path}/qemu/200`);
  await create();
  await expect(undo(admin, id)).rejects.toThrow('is not an action that can be undone');
});

test('stops at a destructive action that cannot be undone, and reverts an older one by its ID', async () => {
  const other = `${node.path}/qemu/300`;
  const cli = (line: string) => node.cli(...line.split(' '));
  const refusal = async () => (await node.cliWith({ okCodes: [255] }, 'ryokan', 'undo', '--yes')).stderr;
  await cli('qm set 100 --vga std');
  const [, id = ''] = /^(\w+) .*change of VM 100/m.exec((await cli('ryokan undo --list')).stdout) ?? [];
  await cli('qm create 300 --memory 64 --scsi0 local:0.01,format=qcow2');
  await cli('qm snapshot 300 one');
  await cli('qm rollback 300 one --permanent 1');
  expect(await refusal()).toContain('the rollback of VM 300 cannot be undone');
  await cli('qm delsnapshot 300 one');
  expect(await refusal()).toContain("the removal of the snapshot 'one' of VM 300 cannot be undone");
  // A removal that has been undone is not in the way.
  await cli('qm set 300 --cores 2');
  await cli('qm destroy 300');
  await cli('ryokan restore 300');
  await cli('ryokan undo --yes');
  expect(await admin.get(`${other}/config`)).not.toHaveProperty('cores');
  await cli('vzdump 300 --storage local');
  const [backup] = await admin.get<{ volid: string }[]>(`${node.path}/storage/local/content`, {
    content: 'backup',
  });
  await cli(`qmrestore ${backup?.volid} 300 --force 1 --keep-replaced 0`);
  expect(await refusal()).toContain('the restore of VM 300 cannot be undone');
  await cli(`pvesm free ${backup?.volid}`);
  expect(await refusal()).toContain("backup of guest 300 from storage 'local' cannot be undone");
  expect(await config()).toMatchObject({ vga: 'std' });
  await cli(`ryokan undo ${id} --yes`);
  expect(await config()).not.toHaveProperty('vga');
});

test("brings back a guest that another guest's backup has replaced", async () => {
  const other = `${node.path}/qemu/402`;
  const create = (name: string) =>
    admin.run('POST', `${node.path}/qemu`, { vmid: 402, name, memory: 64, scsi0: 'local:0.01,format=qcow2' });
  const state = async () => {
    const { digest: _digest, ...settings } = await admin.get<Record<string, unknown>>(`${other}/config`);
    const rules = await admin.get<{ dport: string }[]>(`${other}/firewall/rules`);
    return { settings, ports: rules.map(({ dport }) => dport) };
  };
  await create('db');
  await admin.call('POST', `${other}/firewall/rules`, { ...rule, dport: '5432' });
  await admin.run('POST', `${node.path}/vzdump`, { vmid: 402, storage: 'local' });
  await admin.run('DELETE', other);
  await create('wiki');
  await admin.call('POST', `${other}/firewall/rules`, { ...rule, dport: '443' });
  await admin.run('POST', `${other}/snapshot`, { snapname: 'one' });
  const wiki = await state();
  const [backup] = await admin.get<{ volid: string }[]>(`${node.path}/storage/local/content`, {
    content: 'backup',
    vmid: 402,
  });
  const { stdout } = await node.cli('qmrestore', backup?.volid ?? '', '402', '--force', '1');
  expect(stdout).toMatch(/in the trash until .*VM 402 \(wiki\)/);
  await node.cli('ryokan', 'undo', '--yes');
  expect(await state()).toEqual(wiki);
  await admin.run('POST', `${other}/snapshot/one/rollback`, { permanent: 1 });
  const entries = await admin.get<{ id: string; kind: string; name: string }[]>('/cluster/trash', {
    vmid: 402,
  });
  const replaced = entries.find(({ kind }) => kind === 'restore');
  await admin.run('POST', `${node.path}/trash/${replaced?.id}`);
  expect(await state()).toMatchObject({ settings: { name: 'db' }, ports: ['5432'] });
});

type Params = Record<string, string | number>;
const at = (path: string) => `${node.path}/${path}`;
const post = (path: string, params: Params = {}) => admin.run('POST', at(path), params);
const remove = (path: string, params: Params = {}) => admin.run('DELETE', at(path), params);
const createVm = (vmid: number) => post('qemu', { vmid, memory: 64, scsi0: 'local:0.01,format=qcow2' });
const newest = async () =>
  (await admin.get<TrashRow[]>('/cluster/trash'))[0] ?? expect.unreachable('the trash is empty');
const restore = async (params: Params = {}) => post(`trash/${(await newest()).id}`, params);

/** Fails if a pattern that is read does not match. */
async function io(vmid: number, command: string): Promise<void> {
  const { scsi0 } = await admin.get<{ scsi0: string }>(at(`qemu/${vmid}/config`));
  const path = (await node.cli('pvesm', 'path', scsi0.split(',')[0] ?? '')).stdout.trim();
  expect((await run('qemu-io', ['-f', 'qcow2', '-c', command, path])).stdout).not.toMatch(/fail/i);
}

test('the timeline follows a guest that returns under another VMID, and tells it from its successor', async () => {
  await createVm(600);
  // The start of a task is known only to the second.
  await sleep(1000);
  await admin.call('PUT', at('qemu/600/config'), { cores: 2 });
  await remove('qemu/600');
  await createVm(600);
  await restore({ vmid: 601 });
  const timeline = async (vmid: number) => (await node.cli('ryokan', 'timeline', String(vmid))).stdout;
  expect(await timeline(601)).toMatch(
    /VM 600 was created \[now VMID 601].*qmdestroy 600: OK \[now VMID 601]/s,
  );
  expect((await timeline(601)).match(/qmcreate 600/g)).toHaveLength(1);
  expect((await timeline(600)).match(/VM 600 was created ./g)).toEqual([
    'VM 600 was created [',
    'VM 600 was created (',
  ]);
  const page = (params: Params) =>
    admin.get<{ entries: { id: string }[]; next?: string }>('/cluster/timeline', {
      vmid: 601,
      kind: 'config',
      ...params,
    });
  const paged = [await page({ limit: 2 })];
  for (let before = paged[0]?.next; before; before = paged.at(-1)?.next)
    paged.push(await page({ limit: 2, before }));
  expect(paged.flatMap((part) => part.entries).map(({ id }) => id)).toEqual(
    (await page({})).entries.map(({ id }) => id),
  );
});

test('a running backup job keeps its guest locked, and follows those that are removed and restored before their turn', async () => {
  const vmids = [500, 501, 502, 503, 504, 505];
  for (const vmid of vmids) await createVm(vmid);
  for (const vmid of [500, 502]) await post(`qemu/${vmid}/snapshot`, { snapname: 'one' });
  for (const vmid of vmids) await io(vmid, `write -P ${vmid - 499} 0 1M`);
  await post('qemu/500/snapshot/one/rollback');
  const rollback = await newest();
  // The hook holds the job inside the backup of its first guest.
  const [script, gate] = [join(node.dataDir, 'hook'), join(node.dataDir, 'gate')];
  const hook = `[ "$1 $3" != 'pre-stop 500' ] || until [ -e ${gate} ]; do sleep 0.1; done`;
  await writeFile(script, `#!/bin/sh\n${hook}\n`, { mode: 0o755 });
  await post('qemu/500/status/start');
  const job = ['--vmid', vmids.join(), '--storage', 'local', '--schedule', 'yearly', '--script', script];
  await node.cli('pvesh', 'create', '/cluster/backup', '--id', 'busy', ...job);
  const running = node.cliWith({ okCodes: [0, 1, 255] }, 'pvesh', 'create', '/cluster/backup/busy/run');
  try {
    await expect
      .poll(() => admin.get(at('qemu/500/config')), { timeout: 30_000 })
      .toMatchObject({ lock: 'backup' });
    await expect(remove('qemu/500')).rejects.toThrow(/locked \(backup\)|is running/);
    await expect(post('qemu/500/snapshot/one/rollback')).rejects.toThrow('locked (backup)');
    await expect(post(`trash/${rollback.id}`)).rejects.toThrow('locked (backup)');
    await remove('qemu/501', { purge: 1 });
    await restore();
    await post('qemu/502/snapshot/one/rollback');
    await restore();
    await remove('qemu/503', { purge: 1 });
    await createVm(503);
    await restore({ vmid: 513 });
    await remove('qemu/504', { purge: 1 });
  } finally {
    await writeFile(gate, '');
    await running;
  }
  const [task] = await admin.get<{ upid: string }[]>(at('tasks'), { typefilter: 'vzdump', source: 'all' });
  const { exitstatus, log } = await admin.waitForTask(task?.upid ?? '');
  const backups = await admin.get<{ vmid: number }[]>(at('storage/local/content'), { content: 'backup' });
  const saved = backups.map(({ vmid }) => vmid).filter((vmid) => vmid >= 500);
  expect(saved.sort(), log.join('\n')).toEqual([500, 501, 502, 505, 513]);
  expect(exitstatus, log.join('\n')).toMatch(/^WARNINGS/);
  expect(log.join('\n')).toContain('VM 504 was removed before its turn');
  await restore();
  await post('qemu/500/status/stop');
  await post(`trash/${rollback.id}`);
  for (const vmid of vmids) await io(vmid === 503 ? 513 : vmid, `read -P ${vmid - 499} 0 1M`);
  expect(await admin.get('/cluster/backup/busy')).toMatchObject({ vmid: '500,502,505,501,513,504' });
});
