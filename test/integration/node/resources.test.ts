/**
 * Tests the resource list on a node with many guests. Checks permission filtering and that cached responses
 * are never stale.
 */
import { promisify } from 'node:util';
import { gunzip } from 'node:zlib';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { firstVmid, nodeWithGuests } from '../../../bench/lib/guests.ts';
import { type ApiSession, logIn } from '../../support/node/api-session.ts';
import { jsonOf } from '../../support/node/http-client.ts';
import type { TestNode } from '../../support/node/node.ts';

const count = 300;
const resourcesPath = '/api2/json/cluster/resources';

interface Row {
  readonly id: string;
  readonly type: string;
  readonly vmid?: number;
  readonly name?: string;
  readonly maxmem?: number;
}

let node: TestNode;
let admin: ApiSession;
const sessions: ApiSession[] = [];

beforeAll(async () => {
  node = await nodeWithGuests(count);
  admin = await node.admin();
});
afterAll(async () => {
  for (const session of sessions) session.close();
  await node?.stop();
});

/** Creates and logs in a user with the given roles, keyed by ACL path. */
async function user(name: string, roles: Readonly<Record<string, string>>): Promise<ApiSession> {
  const userid = `${name}@pve`;
  await admin.call('POST', '/access/users', { userid, password: 'secret-of-a-test' });
  for (const [path, role] of Object.entries(roles)) {
    await admin.call('PUT', '/access/acl', { path, roles: role, users: userid });
  }
  const session = await logIn(node.url, userid, 'secret-of-a-test');
  sessions.push(session);
  return session;
}

const rows = (session: ApiSession, type?: string) => session.get<Row[]>('/cluster/resources', { type });
const vmids = (list: readonly Row[]) => list.map((row) => row.vmid).filter((vmid) => vmid !== undefined);

test('lists all resources for an administrator, with type filter, JSON or ExtJS format and gzip', async () => {
  const all = await rows(admin);
  expect(vmids(all).length).toBe(count);
  expect(all.some((row) => row.type === 'node') && all.some((row) => row.type === 'storage')).toBe(true);
  expect(vmids(await rows(admin, 'vm')).length).toBe(count);
  expect((await rows(admin, 'node')).map((row) => row.id)).toEqual([`node/${node.name}`]);

  const extjs = await admin.client.send('/api2/extjs/cluster/resources?type=vm', { headers: admin.headers });
  expect(jsonOf<Row[]>(extjs)).toMatchObject({ success: 1 });
  expect(jsonOf<Row[]>(extjs).data.length).toBe(count);

  for (let attempt = 0; attempt < 2; attempt++) {
    const compressed = await admin.client.send(`${resourcesPath}?type=vm`, {
      headers: { ...admin.headers, 'Accept-Encoding': 'gzip' },
    });
    expect(compressed.headers['content-encoding']).toBe('gzip');
    const text = (await promisify(gunzip)(compressed.body)).toString('utf8');
    expect((JSON.parse(text) as { data: Row[] }).data.length).toBe(count);
  }
});

test('reflects a change in the next response', async () => {
  const names = async () => new Map((await rows(admin, 'vm')).map((row) => [row.vmid, row.name]));
  const before = await names();
  for (const name of ['renamed-once', 'renamed-twice']) {
    await admin.call('PUT', `${node.path}/qemu/${firstVmid}/config`, { name });
    expect((await names()).get(firstVmid)).toBe(name);
    expect((await names()).get(firstVmid + 1)).toBe(before.get(firstVmid + 1));
  }
  // The task ends with a warning because the guest's disk exists only in its config.
  await admin.waitForTask(await admin.call<string>('DELETE', `${node.path}/qemu/${firstVmid + count - 1}`));
  expect((await names()).has(firstVmid + count - 1)).toBe(false);
});

test("filters resources by the user's permissions and applies ACL changes immediately", async () => {
  const singleVmUser = await user('one', { [`/vms/${firstVmid}`]: 'PVEVMUser' });
  expect(vmids(await rows(singleVmUser))).toEqual([firstVmid]);
  const nobody = await user('nobody', {});
  expect(vmids(await rows(nobody))).toEqual([]);
  // A user without permissions sees the node without metrics, even after the list has been built for an
  // administrator.
  expect((await rows(nobody)).find((row) => row.type === 'node')?.maxmem).toBeUndefined();
  expect((await rows(admin)).find((row) => row.type === 'node')?.maxmem).toBeGreaterThan(0);
  const restrictedAdmin = await user('most', { '/': 'PVEAdmin', [`/vms/${firstVmid}`]: 'NoAccess' });
  const seen = vmids(await rows(restrictedAdmin));
  expect(seen).not.toContain(firstVmid);
  expect(seen.length).toBe(vmids(await rows(admin)).length - 1);

  await admin.call('PUT', '/access/acl', { path: '/', roles: 'PVEAdmin', users: 'most@pve', delete: 1 });
  expect(vmids(await rows(restrictedAdmin))).toEqual([]);
  await admin.call('PUT', '/access/acl', { path: '/', roles: 'PVEAuditor', users: 'nobody@pve' });
  expect(vmids(await rows(nobody))).toEqual(vmids(await rows(admin)));
});
