/** Tests the logs, the system report and the timeline of a running node. test/lab/journal.test.ts covers journald. */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { ResultOf } from '@ryokan/api/method.ts';
import type { nodeAccessLog, nodeAccessLogStats } from '@ryokan/api/methods/node/logs.ts';
import type { clusterTimeline } from '@ryokan/api/methods/node/timeline.ts';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type ApiSession, logIn } from '../../support/node/api-session.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';

type Timeline = ResultOf<typeof clusterTimeline>;

const secret = 'SECRET-value';
let node: TestNode;
let admin: ApiSession;
let limited: ApiSession;

beforeAll(async () => {
  node = await startNode();
  admin = await node.admin();
  await admin.run('POST', `${node.path}/qemu`, { vmid: 100, name: 'mine', memory: 64 });
  await admin.run('POST', `${node.path}/qemu`, { vmid: 101, name: 'not-for-everyone', memory: 64 });
  await admin.call('PUT', `${node.path}/qemu/100/config`, {
    memory: 128,
    cipassword: secret,
    description: secret,
  });
  await admin.call('PUT', '/cluster/options', {
    http_proxy: `http://user:${secret}@127.0.0.1:9`,
    description: secret,
  });
  await admin.call('POST', '/access/users', { userid: 'limited@pve', password: secret, comment: secret });
  for (const path of ['/vms/100', node.path])
    await admin.call('PUT', '/access/acl', { path, roles: 'PVEAuditor', users: 'limited@pve' });
  limited = await logIn(node.url, 'limited@pve', secret);
});
afterAll(async () => {
  limited?.close();
  await node?.stop();
});

test('the report has the configuration without secrets, and only the guests that the caller may see', async () => {
  const { stdout } = await node.cli('pvereport');
  expect(stdout).toMatch(
    /==== info about virtual guests ====\n\n# cat \S+100\.conf\n(.+\n)*cipassword: \*\*\*\n/,
  );
  expect(stdout).toContain('http://***@127.0.0.1:9');
  expect(stdout).toContain('not-for-everyone');
  expect(stdout).not.toContain(secret);
  const partial = await limited.get<string>(`${node.path}/report`);
  expect(partial).toContain('name: mine');
  expect(partial).not.toMatch(/not-for-everyone|datacenter\.cfg/);
});

test('the timeline of a guest joins its tasks, changes and HA decisions, and survives a restart', async () => {
  await admin.call('POST', '/cluster/ha/resources', { sid: 'vm:100', state: 'stopped' });
  const printed = async () => (await node.cli('ryokan', 'timeline', '100', '--since', '1h')).stdout;
  await expect.poll(printed, { timeout: 60_000, interval: 500 }).toContain("adding new service 'vm:100'");
  await node.down();
  await node.up();
  admin = await node.admin();
  const text = await printed();
  // The config is created just before its task starts, which may be in the same second or in the next.
  for (const first of ['qmcreate 100: OK', 'VM 100 was created'])
    expect(text).toMatch(new RegExp(`${first}.*VM 100 was changed \\(admin@pve\\).*adding new`, 's'));
  expect(text).toMatch(/ -memory: 64\n.* \+memory: 128\n/s);
  expect(text).not.toContain('not-for-everyone');
});

test('the timeline of the cluster has no secrets, and only what the caller may see', async () => {
  const all = JSON.stringify(await admin.get<Timeline>('/cluster/timeline'));
  expect(all).toMatch(/user\.cfg was changed.*datacenter\.cfg.*not-for-everyone/);
  expect(all).not.toContain(secret);
  const { entries } = await limited.get<Timeline>('/cluster/timeline', { kind: 'config' });
  expect(new Set(entries.map(({ vmid }) => vmid))).toEqual(new Set([100]));
});

test('the access log lists and counts requests, and stores no secret from a query', async () => {
  const path = `${node.path}/qemu/100/vncwebsocket`;
  await expect(limited.get(path, { port: 5900, vncticket: secret, [secret]: 1 })).rejects.toThrow();
  const filter = { 'auth-id': 'limited@pve', 'min-status': 400 };
  const { entries } = await admin.get<ResultOf<typeof nodeAccessLog>>(`${node.path}/access-log`, filter);
  expect(entries).toMatchObject([
    { method: 'GET', uri: `/api2/json${path}?port=***&vncticket=***`, status: 403 },
  ]);
  const stats = await admin.get<ResultOf<typeof nodeAccessLogStats>>(`${node.path}/access-log/stats`, filter);
  expect(stats['path-groups'].rows).toMatchObject([
    { key: '/api2/json/nodes/{node}/qemu/{vmid}/vncwebsocket', requests: 1 },
  ]);
  expect(await readFile(join(node.dataDir, 'log/access/access-1.jsonl'), 'utf8')).not.toContain(secret);
});

test.skipIf(existsSync('/run/systemd/system'))(
  'without systemd, the system log is the log of the daemon',
  async () => {
    const { stdout } = await node.cli('ryokan', 'log', '--unit', 'pve-ha-crm', '--search', 'ADDING NEW');
    expect(stdout).toMatch(/^[\d :-]+ ryokan: adding new service 'vm:100'/);
    const rows = await admin.get<{ n: number }[]>(`${node.path}/syslog`, { start: 1, limit: 2 });
    expect(rows.map(({ n }) => n)).toEqual([2, 3]);
  },
);
