/**
 * Turns the email that cron, smartd and other daemons send to root into notifications. It reads root's mailbox instead of
 * installing a pipe, so it needs no change to the mail system, and finds the email that arrived while Ryokan was stopped.
 */
import { createReadStream, existsSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { Type } from '@ryokan/api/schema/types.ts';
import { type AnyText, msg, withTexts } from '@ryokan/api/text.ts';
import { configDigest } from '../../config-store/digest.ts';
import type { Section } from '../../config-store/documents/section-document.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { every } from '../../host/every.ts';
import { readTextIfPresent } from '../../host/files.ts';
import { finding, type HealthCheck } from '../../host/health-check.ts';
import type { Logger } from '../../host/log.ts';
import { type NodeSettings, ownsMachine } from '../../host/node-settings.ts';
import type { DataPaths } from '../../host/paths.ts';
import { defineStateFile } from '../../host/records/state-file.ts';
import { systemFile } from '../../host/system-files.ts';
import { isEnabled, notificationSections } from '../config.ts';
import { ownMailHeader, sendmailPath } from '../email.ts';
import { canMatch } from '../impossible-rules.ts';
import { fieldRulesOf } from '../match-fields.ts';
import { notify } from '../outbox.ts';
import { truncate } from '../template-helpers.ts';
import { parseMail } from './mime.ts';

/** Exim delivers the email of root to the user `mail`. */
const mailboxes = ['/var/mail/root', '/var/mail/mail'];
/** Only the end of a mailbox is read. Postfix limits a message to 10 MB. */
const maxReadBytes = 16 * 1024 ** 2;
const maxMailBytes = 256 * 1024;
const maxMailsPerRound = 10;
/** A message has the local time of its submission, and may have waited in the mail queue. */
const overlapMs = 24 * 3600_000;
/** A mailbox that has changed more recently may end in an incomplete message. */
const settleMs = 1000;

/** Mail readers rewrite the mailbox, so an offset cannot mark the new messages. */
const progress = defineStateFile<{ version: string; since: number; seen: string[] }, string>({
  path: (path) => path,
  schema: Type.Object({ version: Type.String(), since: Type.Number(), seen: Type.Array(Type.String()) }),
  onDamage: 'reset',
});

interface Sender {
  readonly store: ConfigStore;
  readonly paths: { readonly root: string };
  readonly settings: { readonly node: string };
}

/** The first call only records the existing messages. */
export async function forwardNewMail(sender: Sender, mailbox: string, now = Date.now()): Promise<void> {
  const file = join(sender.paths.root, `system-mail-${basename(mailbox)}.json`);
  const before = progress.read(file);
  const { size, mtimeMs } = statSync(mailbox, { throwIfNoEntry: false }) ?? { size: 0, mtimeMs: 0 };
  const version = `${size} ${mtimeMs}`;
  if (before?.version === version || Math.abs(now - mtimeMs) < settleMs) return;
  const messages = await readMessages(mailbox, size);
  const seen = new Set(before?.seen);
  const unseen = messages
    .filter(({ id, time }) => before && !(time < before.since) && !seen.has(id))
    // A bounce quotes the headers of the notification, and forwarding it would cause the next bounce.
    .filter(({ raw }) => !raw.includes(ownMailHeader));
  const mails: { subject: AnyText; text: string }[] = [];
  for (const { raw } of unseen) {
    // The first line is the envelope of the mailbox format.
    const { subject, text } = await parseMail(raw.slice(raw.indexOf('\n') + 1, maxMailBytes));
    mails.push({ subject: subject.replace(/\p{Cc}+/gu, ' '), text });
  }
  const rest = mails.splice(maxMailsPerRound);
  if (rest.length > 0)
    mails.push({
      subject: msg`[notice.moreMails] ${rest.length} more emails in ${mailbox}`,
      text: rest.map(({ subject }) => subject).join('\n'),
    });
  const fields = { type: 'system-mail', hostname: sender.settings.node };
  for (const { subject, text } of mails)
    await notify(sender, {
      severity: 'unknown',
      time: now,
      fields,
      ...withTexts({ subject: subject || msg`[notice.rootMail] Email to root` }),
      text: truncate(text, 65_536),
    });
  const since = now - overlapMs;
  await progress.write(file, {
    version,
    since,
    seen: messages.flatMap(({ id, time }) => (time < since ? [] : [id])),
  });
}

async function readMessages(mailbox: string, size: number) {
  if (size === 0) return [];
  const chunks = await createReadStream(mailbox, {
    start: Math.max(0, size - maxReadBytes),
    end: size - 1,
    encoding: 'latin1',
  }).toArray();
  return `\n${chunks.join('')}`
    .split('\nFrom ')
    .slice(1)
    .map((raw) => {
      const [envelope = ''] = raw.split('\n', 1);
      const id = configDigest(`${envelope}${/^message-id:\s*(.*)/im.exec(raw)?.[1]}`);
      return { raw, id, time: Date.parse(envelope.trimEnd().slice(-'Jan  1 00:00:00 2000'.length)) };
    });
}

export function startSystemMail(
  services: { readonly store: ConfigStore; readonly paths: DataPaths; readonly settings: NodeSettings },
  log: Logger,
): () => Promise<void> {
  // Several nodes on one machine would all forward the same email.
  const own = ownsMachine(services.paths) || services.settings.configFolder === '/etc/pve' ? mailboxes : [];
  const forward = async () => {
    for (const mailbox of own) await forwardNewMail(services, mailbox);
  };
  return every('the forwarding of system mail', 15_000, forward, { immediately: true, log }).stop;
}

/** A matcher can also name the type in order to exclude it. */
export const asksForSystemMail = (matcher: Section): boolean =>
  fieldRulesOf(matcher).some(({ field, values }) => field === 'type' && values?.includes('system-mail')) &&
  canMatch(matcher, ['system-mail']);

/** Reports a matcher that waits for system mail which cannot arrive. */
export const systemMailCheck = (store: ConfigStore): HealthCheck => ({
  id: 'system-mail',
  run() {
    const isExpected = notificationSections(store, 'matcher').filter(isEnabled).some(asksForSystemMail);
    const remedy = isExpected && deliveryRemedy();
    if (!remedy) return [];
    const text = msg`[notification.noSystemMail] A matcher names the type system-mail, but the email of daemons does not reach the mailbox of root.`;
    return [finding('system-mail', 'warning', text, { remedy, isCommon: true })];
  },
});

function deliveryRemedy() {
  if (!existsSync(sendmailPath))
    return msg`[notification.installMailSystem] Install a mail system with local delivery, such as the package postfix.`;
  const alias = /^root:(.*)/m.exec(readTextIfPresent(systemFile('aliases')) ?? '')?.[1];
  const isRedirected = [alias, readTextIfPresent('/root/.forward')].some(
    (list) =>
      list?.trim() && !list.split(/[\s,]+/).some((name) => /^(?:\\|\/var\/mail\/)?(?:root|mail)$/.test(name)),
  );
  return isRedirected
    ? msg`[notification.keepLocalMail] /etc/aliases or /root/.forward redirects the email of root. Add root to the recipients there.`
    : undefined;
}
