/** Tests delivery, retries, the history and the health checks against mock servers. */
import { mkdir, readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { requireSection } from './config.ts';
import { removeSection } from './edit.ts';
import { notificationTargetsCheck } from './health.ts';
import { retryDelivery, sendTest } from './outbox.ts';
import { httpReceiver, mailReceiver, notificationTestbed } from './testing/notification-testbed.ts';

async function withWebhook() {
  const [bed, server] = await Promise.all([notificationTestbed(), httpReceiver()]);
  await bed.add('webhook', 'hook', { url: server.url, method: 'post', body: btoa('{{title}}') });
  return { bed, server };
}

test('keeps an email while the mail server is busy, then logs in and delivers it', async () => {
  const [bed, mail] = await Promise.all([notificationTestbed(), mailReceiver()]);
  await bed.add('smtp', 'office', {
    ...mail.values,
    mailto: ['it@example.com'],
    username: 'me',
    password: 'secret',
  });
  expect(bed.store.get('notifications.cfg')?.text).not.toContain('secret');
  mail.replies.set('MAIL FROM', '451 try later');
  await bed.notify({ subject: 'バックアップ' });
  await bed.flush();
  expect(await bed.history()).toMatchObject([{ status: 'pending', error: expect.stringContaining('451') }]);
  mail.replies.clear();
  await bed.flush(20);
  expect(await bed.history()).toMatchObject([{ status: 'delivered', attempts: 2 }]);
  expect(await readdir(join(bed.root, 'outbox'))).toEqual([]);
  expect(mail.lines).toContain('RCPT TO:<it@example.com>');
  expect(mail.lines).toContain(`AUTH PLAIN ${btoa('\0me\0secret')}`);
  expect(mail.lines.join('\n')).toMatch(/Subject: =\?UTF-8\?/);
});

test('does not repeat a rejected login', async () => {
  const [bed, mail] = await Promise.all([notificationTestbed(), mailReceiver()]);
  await bed.add('smtp', 'office', {
    ...mail.values,
    mailto: ['it@example.com'],
    username: 'me',
    password: 'x',
  });
  mail.replies.set('AUTH', '535 wrong password');
  await bed.notify();
  await bed.flush();
  await bed.flush(3600);
  expect(await bed.history()).toMatchObject([{ status: 'failed', attempts: 1 }]);
  expect(mail.lines.filter((line) => line.startsWith('AUTH'))).toHaveLength(1);
});

test('reports a refused recipient, and repeats the email only for a deferred one', async () => {
  const [bed, mail] = await Promise.all([notificationTestbed(), mailReceiver()]);
  const mailto = ['ok@example.com', 'gone@example.com', 'full@example.com'];
  await bed.add('smtp', 'office', { ...mail.values, mailto });
  mail.replies.set('gone@', '550 no such user').set('full@', '452 mailbox full');
  await bed.notify();
  await bed.flush();
  mail.replies.delete('full@');
  await bed.flush(20);
  expect(mail.lines.filter((line) => line.startsWith('RCPT'))).toEqual(
    [...mailto, 'full@example.com'].map((address) => `RCPT TO:<${address}>`),
  );
  expect(await bed.history()).toMatchObject([
    { status: 'delivered', recipients: ['full@example.com'] },
    { status: 'failed', recipients: ['gone@example.com'] },
  ]);
  expect(await bed.findings()).toMatchObject([{ evidence: expect.stringContaining('550 no such user') }]);
  const sender = { store: bed.store, paths: bed };
  await expect(sendTest(sender, requireSection(bed.store, 'smtp', 'office'), 'one')).rejects.toThrow('gone@');
});

test('retries at growing intervals, reports the delay, and gives up after two days', async () => {
  const { bed, server } = await withWebhook();
  server.reply.status = 503;
  await bed.notify();
  for (let seconds = 0; seconds <= 300; seconds += 20) await bed.flush(seconds);
  // At 0, 20, 60, 140 and 300 s.
  expect(server.received).toHaveLength(5);
  expect(await bed.findings(300)).toEqual([]);
  expect(await bed.findings(700)).toMatchObject([
    { id: 'notification-undelivered-hook', severity: 'warning' },
  ]);
  await bed.flush(49 * 3600);
  expect(await bed.history()).toMatchObject([{ status: 'failed', attempts: 6, 'can-retry': 1 }]);
});

test('holds back all messages for as long as the server asks, then sends them in order', async () => {
  const { bed, server } = await withWebhook();
  Object.assign(server.reply, { status: 429, headers: { 'retry-after': '90' } });
  for (const time of [3, 1, 2]) await bed.notify({ subject: String(time), time: Date.now() + time * 60_000 });
  await bed.flush();
  server.reply.status = 204;
  await bed.flush(80);
  expect(server.received).toHaveLength(1);
  await bed.flush(100);
  expect(server.received.map(({ body }) => body)).toEqual(['1', '1', '2', '3']);
});

test('fails at once on a permanent error, and can send the message again', async () => {
  const { bed, server } = await withWebhook();
  server.reply.status = 404;
  await bed.notify();
  await bed.flush();
  await bed.flush(3600);
  expect(server.received).toHaveLength(1);
  expect(await bed.findings()).toHaveLength(1);
  const [{ id = '' } = {}] = await bed.history();
  server.reply.status = 200;
  await retryDelivery(bed.root, id);
  await expect(retryDelivery(bed.root, id)).rejects.toThrow('does not exist');
  await bed.flush(3600);
  expect(await bed.history()).toMatchObject([{ id, status: 'delivered' }]);
  expect(await bed.findings()).toEqual([]);
});

test('records the failure if the target was removed in the meantime', async () => {
  const { bed } = await withWebhook();
  await bed.notify();
  await bed.change('matcher', 'default-matcher', {}, ['target']);
  await removeSection(bed.store, 'webhook', 'hook', 'test');
  await bed.flush();
  expect(await bed.history()).toMatchObject([
    { status: 'failed', error: expect.stringContaining('not exist') },
  ]);
});

test('delivers past unreadable files and a damaged history, and reports the files', async () => {
  const { bed, server } = await withWebhook();
  await mkdir(join(bed.root, 'outbox', '0-folder.json'), { recursive: true });
  await mkdir(join(bed.root, 'notifications'));
  for (const [name, text] of Object.entries({
    'outbox/0-cut.json': '{"tar',
    'outbox/0-null.json': 'null',
    'notifications/history.json': '[',
  }))
    await writeFile(join(bed.root, name), text);
  expect(await bed.history()).toContainEqual(expect.objectContaining({ id: 'history', status: 'unknown' }));
  await bed.notify();
  await bed.flush();
  expect(server.received).toHaveLength(1);
  expect((await bed.history()).map(({ status }) => status)).toEqual([
    'unknown',
    'unknown',
    'unknown',
    'delivered',
  ]);
  expect(await bed.findings()).toMatchObject([{ id: 'notification-unreadable' }]);
});

test('a silent target delays no other target, and overlapping rounds send nothing twice', async () => {
  const { bed, server: slow } = await withWebhook();
  const quick = await httpReceiver();
  await bed.add('webhook', 'quick', { url: quick.url, method: 'get' });
  let release = () => {};
  slow.reply.gate = new Promise((resolve) => {
    release = resolve;
  });
  await bed.notify();
  const rounds = [bed.flush(), bed.flush(), bed.flush()];
  await vi.waitUntil(() => quick.received.length > 0, { timeout: 20_000 });
  release();
  await Promise.all(rounds);
  expect([slow.received.length, quick.received.length]).toEqual([1, 1]);
});

test('warns about a target that cannot work, unless another target gets the same notifications', async () => {
  const [bed, server] = await Promise.all([notificationTestbed(), httpReceiver()]);
  const check = notificationTargetsCheck(bed.store);
  expect(await check.run()).toMatchObject([{ id: 'notification-no-target' }]);
  // Without a recipient, the target is unusable whether or not this machine has sendmail.
  await bed.add('sendmail', 'local', {});
  expect(await check.run()).toMatchObject([{ id: 'notification-target-local', severity: 'warning' }]);
  await bed.add('webhook', 'hook', { url: server.url, method: 'get' });
  expect(await check.run()).toMatchObject([{ id: 'notification-target-local', severity: 'info' }]);
  await bed.change('sendmail', 'local', { disable: true });
  expect(await check.run()).toEqual([]);
});

test('names the users without an address in the history and in a finding', async () => {
  const [bed, mail] = await Promise.all([notificationTestbed(), mailReceiver()]);
  const users = { 'mailto-user': ['root@pam', 'gone@pve'] };
  await bed.add('smtp', 'office', { ...mail.values, mailto: ['it@example.com'], ...users });
  await bed.notify();
  await bed.flush();
  const names = expect.stringContaining('root@pam, gone@pve');
  expect(await bed.history()).toMatchObject([{ status: 'delivered', error: names }]);
  const check = notificationTargetsCheck(bed.store);
  expect(await check.run()).toMatchObject([{ id: 'notification-users-office', severity: 'warning' }]);
  await bed.change('smtp', 'office', {}, ['mailto-user']);
  expect(await check.run()).toEqual([]);
});

test.each([
  [{ 'match-field': ['exact:typ=vzdump'] }, "field 'typ'"],
  [{ 'match-field': ['exact:type=vzdump, backup'] }, "type 'backup'"],
  [
    { expression: '{"not":{"any-of":[{"match":{"type":"field","field":"host","regex":"a"}}]}}' },
    "field 'host'",
  ],
  [{ expression: '{"match":{"type":"field","field":"type","values":["fence"]}}' }, "type 'fence'"],
  [{ 'match-field': ['exact:type=health,system-mail', 'regex:type=^he', 'job-id=any'] }, undefined],
])('warns of a misspelled name in the matcher %j', async (rules, name) => {
  const { bed } = await withWebhook();
  await bed.change('matcher', 'default-matcher', rules, ['mode']);
  expect(await notificationTargetsCheck(bed.store).run()).toMatchObject(
    name ? [{ severity: 'warning', evidence: expect.stringContaining(name) }] : [],
  );
});
