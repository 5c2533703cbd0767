/**
 * Queues and delivers notifications. Any process on the node can add one, and the daemon sends it. A temporary
 * failure is retried at growing intervals for up to two days. Every outcome goes into the history (history.ts).
 */

import { randomUUID } from 'node:crypto';
import { messageOf, RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg, withTexts } from '@ryokan/api/text.ts';
import { backoffMs } from '@ryokan/api/util/backoff.ts';
import { userCfg } from '../access/access-documents.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import type { Section } from '../config-store/documents/section-document.ts';
import { withLastKnown } from '../config-store/last-known.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { every } from '../host/every.ts';
import type { Logger } from '../host/log.ts';
import { trustedAuthorities } from '../host/net/trusted-authorities.ts';
import {
  isEnabled,
  notificationSecrets,
  notificationSections,
  notificationsCfg,
  requireSection,
} from './config.ts';
import { DeliveryError, type Failure } from './delivery-error.ts';
import { remainingRecipients, skippedUsers } from './email.ts';
import { recordDelivery, requeueFailed } from './history.ts';
import { type NotificationEvent, targetsOf } from './match.ts';
import {
  changeQueued,
  type Queue,
  type QueuedNotification,
  queuePath,
  readQueue,
  repeatRemovals,
  targetName,
  writeQueued,
} from './queue.ts';
import { sendEvent, testEvent } from './send.ts';
import { japaneseCatalog, wantsJapanese } from './templates/translation.ts';

const pollIntervalMs = 20_000;
/** The other documents that a delivery reads, for the addresses of users and the HTTP proxy. */
const otherSettings = [userCfg, catalog.datacenterOptions.path()];
const maxDelayMs = 15 * 60_000;
const maxRetryAgeMs = 48 * 3600_000;

/** `paths.root` is the data directory of the node. */
interface Sender {
  readonly store: ConfigStore;
  readonly paths: { readonly root: string };
}

/** The running outbox of this process, by data directory. */
const openOutboxes = new Map<string, Outbox>();

/** Queues the event for every target selected by a matcher. */
export async function notify({ store, paths }: Sender, event: NotificationEvent): Promise<void> {
  const outbox = openOutboxes.get(paths.root);
  if (outbox) return outbox.add(event);
  for (const target of targetsOf(notificationSections(store), event))
    await writeQueued(paths.root, { target, event });
}

/** Queues the event for delivery to the given addresses through the local sendmail program. */
export async function notifyAddresses(
  { paths }: Pick<Sender, 'paths'>,
  mailto: readonly string[],
  event: NotificationEvent,
): Promise<void> {
  const lines = mailto.map((address) => ['mailto', address] as const);
  await writeQueued(paths.root, { target: { type: 'sendmail', id: 'mailto', lines }, event });
}

export async function retryDelivery(root: string, id: string): Promise<void> {
  await requeueFailed(root, id);
  void openOutboxes.get(root)?.flush();
}

/** Sends a test message once, bypassing the queue, and records the outcome. */
export async function sendTest({ store, paths }: Sender, target: Section, node: string): Promise<void> {
  const notification = { target: target.id, event: testEvent(target.id, node), attempts: 1 };
  // The caller needs the result of the test, even if the history cannot be written.
  const record = (result: QueuedNotification, status: 'delivered' | 'failed') =>
    recordDelivery(paths.root, randomUUID(), result, status, Date.now()).catch(() => {});
  try {
    await sendEvent(store, target, notification.event);
  } catch (error) {
    await record({ ...notification, lastError: withTexts({ error: textOf(error) }) }, 'failed');
    throw error;
  }
  await record({ ...notification, lastError: deliveryNote(store, target) }, 'delivered');
}

function deliveryNote(store: ConfigStore, target: Section): QueuedNotification['lastError'] {
  const error = skippedUsers(store, target);
  return error && withTexts({ error });
}

