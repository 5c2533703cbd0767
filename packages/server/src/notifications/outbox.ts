/**
 * Queue of outgoing notifications. Any process on the node can add a notification, and the daemon sends it.
 * If the mail server is down, delivery is retried for up to two days.
 */
import { randomUUID } from 'node:crypto';
import { mkdir, readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { messageOf } from '@ryokan/api/errors.ts';
import type { Section } from '../config-store/documents/section-document.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { writeFileAtomic } from '../host/files.ts';
import type { Logger } from '../host/log.ts';
import { guarded } from '../host/unexpected-errors.ts';
import { notificationSections, requireSection } from './config.ts';
import { type NotificationEvent, targetsOf } from './match.ts';
import { sendEvent } from './send.ts';

interface QueuedNotification {
  /** Name of a configured target, or an ad hoc target that is not in the config. */
  readonly target: string | Section;
  readonly event: NotificationEvent;
}

/**
 * Polling interval of the outbox, in ms. The next constant is the maximum time for which delivery is retried,
 * also in ms.
 */
const pollIntervalMs = 20_000;
const maxRetryAgeMs = 48 * 3600_000;

const folderOf = (root: string): string => join(root, 'outbox');

/**
 * Queues the event for every target selected by a matcher. `paths.root` is the data directory of the node.
 */
export async function notify(
  { store, paths }: { readonly store: ConfigStore; readonly paths: { readonly root: string } },
  event: NotificationEvent,
): Promise<void> {
  for (const target of targetsOf(notificationSections(store), event))
    await enqueue(paths.root, { target, event });
}

/** Queues the event for delivery to the given addresses through the local sendmail program. */
export async function notifyAddresses(
  { paths }: { readonly paths: { readonly root: string } },
  mailto: readonly string[],
  event: NotificationEvent,
): Promise<void> {
  const lines = mailto.map((address) => ['mailto', address] as const);
  await enqueue(paths.root, { target: { type: 'sendmail', id: 'mailto', lines }, event });
}

async function enqueue(root: string, notification: QueuedNotification): Promise<void> {
  const folder = folderOf(root);
  await mkdir(folder, { recursive: true, mode: 0o700 });
  await writeFileAtomic(join(folder, `${randomUUID()}.json`), JSON.stringify(notification), { mode: 0o600 });
}

export class Outbox {
  private timer: NodeJS.Timeout | undefined;
  private isBusy = false;
  /** Paths of the messages whose delivery failure has already been logged. */
  private readonly reported = new Set<string>();

  constructor(
    private readonly store: ConfigStore,
    private readonly root: string,
    private readonly log: Logger,
    private readonly send: typeof sendEvent = sendEvent,
  ) {}

  open(): void {
    const poll = guarded('the outbox', () => void this.flush());
    this.timer = setInterval(poll, pollIntervalMs);
    poll();
  }

  close(): void {
    clearInterval(this.timer);
  }

  /** Makes one delivery attempt for each queued message. */
  async flush(now = Date.now()): Promise<void> {
    if (this.isBusy) return;
    this.isBusy = true;
    try {
      const folder = folderOf(this.root);
      const names = await readdir(folder).catch(() => []);
      for (const name of names) if (/^[\w-]+\.json$/.test(name)) await this.deliver(join(folder, name), now);
    } catch (err) {
      this.log.error({ err }, 'the outbox cannot be read');
    } finally {
      this.isBusy = false;
    }
  }

  private async deliver(path: string, now: number): Promise<void> {
    const { target, event } = JSON.parse(await readFile(path, 'utf8')) as QueuedNotification;
    try {
      const section = typeof target === 'string' ? requireSection(this.store, undefined, target) : target;
      await this.send(this.store, section, event);
      this.reported.delete(path);
      await rm(path, { force: true });
    } catch (error) {
      const isExpired = now - event.time > maxRetryAgeMs;
      const logFields = {
        target: typeof target === 'string' ? target : target.id,
        subject: event.subject,
        problem: messageOf(error),
      };
      if (isExpired) this.log.error(logFields, 'a notification could not be sent and is dropped');
      else if (!this.reported.has(path)) this.log.warn(logFields, 'a notification waits for its target');
      this.reported.add(path);
      if (!isExpired) return;
      this.reported.delete(path);
      await rm(path, { force: true });
    }
  }
}
