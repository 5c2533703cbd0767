/** Sends an event to a target by email. */

import { existsSync } from 'node:fs';
import type { Socket } from 'node:net';
import { hostname, networkInterfaces } from 'node:os';
import { messageOf, textOf } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { readUserConfig } from '../access/access-documents.ts';
import { type Section, sectionValue, sectionValues } from '../config-store/documents/section-document.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { fullHostName } from '../host/net/host-name.ts';
import { connectDirectly, withTimeLimit } from '../host/net/sockets.ts';
import { trustedAuthorities } from '../host/net/trusted-authorities.ts';
import { secretsOf } from './config.ts';
import { DeliveryError } from './delivery-error.ts';
import { currentTokens, oauthClientOf, oauthProblem } from './mail/oauth.ts';
import type { NotificationEvent } from './match.ts';
import type { QueuedNotification } from './queue.ts';

/** Default SMTP port for each encryption mode. */
const ports: Readonly<Record<string, number>> = { insecure: 25, starttls: 587, tls: 465 };
/** Timeout for each step of the SMTP exchange, in ms. */
const smtpTimeoutMs = 30_000;

/** Marks the emails of all nodes, so that they are not forwarded again as system mail. */
export const ownMailHeader = 'X-Ryokan-Notification';

export const sendmailPath = '/usr/sbin/sendmail';
/** Exit codes of sendmail for a wrong call, address or configuration. See sysexits.h. */
const permanentExit = /exited with code (?:64|65|67|68|77|78)$/;

/** Returns the reason why this node cannot send email through the target, if that is known without trying. */
export function emailProblem(store: ConfigStore, target: Section): Text | undefined {
  if (target.type === 'sendmail' && !existsSync(sendmailPath)) {
    return msg`[notification.noSendmail] the target '${target.id}' needs the program ${sendmailPath}, which is not installed on this node`;
  }
  const client = oauthClientOf(store, target);
  if (recipientsOf(store, target).length > 0) return client && oauthProblem(client);
  return msg`[notification.noRecipient] the target '${target.id}' has no email address: enter one there, or at the user that it names`;
}

/** Rejects with a DeliveryError unless the mail server or sendmail accepts the email for every recipient. */
export async function sendEmail(
  store: ConfigStore,
  target: Section,
  event: NotificationEvent,
  to: readonly string[] = recipientsOf(store, target),
): Promise<void> {
  const problem = emailProblem(store, target);
  if (problem) throw new DeliveryError(problem, { isPermanent: true });
  // System mail comes from the local mailbox of root.
  if (event.fields.type === 'system-mail' && target.type === 'sendmail' && to.join() === 'root') return;
  const name = sectionValue(target, 'author') ?? `Ryokan - ${hostname()}`;
  const address = sectionValue(target, 'from-address') ?? `root@${hostname()}`;
  const mail = {
    from: { name, address },
    // As a string, a local user such as root would be taken for a display name without an address.
    to: to.map((recipient) => (recipient.includes('@') ? recipient : { name: '', address: recipient })),
    subject: event.subject,
    text: event.text,
    ...(event.html === undefined ? {} : { html: event.html }),
    date: new Date(event.time),
    // Event content must never cause a file or URL to be fetched and attached.
    disableFileAccess: true,
    disableUrlAccess: true,
    headers: { 'Auto-Submitted': 'auto-generated', [ownMailHeader]: '1' },
  };
  const transport = await transportOf(store, target);
  let rejections: readonly MailError[];
  try {
    rejections = ((await transport.sendMail(mail)) as MailError).rejectedErrors ?? [];
  } catch (cause) {
    const error = cause as MailError;
    if (!error.rejectedErrors?.length) {
      throw new DeliveryError(
        msg`[notification.notSent] the email by '${target.id}' could not be sent: ${textOf(cause)}`,
        { isPermanent: isPermanent(error) || permanentExit.test(messageOf(cause)) },
      );
    }
    rejections = error.rejectedErrors;
  } finally {
    transport.close();
  }
  if (rejections.length > 0) throw rejectionError(target, rejections);
}

/** The members that nodemailer adds to its errors and results. */
interface MailError {
  readonly message?: string;
  readonly code?: string;
  readonly command?: string;
  readonly responseCode?: number;
  readonly response?: string;
  readonly recipient?: string;
  readonly rejectedErrors?: readonly MailError[];
}

/** Includes the malformed addresses that nodemailer refuses without asking the server. */
const isPermanent = ({ responseCode = 0, code, command }: MailError): boolean =>
  responseCode >= 500 || (code === 'EENVELOPE' && command === 'API');

function rejectionError(target: Section, rejections: readonly MailError[]): DeliveryError {
  const addresses = (errors: readonly MailError[]) => errors.flatMap(({ recipient }) => recipient ?? []);
  const deferred = addresses(rejections.filter((error) => !isPermanent(error)));
  const list = rejections.map(
    ({ recipient, message = '', response = message }) => `${recipient} (${response.slice(0, 200)})`,
  );
  return new DeliveryError(
    msg`[notification.recipientsRefused] the mail server of '${target.id}' did not accept these recipients: ${list.join(', ')}`,
    { isPermanent: deferred.length === 0, refused: addresses(rejections.filter(isPermanent)), deferred },
  );
}

