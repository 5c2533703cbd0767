/** Tests what a new node asks for: the destination of alerts, and the storing of the node recovery key. */
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { nodeCall } from '../../../packages/installer/src/first-boot/context.ts';
import { firstBoot } from '../../../packages/installer/src/first-boot/first-boot.ts';
import type { FirstBootState } from '../../../packages/installer/src/first-boot/state.ts';
import { catalog } from '../../../packages/server/src/config-store/catalog/catalog.ts';
import { openSqliteStore } from '../../../packages/server/src/config-store/sqlite/store.ts';
import { dataPaths } from '../../../packages/server/src/host/paths.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import {
  httpReceiver,
  mailReceiver,
} from '../../../packages/server/src/notifications/testing/notification-testbed.ts';
import { type ApiSession, logIn } from '../../support/node/api-session.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';

const base = '/cluster/notifications';
let node: TestNode;
let admin: ApiSession;

beforeAll(async () => {
  node = await startNode();
  admin = await node.admin();
});
afterAll(() => node?.stop());

const status = () => admin.get(`${base}/alerts`);
const setUp = (...args: string[]) => node.cli('ryokan', 'notification', 'setup', ...args);

test('has issued the node recovery key before any backup, and keeps it out of the log', async () => {
  const store = openSqliteStore(dataPaths(node.dataDir).configDb);
  const issued = catalog.unclaimedRecoveryKey.read(store)?.key;
  await store.close();
  const { key } = JSON.parse((await node.cli('vzdump', 'recovery-key', '--output-format', 'json')).stdout);
  expect(key).toBe(issued);
  const found = await run('grep', ['-rlF', '-f', '-', join(node.dataDir, 'log')], {
    input: `${key}\n`,
    okCodes: [0, 1],
  });
  expect(found.stdout).toBe('');
});

test.skipIf(existsSync('/usr/sbin/sendmail'))('adds no target whose test message is refused', async () => {
  const chat = await httpReceiver();
  chat.reply.status = 404;
  await expect(setUp('slack', '--url', `${chat.url}/hook`)).rejects.toThrow('404');
  await expect(setUp('slack', '--url', `${chat.url}/hook`, '--server', 'mail')).rejects.toThrow(
    'does not use',
  );
  await expect(node.cli('ryokan', 'notification', 'confirm', 'mail-to-root')).rejects.toThrow(
    'no test message',
  );
  chat.received.length = 0;
  await setUp('slack', '--url', `${chat.url}/hook`, '--dry-run', '1').catch(() => {});
  expect(chat.received).toEqual([]);
  expect(await status()).toEqual({ status: 'unreachable', targets: [] });
  expect(await admin.get(`${base}/targets`)).toMatchObject([{ name: 'mail-to-root' }]);
});

test.skipIf(existsSync('/usr/sbin/sendmail'))(
  'routes alerts to email, and asks again when the recipient changes',
  async () => {
    const mail = await mailReceiver();
    const options = ['--server', '127.0.0.1', '--port', String(mail.values.port), '--mode', 'insecure'];
    const { stdout } = await setUp('smtp', '--mailto', 'it@example.com', ...options);
    expect(stdout).toContain("run 'ryokan notification confirm email'");
    expect(mail.lines).toContain('RCPT TO:<it@example.com>');
    await setUp('smtp', '--mailto', 'it@example.com', ...options);
    expect(await status()).toEqual({ status: 'unconfirmed', targets: ['email'] });
    const findings = async () => JSON.stringify(await admin.call('POST', '/cluster/health/refresh'));
    expect(await findings()).toContain('notification-unconfirmed');

    await node.cli('ryokan', 'notification', 'confirm', 'email');
    expect(await status()).toEqual({ status: 'confirmed', targets: ['email'] });
    expect(await admin.get(`${base}/matchers/default-matcher`)).toMatchObject({ target: ['email'] });

    await admin.call('PUT', `${base}/endpoints/smtp/email`, { mailto: 'other@example.com' });
    expect(await status()).toMatchObject({ status: 'unconfirmed' });
  },
);

test('takes the destination from the installer, and leaves a disabled default matcher alone', async () => {
  await admin.call('PUT', `${base}/matchers/default-matcher`, { disable: 1 });
  const push = await httpReceiver();
  const state: FirstBootState = {
    alerts: { answers: { type: 'ntfy', url: `${push.url}/topic`, token: 'tk_secret' }, isConfirmed: true },
  };
  const file = join(node.dataDir, 'first-boot.json');
  writeFileSync(file, JSON.stringify(state));
  const context = {
    run,
    call: nodeCall(dataPaths(node.dataDir)),
    log() {},
    nowMs: Date.now,
    sleep: () => Promise.reject(new Error('no retry')),
  };
  await firstBoot(context, file, async () => {});
  expect(push.received[0]).toMatchObject({ url: '/topic', headers: { authorization: 'Bearer tk_secret' } });
  expect(await status()).toEqual({ status: 'confirmed', targets: ['ntfy'] });
  expect(await admin.get(`${base}/matchers/default-matcher`)).toMatchObject({ disable: 1 });
  expect(existsSync(file)).toBe(false);
});

test('does not let an auditor set up or confirm a target', async () => {
  await admin.call('POST', '/access/users', { userid: 'ann@pve', password: 'long enough' });
  await admin.call('PUT', '/access/acl', { path: '/', roles: 'PVEAuditor', users: 'ann@pve' });
  const ann = await logIn(node.url, 'ann@pve', 'long enough');
  for (const verb of ['POST', 'PUT'] as const)
    await expect(ann.call(verb, `${base}/alerts`, { target: 'ntfy' })).rejects.toThrow(
      'Permission check failed',
    );
});