export class Outbox {
  private stops: (() => void)[] = [];
  /** Targets with a delivery in progress. Each target has its own lane, so that a slow one delays no other. */
  private readonly busy = new Set<string>();
  /** Until when each target is left alone after a temporary failure. */
  private readonly pausedUntil = new Map<string, number>();
  /** IDs of the notifications that have been tried since the start or the last change of the configuration. */
  private readonly tried = new Set<string>();
  private readonly reportedUnreadable = new Set<string>();
  private readonly store: ConfigStore;

  constructor(
    store: ConfigStore,
    private readonly root: string,
    private readonly log: Logger,
    private readonly send: typeof sendEvent = sendEvent,
  ) {
    this.store = withLastKnown(store);
  }

  open(): void {
    // The round does not wait for the deliveries, because a slow target would delay the others.
    const timer = every('the notification outbox', pollIntervalMs, () => void this.flush());
    const retryAll = () => {
      this.pausedUntil.clear();
      this.tried.clear();
      void this.preload();
      void this.flush();
    };
    const watches = [notificationsCfg, notificationSecrets].map((path) => this.store.watch(path, retryAll));
    watches.push(...otherSettings.map((path) => this.store.watch(path, () => void this.preload())));
    void this.preload();
    this.stops = [timer.stop, () => openOutboxes.delete(this.root), ...watches];
    openOutboxes.set(this.root, this);
    void this.flush();
  }

  close(): void {
    for (const stop of this.stops.splice(0)) stop();
  }

  async add(event: NotificationEvent): Promise<void> {
    for (const target of targetsOf(notificationSections(this.store), event))
      await changeQueued(this.root, randomUUID(), { target, event });
    void this.flush();
  }

  /** Loads what a delivery needs while the system disk is readable. On Linux 6.12, a failed ext4 also refuses reads. */
  private async preload(): Promise<void> {
    try {
      for (const path of [notificationSecrets, ...otherSettings]) this.store.get(path);
      const types = notificationSections(this.store).map(({ type }) => type);
      if (types.some((type) => type !== 'matcher' && type !== 'sendmail')) trustedAuthorities();
      if (types.includes('smtp')) await import('nodemailer');
      if (notificationSections(this.store).some(wantsJapanese)) await japaneseCatalog();
    } catch (err) {
      this.log.warn({ err }, 'the notification settings cannot be loaded');
    }
  }

  /** Tries to deliver each queued message that is due. Never rejects. */
  async flush(now = Date.now()): Promise<void> {
    try {
      await repeatRemovals(this.root);
      const { entries, unreadable } = await readQueue(this.root);
      for (const { id, reason } of unreadable.filter(({ id }) => !this.reportedUnreadable.has(id))) {
        this.reportedUnreadable.add(id);
        this.log.error({ path: queuePath(this.root, id), reason }, 'a queued notification cannot be read');
      }
      const due = entries.filter((entry) => this.isDue(entry, now));
      const targets = new Set(due.map(({ notification }) => targetName(notification)));
      await Promise.all([...targets].map((target) => this.drain(target, now)));
    } catch (err) {
      this.log.error({ err }, 'the outbox cannot be processed');
    }
  }

  private isDue({ id, notification }: Queue['entries'][number], now: number): boolean {
    return !this.tried.has(id) || hasPassed(notification.nextAttempt, now);
  }

  private async drain(target: string, now: number): Promise<void> {
    if (this.busy.has(target) || !hasPassed(this.pausedUntil.get(target), now)) return;
    this.busy.add(target);
    try {
      // The queue is read again inside the lane, because an earlier list may include what has just been sent.
      const handled = new Set<string>();
      for (;;) {
        const due = (await readQueue(this.root)).entries.filter(
          (entry) =>
            targetName(entry.notification) === target && !handled.has(entry.id) && this.isDue(entry, now),
        );
        if (due.length === 0) return;
        for (const { id, notification } of due) {
          handled.add(id);
          if (!(await this.deliver(id, notification, now))) return;
        }
      }
    } finally {
      this.busy.delete(target);
    }
  }