export function smtpEndpoint(target: Section) {
  const mode = sectionValue(target, 'mode') ?? 'tls';
  const port = Number(sectionValue(target, 'port') ?? ports[mode]);
  return { host: sectionValue(target, 'server') ?? '', port, mode };
}

/**
 * Creates the mail transport for a target. Imports nodemailer lazily because it is large and most nodes
 * rarely send email.
 */
async function transportOf(store: ConfigStore, target: Section) {
  const { createTransport } = await import('nodemailer');
  if (target.type === 'sendmail')
    return createTransport({ sendmail: true, path: sendmailPath, newline: 'unix' });
  const { host, port, mode } = smtpEndpoint(target);
  const auth = await credentialsOf(store, target);
  return createTransport({
    host,
    port,
    getSocket: (_options: unknown, done: (error: Error | null, options?: { connection: Socket }) => void) =>
      void withTimeLimit(smtpTimeoutMs, undefined, (signal) =>
        connectDirectly({ server: host, port }, signal),
      ).then((connection) => done(null, { connection }), done),
    name: greetingName(),
    secure: mode === 'tls',
    requireTLS: mode === 'starttls',
    ignoreTLS: mode === 'insecure',
    ...(mode === 'insecure' ? {} : { tls: { secureContext: trustedAuthorities() } }),
    ...(auth ? { auth } : {}),
    connectionTimeout: smtpTimeoutMs,
    greetingTimeout: smtpTimeoutMs,
    socketTimeout: smtpTimeoutMs,
  });
}

async function credentialsOf(store: ConfigStore, target: Section) {
  const client = oauthClientOf(store, target);
  if (client) {
    const { accessToken } = await currentTokens(store, client);
    return { type: 'OAuth2' as const, user: client.mailbox, accessToken };
  }
  const user = sectionValue(target, 'username');
  return user === undefined
    ? undefined
    : { user, pass: sectionValue(secretsOf(store, target), 'password') ?? '' };
}

/** A host without a domain greets with its address (RFC 5321, section 4.1.4). Relays refuse the loopback address. */
function greetingName(): string {
  const name = fullHostName();
  if (name.includes('.')) return name;
  const own = Object.values(networkInterfaces())
    .flat()
    .find((info) => info?.family === 'IPv4' && !info.internal);
  return own ? `[${own.address}]` : name;
}

/**
 * Returns the recipient addresses of a target, without duplicates. A name without a domain refers to a local
 * user on the node.
 */
export function recipientsOf(store: ConfigStore, target: Section): string[] {
  const userAddresses = usersOf(store, target).flatMap(({ address }) => address ?? []);
  return [...new Set([...sectionValues(target, 'mailto'), ...userAddresses])];
}

/**
 * Returns the recipients for the next attempt. A repeated email follows the changes of its target, because the usual
 * remedy for a refused address is to correct it. Throws a DeliveryError if no recipient is left.
 */
export function remainingRecipients(
  store: ConfigStore,
  target: Section,
  { recipients, targetAddresses: before }: QueuedNotification,
): Pick<QueuedNotification, 'recipients' | 'targetAddresses'> {
  const targetAddresses = recipientsOf(store, target);
  if (!recipients || !before) return { targetAddresses };
  // The mail library reports a refused address with its domain in lower case.
  const isIn = (list: readonly string[], address: string) =>
    list.some((other) => other.toLowerCase() === address.toLowerCase());
  const remaining = [
    ...recipients.filter((address) => isIn(targetAddresses, address) || !isIn(before, address)),
    ...targetAddresses.filter((address) => !isIn(before, address)),
  ];
  if (remaining.length > 0) return { recipients: remaining, targetAddresses };
  throw new DeliveryError(
    msg`[notification.recipientsRemoved] the target '${target.id}' no longer has these recipients: ${recipients.join(', ')}`,
    { isPermanent: true },
  );
}

/** Names the users of the target that receive nothing, because they do not exist or have no address. */
export function skippedUsers(store: ConfigStore, target: Section): Text | undefined {
  const ids = usersOf(store, target).flatMap(({ id, address }) => (address === undefined ? [id] : []));
  if (ids.length === 0) return undefined;
  return msg`[notification.usersSkipped] the target '${target.id}' skips these users, because they have no email address or do not exist: ${ids.join(', ')}`;
}

function usersOf(store: ConfigStore, target: Section) {
  return sectionValues(target, 'mailto-user').map((id) => {
    // Fall back to the local root mailbox, which exists on every system.
    const fallback = id === 'root@pam' && target.type === 'sendmail' ? 'root' : undefined;
    return { id, address: readUserConfig(store).users.get(id)?.email || fallback };
  });
}
