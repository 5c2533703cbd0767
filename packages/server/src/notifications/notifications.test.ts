/**
 * Tests notification matching and email delivery to a mock mail server, including retries after the server
 * was down.
 */
import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { Section } from '../config-store/documents/section-document.ts';
import { openSqliteStore } from '../config-store/sqlite/store.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { createLogger } from '../host/log.ts';
import { notificationSections, originOf, writePassword, writeSection } from './config.ts';
import { type NotificationEvent, targetsOf } from './match.ts';
import { notify, Outbox } from './outbox.ts';

const event = (changes: Partial<NotificationEvent> = {}): NotificationEvent => ({
  severity: 'error',
  time: new Date(2026, 0, 5, 10).getTime(),
  subject: 'Backup failed',
  text: 'why\n',
  fields: { type: 'vzdump', hostname: 'one' },
  ...changes,
});
const section = (type: string, id: string, ...lines: [string, string][]): Section => ({ type, id, lines });

test.each<[string, [string, string][], boolean]>([
  ['no rule', [], true],
  ['its severity', [['match-severity', 'warning,error']], true],
  ['another severity', [['match-severity', 'info']], false],
  ['a field', [['match-field', 'exact:type=replication,vzdump']], true],
  ['a pattern', [['match-field', 'regex:hostname=^o']], true],
  ['a field that the event does not have', [['match-field', 'regex:job-id=.*']], false],
  ['working hours', [['match-calendar', 'mon..fri 9:00-17:00']], true],
  ['the weekend', [['match-calendar', 'sat,sun']], false],
  [
    'one of two',
    [
      ['match-severity', 'info'],
      ['match-field', 'exact:type=vzdump'],
    ],
    false,
  ],
  [
    'any of two',
    [
      ['mode', 'any'],
      ['match-severity', 'info'],
      ['match-field', 'exact:type=vzdump'],
    ],
    true,
  ],
  [
    'the opposite',
    [
      ['invert-match', '1'],
      ['match-severity', 'info'],
    ],
    true,
  ],
  ['a matcher that is disabled', [['disable', '1']], false],
])('evaluates a matcher for this case: %s', (_what, lines, matches) => {
  const sections = [section('smtp', 'office'), section('matcher', 'a', ['target', 'office'], ...lines)];
  expect(targetsOf(sections, event())).toEqual(matches ? ['office'] : []);
});

test('notifies each target once and skips disabled targets', () => {
  const rules = ['a', 'b'].map((id) => section('matcher', id, ['target', 'office'], ['target', 'off']));
  const targets = [section('smtp', 'office'), section('smtp', 'off', ['disable', '1'])];
  expect(targetsOf([...targets, ...rules], event())).toEqual(['office']);
});

let folder: string;
let store: ConfigStore;
beforeEach(async () => {
  folder = await mkdtemp('/tmp/ryokan-notifications-');
  store = openSqliteStore(join(folder, 'config.db'));
});
afterEach(async () => {
  store.close();
  await rm(folder, { recursive: true });
});

/** Starts a mock SMTP server that accepts every command and records the data it receives. */
function mailServer(port = 0): Promise<{ server: Server; port: number; heard: string[] }> {
  const received: string[] = [];
  const server = createServer((socket) => {
    let isData = false;
    socket.write('220 ready\r\n');
    socket.on('data', (data) => {
      const text = data.toString();
      received.push(text);
      if (isData) {
        if (!text.endsWith('\r\n.\r\n')) return;
        isData = false;
        socket.write('250 taken\r\n');
      } else if (/^EHLO/.test(text)) socket.write('250-mail\r\n250 AUTH PLAIN\r\n');
      else if (/^AUTH/.test(text)) socket.write('235 welcome\r\n');
      else if (/^DATA/.test(text)) {
        isData = true;
        socket.write('354 go on\r\n');
      } else socket.write('250 ok\r\n');
    });
    socket.on('error', () => {});
  });
  return new Promise((resolve) =>
    server.listen(port, '127.0.0.1', () =>
      resolve({ server, port: (server.address() as AddressInfo).port, heard: received }),
    ),
  );
}

test('queues an email while the mail server is down, then authenticates and delivers it', async () => {
  const first = await mailServer();
  const { port } = first;
  await new Promise((resolve) => first.server.close(resolve));
  const values = {
    server: '127.0.0.1',
    port: String(port),
    mode: 'insecure',
    username: 'ryokan',
    'from-address': 'node@example.com',
    mailto: 'it@example.com',
  };
  const target = section('smtp', 'office', ...Object.entries(values));
  await writeSection(store, target, 'test', () => target);
  await writePassword(store, target, 'test', 'secret');
  const all = section('matcher', 'default-matcher', ['target', 'office']);
  await writeSection(store, all, 'test', () => all);
  expect(store.get('notifications.cfg')?.text).not.toContain('secret');
  await notify({ store, paths: { root: folder } }, event({ subject: 'バックアップ', time: Date.now() }));
  const outbox = new Outbox(store, folder, createLogger('test'));
  await outbox.flush();
  expect((await readdir(join(folder, 'outbox'))).length).toBe(1);
  const { server, heard: received } = await mailServer(port);
  await outbox.flush();
  await new Promise((resolve) => server.close(resolve));
  expect(await readdir(join(folder, 'outbox'))).toEqual([]);
  const text = received.join('');
  expect(text).toContain('RCPT TO:<it@example.com>');
  expect(text).toContain(Buffer.from('\0ryokan\0secret').toString('base64'));
  expect(text).toMatch(/Subject: =\?UTF-8\?/);
  // Undelivered messages are dropped after two days.
  await notify({ store, paths: { root: folder } }, event({ time: Date.now() }));
  await outbox.flush(Date.now() + 49 * 3600_000);
  expect(await readdir(join(folder, 'outbox'))).toEqual([]);
});

test('restores the defaults when a modified built-in target is deleted', async () => {
  const [root] = notificationSections(store, 'sendmail');
  expect(root && originOf(root)).toBe('builtin');
  const changed = section('sendmail', 'mail-to-root', ['mailto', 'it@example.com']);
  await writeSection(store, changed, 'test', () => changed);
  expect(notificationSections(store, 'sendmail').map(originOf)).toEqual(['modified-builtin']);
  await writeSection(store, changed, 'test', () => undefined);
  expect(notificationSections(store, 'sendmail').map(originOf)).toEqual(['builtin']);
});
