/** Tests notifications on a running node, against a real ntfy server and a mock receiver. */
import { existsSync } from 'node:fs';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { writeQueued } from '../../../packages/server/src/notifications/queue.ts';
import { httpReceiver } from '../../../packages/server/src/notifications/testing/notification-testbed.ts';
import { type ApiSession, logIn } from '../../support/node/api-session.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import { findNtfy, startNtfy } from '../../support/node/ntfy.ts';
import { waitFor } from '../../support/node/wait.ts';

const ntfyProgram = await findNtfy();
const base = '/cluster/notifications';
let node: TestNode;
let admin: ApiSession;

beforeAll(async () => {
  node = await startNode();
  admin = await node.admin();
});
afterAll(() => node?.stop());

const history = (target: string) =>
  admin.get<{ id: string; status: string; type: string }[]>(`${base}/history?target=${target}`);
const warnings = async () => (await admin.get<{ id: string }[]>(`${node.path}/warnings`)).map(({ id }) => id);
/** A change of the configuration makes the daemon process the outbox without waiting for its timer. */
const touch = (name: string) =>
  admin.call('PUT', `${base}/endpoints/webhook/${name}`, { comment: 'changed' });

test.skipIf(existsSync('/usr/sbin/sendmail'))(
  'reports that the built-in target has no sendmail',
  async () => {
    const { stdout } = await node.cli('ryokan', 'notification', 'list', '--output-format', 'json');
    expect(JSON.parse(stdout)).toMatchObject([
      { name: 'mail-to-root', problem: expect.stringContaining('sendmail') },
    ]);
  },
);

test.skipIf(!ntfyProgram)('delivers a test and a long Japanese message to ntfy', async () => {
  const ntfy = await startNtfy(ntfyProgram ?? '');
  onTestFinished(ntfy.stop);
  const options = ['--webhook-url', `${ntfy.url}/hidden-topic`, '--subscribe', '0'];
  await node.cli('ryokan', 'notification', 'add', 'ntfy', 'phone', ...options);
  await node.cli('ryokan', 'notification', 'test', 'phone');
  const event = {
    severity: 'error',
    time: Date.now(),
    fields: {},
    subject: '旅館 "web"',
    text: '旅館\n'.repeat(2000),
  } as const;
  await writeQueued(node.dataDir, { target: 'phone', event });
  await touch('phone');
  await waitFor(async () => (await ntfy.messages('hidden-topic')).length === 2, {
    what: 'both messages',
    timeout: 60,
  });
  expect(await ntfy.messages('hidden-topic')).toMatchObject([
    { title: 'Test notification' },
    { title: event.subject, priority: 5, message: expect.stringMatching(/^旅館\n.*…$/s) },
  ]);
  const stored = await admin.get(`${base}/endpoints/webhook/phone`);
  expect(stored).toMatchObject({ secret: ['name=path'] });
  const { stdout: audit } = await node.cli('ryokan', 'audit', 'list', '--output-format', 'json');
  expect(audit).toContain('presets');
  expect(JSON.stringify([stored, audit, await history('phone')])).not.toContain('hidden-topic');
});

test('routes a failed backup through a nested matcher, warns of the rejection, and sends it again', async () => {
  const server = await httpReceiver();
  server.reply.status = 403;
  await admin.call('POST', `${base}/endpoints/webhook`, {
    name: 'hook',
    url: server.url,
    method: 'post',
    body: btoa('{{ title }}'),
  });
  const isBackup = { match: { type: 'field', field: 'type', values: ['vzdump'] } };
  const isInfo = { match: { type: 'severity', severities: ['info'] } };
  const expression = JSON.stringify({ 'all-of': [isBackup, { not: isInfo }] }, null, 2);
  await admin.call('POST', `${base}/matchers`, { name: 'problems', target: 'hook', expression });
  await node.cliWith({ okCodes: [0, 1, 2, 255] }, 'vzdump', '--all', '1', '--storage', 'local');
  await touch('hook');
  const failed = await waitFor(
    async () => (await history('hook')).find(({ status }) => status === 'failed'),
    { what: 'the failure', timeout: 60 },
  );
  expect(await warnings()).toContain('notification-undelivered-hook');
  server.reply.status = 200;
  await node.cli('ryokan', 'notification', 'retry', failed.id);
  await waitFor(async () => (await history('hook'))[0]?.status === 'delivered', {
    what: 'the delivery',
    timeout: 60,
  });
  expect(server.received.map(({ body }) => body)).toEqual(
    Array(2).fill(expect.stringContaining('Backup on')),
  );
  expect(await warnings()).not.toContain('notification-undelivered-hook');
  expect((await node.cli('ryokan', 'notification', 'history')).stdout).toContain('delivered');
});

test('keeps a user without Sys.Modify from sending to the node itself or reading the history', async () => {
  const server = await httpReceiver();
  await admin.call('POST', '/access/roles', {
    roleid: 'notifier',
    privs: 'Mapping.Modify,Sys.AccessNetwork',
  });
  await admin.call('POST', '/access/users', { userid: 'ops@pve', password: 'a-long-password' });
  await admin.call('PUT', '/access/acl', { path: '/', roles: 'notifier', users: 'ops@pve' });
  const ops = await logIn(node.url, 'ops@pve', 'a-long-password');
  onTestFinished(() => ops.close());
  const gotify = { name: 'push', server: server.url, token: 'hidden-token' };
  expect((await ops.request('POST', `${base}/endpoints/gotify`, gotify)).status).toBe(403);
  expect((await ops.request('GET', `${base}/history`)).status).toBe(403);
  await admin.call('POST', `${base}/endpoints/gotify`, gotify);
  expect(await ops.get(`${base}/endpoints/gotify`)).toEqual([
    { name: 'push', server: server.url, origin: 'user-created' },
  ]);
  await ops.call('POST', `${base}/targets/push/test`);
  expect(server.received).toMatchObject([{ url: '/message' }]);
});
