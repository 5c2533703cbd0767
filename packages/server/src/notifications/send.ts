/** Sends an event to a target by email. */
import { hostname } from 'node:os';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readUserConfig } from '../access/access-documents.ts';
import { type Section, sectionValue, sectionValues } from '../config-store/documents/section-document.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { passwordOf } from './config.ts';
import type { NotificationEvent } from './match.ts';

/** Default SMTP port for each encryption mode. */
const ports: Readonly<Record<string, number>> = { insecure: 25, starttls: 587, tls: 465 };
/** Timeout for each step of the SMTP exchange, in ms. */
const smtpTimeoutMs = 30_000;

/** Sends the event by email. On failure, rejects with the error message from the mail server or sendmail. */
export async function sendEvent(
  store: ConfigStore,
  target: Section,
  event: NotificationEvent,
): Promise<void> {
  const to = recipientsOf(store, target);
  if (to.length === 0) {
    throw new RyokanError(
      'state',
      msg(
        'notification.noRecipient',
      )`the target '${target.id}' has no email address: enter one there, or at the user that it names`,
    );
  }
  const name = sectionValue(target, 'author') ?? `Ryokan - ${hostname()}`;
  const address = sectionValue(target, 'from-address') ?? `root@${hostname()}`;
  const mail = {
    from: { name, address },
    to,
    subject: event.subject,
    text: event.text,
    date: new Date(event.time),
    // Event content is plain text and must never cause a file or URL to be fetched and attached.
    disableFileAccess: true,
    disableUrlAccess: true,
    headers: { 'Auto-Submitted': 'auto-generated' },
  };
  const transport = await transportOf(store, target);
  try {
    await transport.sendMail(mail);
  } catch (cause) {
    throw new RyokanError(
      'failed',
      msg('notification.notSent')`the email by '${target.id}' could not be sent: ${textOf(cause)}`,
      { cause },
    );
  } finally {
    transport.close();
  }
}

/**
 * Creates the mail transport for a target. Imports nodemailer lazily because it is large and most nodes
 * rarely send email.
 */
async function transportOf(store: ConfigStore, target: Section) {
  const { createTransport } = await import('nodemailer');
  if (target.type === 'sendmail')
    return createTransport({ sendmail: true, path: '/usr/sbin/sendmail', newline: 'unix' });
  const mode = sectionValue(target, 'mode') ?? 'tls';
  const user = sectionValue(target, 'username');
  return createTransport({
    host: sectionValue(target, 'server') ?? '',
    port: Number(sectionValue(target, 'port') ?? ports[mode]),
    secure: mode === 'tls',
    requireTLS: mode === 'starttls',
    ignoreTLS: mode === 'insecure',
    ...(user === undefined ? {} : { auth: { user, pass: passwordOf(store, target) ?? '' } }),
    connectionTimeout: smtpTimeoutMs,
    greetingTimeout: smtpTimeoutMs,
    socketTimeout: smtpTimeoutMs,
  });
}

/**
 * Returns the recipient addresses of a target, without duplicates. A name without a domain refers to a local
 * user on the node.
 */
export function recipientsOf(store: ConfigStore, target: Section): string[] {
  const { users } = readUserConfig(store);
  const userAddresses = sectionValues(target, 'mailto-user').flatMap((id) => {
    const email = users.get(id)?.email;
    // Fall back to the local root mailbox, which exists on every system.
    return email ? [email] : id === 'root@pam' && target.type === 'sendmail' ? ['root'] : [];
  });
  return [...new Set([...sectionValues(target, 'mailto'), ...userAddresses])];
}
