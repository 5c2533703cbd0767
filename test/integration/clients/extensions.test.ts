/**
 * Tests Ryokan's extensions to the public API on a running node: dry runs, Idempotency-Key, waiting for a task
 * and server-assigned VMIDs.
 */
import { existsSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { type ApiSession, logIn, type Verb } from '../../support/node/api-session.ts';
import { jsonOf, type Parameters } from '../../support/node/http-client.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';

interface Report {
  readonly 'dry-run': 1;
  readonly accepted: 0 | 1;
  readonly complete: 0 | 1;
  readonly blocked: { code: string; message: string; errors?: Record<string, string> }[];
  readonly needs: { path: string; privileges: string[]; held: 0 | 1 }[];
  readonly changes: { document: string; change: string; diff?: string[] }[];
  readonly effects: string[];
}

let node: TestNode;
let admin: ApiSession;
let unprivileged: ApiSession;

beforeAll(async () => {
  node = await startNode();
  admin = await node.admin();
  await admin.call('POST', '/access/users', { userid: 'weak@pve', password: 'weak-1234' });
  unprivileged = await logIn(node.url, 'weak@pve', 'weak-1234');
  await admin.run('POST', `${node.path}/qemu`, { vmid: 100, name: 'first', memory: 64, scsi0: 'local:1' });
});
afterAll(async () => {
  unprivileged?.close();
  await node?.stop();
});

const dryRun = (verb: Verb, path: string, parameters: Parameters = {}, session = admin): Promise<Report> =>
  session.call<Report>(verb, path, { ...parameters, 'dry-run': 1 });

/** Returns the state that a dry run must not change, such as guests, tasks and storage files. */
async function state(): Promise<unknown> {
  const tasks = await admin.get<{ upid: string }[]>(`${node.path}/tasks`, { limit: 500 });
  return {
    config: await admin.get(`${node.path}/qemu/100/config`),
    guests: (await admin.get<{ vmid: number }[]>(`${node.path}/qemu`)).map((guest) => guest.vmid),
    tasks: tasks.map((task) => task.upid),
    files: (await readdir(join(node.dataDir, 'storage'), { recursive: true })).sort(),
    users: await admin.get('/access/users'),
    options: await admin.get('/cluster/options'),
  };
}

describe('dry-run', () => {
  let before: unknown;
  beforeAll(async () => {
    before = await state();
  });
  afterAll(async () => {
    expect(await state()).toEqual(before);
  });

  test('reports the diff, new volumes and required privileges of a config update', async () => {
    const report = await dryRun('PUT', `${node.path}/qemu/100/config`, {
      name: 'second',
      scsi1: 'local:2',
      delete: 'scsi0',
      cipassword: 'hidden',
    });
    expect(report).toMatchObject({ 'dry-run': 1, accepted: 1, complete: 1, blocked: [] });
    expect(report.changes).toHaveLength(1);
    expect(report.changes[0]).toMatchObject({
      document: `nodes/${node.name}/qemu-server/100.conf`,
      change: 'modify',
    });
    expect(report.changes[0]?.diff).toEqual(
      expect.arrayContaining(['-name: first', '+name: second', '+scsi1: local:2', '+cipassword: **********']),
    );
    expect(report.effects).toContain("makes a volume of 2 GiB on storage 'local' (scsi1)");
    expect(report.needs).toContainEqual({
      path: '/storage/local',
      privileges: ['Datastore.AllocateSpace'],
      held: 1,
    });
  });

  test('reports the changes of creating and deleting a VM', async () => {
    const created = await dryRun('POST', `${node.path}/qemu`, { vmid: 'auto', name: 'new', memory: 32 });
    expect(created).toMatchObject({
      accepted: 1,
      complete: 1,
      task: 'qmcreate',
      changes: [{ document: `nodes/${node.name}/qemu-server/101.conf`, change: 'create' }],
    });
    expect(created.changes[0]?.diff).toEqual(expect.arrayContaining(['+name: new', '+memory: 32']));
    const removed = await dryRun('DELETE', `${node.path}/qemu/100`);
    expect(removed).toMatchObject({ accepted: 1, complete: 1, changes: [{ change: 'delete' }] });
    expect(removed.effects).toEqual([expect.stringMatching(/^removes the volume 'local:100\/vm-100-disk-0/)]);
  });

  test('marks the report of a VM start as incomplete and blocks the reset of a stopped VM', async () => {
    expect(await dryRun('POST', `${node.path}/qemu/100/status/start`)).toMatchObject({
      accepted: 1,
      complete: 0,
      task: 'qmstart',
      effects: [`Starts the virtual machine (POST ${node.path}/qemu/100/status/start)`],
      needs: [{ path: '/vms/100', privileges: ['VM.PowerMgmt'], held: 1 }],
    });
    expect(await dryRun('POST', `${node.path}/qemu/100/status/reset`)).toMatchObject({
      accepted: 0,
      blocked: [{ message: 'VM 100 not running' }],
    });
  });

  test('reports the changed documents and side effects for pools, realms, jobs, storages and sessions', async () => {
    const changed = async (verb: Verb, path: string, parameters: Parameters = {}) => {
      const report = await dryRun(verb, path, parameters);
      expect(report).toMatchObject({ accepted: 1, complete: 1 });
      return report.changes.map(({ document, change }) => `${change} ${document}`);
    };
    expect(await changed('POST', '/pools', { poolid: 'p1' })).toEqual(['modify user.cfg']);
    const ldap = {
      type: 'ldap',
      server1: '127.0.0.1',
      base_dn: 'dc=x',
      user_attr: 'uid',
      password: 'pw-9876',
    };
    expect(await changed('POST', '/access/domains', { realm: 'corp', ...ldap })).toEqual(
      expect.arrayContaining(['modify domains.cfg', 'create priv/realm/corp.pw']),
    );
    const job = { realm: 'pve', schedule: 'daily' };
    expect(await changed('POST', '/cluster/jobs/realm-sync/j1', job)).toEqual(['modify jobs.cfg']);
    const storage = await dryRun('POST', '/storage', {
      storage: 's1',
      type: 'dir',
      path: join(node.dataDir, 'storage/dry'),
    });
    expect(storage).toMatchObject({ accepted: 1, changes: [{ document: 'storage.cfg' }] });
    expect(storage.effects).toEqual([
      "records the file system of 's1'",
      expect.stringContaining("'s1' works on this node"),
    ]);
    expect(existsSync(join(node.dataDir, 'storage/dry'))).toBe(false);
    const ended = await dryRun('DELETE', '/access/sessions/current');
    expect(ended.changes).toMatchObject([{ document: 'priv/sessions.cfg' }]);
    expect(await admin.get('/access/sessions')).toContainEqual(expect.objectContaining({ current: 1 }));
    expect(JSON.stringify(await dryRun('POST', '/access/domains', { realm: 'corp', ...ldap }))).not.toContain(
      '9876',
    );
    const missing = await dryRun('DELETE', '/pools/none');
    expect(missing).toMatchObject({ accepted: 0, blocked: [{ code: 'not-found' }] });
  });

  test('reports the changed documents for users and options without revealing secrets', async () => {
    const user = await dryRun('POST', '/access/users', { userid: 'new@pve', password: 'secret-9876' });
    expect(user).toMatchObject({ accepted: 1, complete: 1 });
    expect(user.changes.map((change) => change.document)).toContain('user.cfg');
    expect(JSON.stringify(user)).not.toContain('secret-9876');
    expect(await dryRun('PUT', '/cluster/options', { description: 'dry' })).toMatchObject({
      changes: [{ document: 'datacenter.cfg', diff: expect.arrayContaining(['+description: dry']) }],
    });
  });

  test('reports missing permissions, invalid parameters and state conflicts as blocking', async () => {
    expect(await dryRun('PUT', `${node.path}/qemu/100/config`, { name: 'x' }, unprivileged)).toMatchObject({
      accepted: 0,
      blocked: [{ code: 'forbidden', message: expect.stringContaining('/vms/100') }],
      needs: expect.arrayContaining([expect.objectContaining({ path: '/vms/100', held: 0 })]),
      changes: [],
    });
    expect(await dryRun('POST', `${node.path}/qemu`, { vmid: 100 })).toMatchObject({
      accepted: 0,
      blocked: [{ code: 'exists' }],
    });
    expect(await dryRun('POST', `${node.path}/qemu`, { vmid: 5, colour: 'blue' })).toMatchObject({
      blocked: [{ code: 'parameter', errors: { vmid: expect.any(String), colour: expect.any(String) } }],
    });
    expect(await dryRun('DELETE', '/nodes/nowhere/qemu/100')).toMatchObject({
      blocked: [{ code: 'not-found' }],
    });
  });

  test('is rejected on GET requests and when its value is not a boolean', async () => {
    const getResponse = await admin.request('GET', '/version', { 'dry-run': 1 });
    expect(getResponse.status).toBe(400);
    const wrong = await admin.request('PUT', '/cluster/options', { description: 'x', 'dry-run': 'maybe' });
    expect([wrong.status, jsonOf(wrong).errors]).toEqual([
      400,
      { 'dry-run': "type check ('boolean') failed - got 'maybe'" },
    ]);
  });
});

describe('vmid=auto', () => {
  test('assigns distinct VMIDs to 20 concurrent requests and returns each VMID in its response', async () => {
    const results = await Promise.all(
      Array.from({ length: 20 }, async () => {
        const answer = await admin.request('POST', `${node.path}/qemu`, { vmid: 'auto', memory: 16 });
        expect(answer.status).toBe(200);
        return jsonOf<string>(answer) as { data: string; assigned?: { vmid: number } };
      }),
    );
    for (const { data, assigned } of results) {
      expect(data.split(':')[6]).toBe(String(assigned?.vmid));
      expect((await admin.waitForTask(data)).exitstatus).toBe('OK');
    }
    expect(new Set(results.map((result) => result.assigned?.vmid)).size).toBe(20);
  });

  test('assigns the VMID of a clone from the next-id range', async () => {
    await admin.call('PUT', '/cluster/options', { 'next-id': 'lower=5000' });
    const answer = await admin.request('POST', `${node.path}/qemu/100/clone`, { newid: 'auto', full: 1 });
    const { data, assigned } = jsonOf<string>(answer) as { data: string; assigned?: object };
    expect(assigned).toEqual({ newid: 5000 });
    expect((await admin.waitForTask(data)).exitstatus).toBe('OK');
    expect(await admin.get(`${node.path}/qemu/5000/config`)).toMatchObject({ name: 'Copy-of-VM-first' });
  });

  test('is rejected in the path of other methods and for a user without permissions', async () => {
    expect((await admin.request('POST', `${node.path}/qemu/auto/status/start`)).status).toBe(400);
    expect((await unprivileged.request('POST', `${node.path}/qemu`, { vmid: 'auto' })).status).toBe(403);
  });
});

describe('Prefer: wait', () => {
  const auditor = (name: string) => ({ path: '/', users: `${name}@pve`, roles: 'PVEAuditor' });
  const openConsole = async () => (await admin.call<{ upid: string }>('POST', `${node.path}/termproxy`)).upid;
  const taskPath = (upid: string) => `${node.path}/tasks/${encodeURIComponent(upid)}`;
  const statusOf = (upid: string, seconds: number, session = admin) =>
    session.client.send(`/api2/json${taskPath(upid)}/status`, {
      headers: { ...session.headers, Prefer: `wait=${seconds}` },
    });

  test('reports a running task after the wait, and a task that ends as soon as it does', async () => {
    const upid = await openConsole();
    const patient = statusOf(upid, 20);
    const startedAt = performance.now();
    expect(jsonOf(await statusOf(upid, 1)).data).toMatchObject({ status: 'running' });
    expect(performance.now() - startedAt).toBeGreaterThan(900);
    await admin.call('DELETE', taskPath(upid));
    expect(jsonOf(await patient).data).toMatchObject({ status: 'stopped', exitstatus: expect.any(String) });
    expect(performance.now() - startedAt).toBeLessThan(19_000);
  });

  test.each([
    ['permission', 'revoked', () => admin.call('PUT', '/access/acl', { ...auditor('revoked'), delete: 1 })],
    ['account', 'removed', () => admin.call('DELETE', '/access/users/removed@pve')],
  ])('withholds the result from a user whose %s is removed during the wait', async (_what, name, revoke) => {
    await admin.call('POST', '/access/users', { userid: `${name}@pve`, password: 'audit-1234' });
    await admin.call('PUT', '/access/acl', auditor(name));
    const session = await logIn(node.url, `${name}@pve`, 'audit-1234');
    onTestFinished(() => session.close());
    const upid = await openConsole();
    const waiting = statusOf(upid, 20, session);
    expect((await statusOf(upid, 1, session)).status).toBe(200);
    await revoke();
    await admin.call('DELETE', taskPath(upid));
    expect((await waiting).body.toString()).not.toContain('exitstatus');
  });

  test('refuses a user who may not see the task without waiting for its end', async () => {
    const upid = await openConsole();
    expect((await statusOf(upid, 20, unprivileged)).status).toBe(403);
    expect(await admin.get(`${taskPath(upid)}/status`)).toMatchObject({ status: 'running' });
    await admin.call('DELETE', taskPath(upid));
  });
});

describe('Idempotency-Key', () => {
  const send = (key: string, parameters: Parameters) =>
    admin.client.send(`/api2/json${node.path}/qemu`, {
      method: 'POST',
      headers: {
        ...admin.headers,
        'Content-Type': 'application/x-www-form-urlencoded',
        'Idempotency-Key': key,
      },
      body: new URLSearchParams(parameters as Record<string, string>).toString(),
    });

  test('returns the first response for a repeated request, even after a node restart', async () => {
    const [first, second] = await Promise.all([
      send('create-1', { vmid: 'auto', name: 'once' }),
      send('create-1', { vmid: 'auto', name: 'once' }),
    ]);
    expect(first.status).toBe(200);
    expect(second.body.toString()).toBe(first.body.toString());
    await admin.waitForTask(jsonOf<string>(first).data);
    await node.down();
    await node.up();
    expect((await send('create-1', { vmid: 'auto', name: 'once' })).body.toString()).toBe(
      first.body.toString(),
    );
    const guests = await admin.get<{ name: string }[]>(`${node.path}/qemu`);
    expect(guests.filter((guest) => guest.name === 'once')).toHaveLength(1);
    const other = await send('create-1', { vmid: 'auto', name: 'twice' });
    expect([other.status, other.reason]).toEqual([
      400,
      expect.stringContaining('this Idempotency-Key was used for a different call'),
    ]);
  });

  test('allows the key of a failed request to be reused and rejects a malformed key', async () => {
    expect((await send('create-2', { vmid: '100' })).status).toBe(500);
    expect((await send('create-2', { vmid: '7000' })).status).toBe(200);
    expect((await send('a key', { vmid: '7001' })).status).toBe(400);
  });
});
