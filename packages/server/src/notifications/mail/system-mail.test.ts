import { appendFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parseSections } from '../../config-store/documents/section-document.ts';
import { mailReceiver, notificationTestbed } from '../testing/notification-testbed.ts';
import { parseMail } from './mime.ts';
import { asksForSystemMail, forwardNewMail } from './system-mail.ts';

const message = (id: string, rest = '\ntext') =>
  `From root@one  Thu Jan  1 10:00:00 2026\nMessage-Id: <${id}>\nSubject: ${id}\n${rest}\n\n`;

test('forwards each new email once, but neither earlier ones nor bounced notifications', async () => {
  const [bed, mail] = await Promise.all([notificationTestbed(), mailReceiver()]);
  await bed.add('smtp', 'office', { ...mail.values, mailto: ['it@example.com'] });
  const mailbox = join(bed.root, 'root');
  const round = async (day = 1) => {
    const now = new Date(2026, 0, day, 11).getTime();
    await forwardNewMail({ store: bed.store, paths: bed, settings: { node: 'one' } }, mailbox, now);
    await bed.flush();
  };
  await writeFile(mailbox, message('earlier'));
  await round();
  await appendFile(mailbox, message('smartd'));
  await round();
  // A mail reader has deleted one message and marked the other.
  await writeFile(
    mailbox,
    message('smartd', 'Status: RO\n\ntext') + message('bounce', `\n${mail.lines.join('\n')}`),
  );
  await round(5);
  await appendFile(mailbox, '\n');
  await round(6);
  expect(await bed.history()).toMatchObject([
    { type: 'system-mail', subject: 'smartd', status: 'delivered' },
  ]);
});

test.each([
  'Subject: =?UTF-8?B?5peF?=\n =?utf-8?Q?=E9=A4=A8?=\nContent-Transfer-Encoding: base64\n\n5peF6aSo\n',
  'Subject: 旅館\nContent-Type: text/plain; charset=US-ASCII\n\n旅館',
  'Subject: 旅館\nContent-Type: text/plain; charset=ANSI_X3.4-1968\n\n旅館',
  'Subject: 旅館\nContent-Type: text/html\n\n旅館',
  'Subject: 旅館\n\n旅館',
  'Subject: 旅館\nContent-Type: text/plain; charset=ISO-2022-JP\n\n\x1b$BN94[\x1b(B',
  'Subject: 旅館\nContent-Type: multipart/mixed; boundary="b"\n\n--b\nContent-Transfer-Encoding: quoted-printable\n\n=E6=97=85=\n=E9=A4=A8\n--b--',
])('decodes the email %j', async (raw) => {
  const { subject, text } = await parseMail(Buffer.from(raw).toString('latin1'));
  expect([subject, text.trim()]).toEqual(['旅館', '旅館']);
});

test('expects no mail system for a matcher that excludes system mail', () => {
  const rule = '\tmatch-field exact:type=system-mail\n';
  const matchers = parseSections(`matcher: only\n${rule}\nmatcher: others\n${rule}\tinvert-match 1\n`);
  expect(matchers.map(asksForSystemMail)).toEqual([true, false]);
});