  /** Returns false if the target is unavailable for now. */
  private async deliver(id: string, queued: QueuedNotification, now: number): Promise<boolean> {
    let notification = { ...queued, attempts: (queued.attempts ?? 0) + 1 };
    this.tried.add(id);
    let lastError: QueuedNotification['lastError'];
    try {
      const target = this.sectionOf(queued);
      lastError = deliveryNote(this.store, target);
      notification = { ...notification, ...remainingRecipients(this.store, target, queued) };
      await this.send(this.store, target, queued.event, notification.recipients);
    } catch (error) {
      return this.handleFailure(id, notification, error, now);
    }
    await this.finish(id, { ...notification, lastError }, 'delivered', now);
    return true;
  }

  private sectionOf({ target }: QueuedNotification): Section {
    if (typeof target !== 'string') return target;
    const section = requireSection(this.store, undefined, target);
    if (isEnabled(section)) return section;
    throw new DeliveryError(msg`[notification.targetDisabled] the target '${target}' is disabled`, {
      isPermanent: true,
    });
  }

  private async handleFailure(
    id: string,
    attempted: QueuedNotification & { readonly attempts: number },
    error: unknown,
    now: number,
  ): Promise<boolean> {
    const failure: Failure =
      error instanceof DeliveryError
        ? error.failure
        : { isPermanent: error instanceof RyokanError && error.code === 'not-found' };
    const { isPermanent, retryAfterMs = 0, refused = [], deferred = [] } = failure;
    const { event, attempts, requeued = event.time } = attempted;
    const target = targetName(attempted);
    const failedFor = (recipients: readonly string[]): QueuedNotification => ({
      ...attempted,
      lastError: withTexts({ error: textOf(error) }),
      ...(recipients.length === 0 ? {} : { recipients }),
    });
    const logFields = { target, subject: event.subject, problem: messageOf(error) };
    if (isPermanent || now - requeued > maxRetryAgeMs) {
      this.log.error(logFields, 'a notification could not be delivered');
      await this.finish(id, failedFor([...refused, ...deferred]), 'failed', now);
      return true;
    }
    if (attempts === 1) this.log.warn(logFields, 'a notification waits for its target');
    const ownDelayMs = backoffMs({ firstMs: pollIntervalMs, maxMs: maxDelayMs }, attempts - 1);
    const delayMs = Math.max(ownDelayMs, Math.min(retryAfterMs, maxDelayMs));
    await changeQueued(this.root, id, { ...failedFor(deferred), nextAttempt: now + delayMs });
    if (refused.length > 0) await this.record(randomUUID(), failedFor(refused), 'failed', now);
    // A server that defers single recipients still accepts the other messages.
    if (deferred.length > 0) return true;
    this.pausedUntil.set(target, now + Math.min(Math.max(retryAfterMs, pollIntervalMs / 2), maxDelayMs));
    return false;
  }

  /** A delivered message leaves the queue even if the history cannot be written. A failed one stays. */
  private async finish(
    id: string,
    notification: QueuedNotification,
    status: Outcome,
    now: number,
  ): Promise<void> {
    if (!(await this.record(id, notification, status, now)) && status === 'failed')
      return changeQueued(this.root, id, { ...notification, nextAttempt: now + maxDelayMs });
    await changeQueued(this.root, id, undefined);
    this.tried.delete(id);
  }

  private record(
    id: string,
    notification: QueuedNotification,
    status: Outcome,
    now: number,
  ): Promise<boolean> {
    return recordDelivery(this.root, id, notification, status, now).then(
      () => true,
      (err: unknown) => {
        this.log.error({ err }, 'the notification history cannot be written');
        return false;
      },
    );
  }
}

type Outcome = 'delivered' | 'failed';

/** A time further ahead than any delay means that the clock was set back. */
const hasPassed = (time: number | undefined, now: number): boolean =>
  time === undefined || time <= now || time - now > 2 * maxDelayMs;
