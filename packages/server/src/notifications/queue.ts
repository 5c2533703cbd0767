/** The files in `outbox/`, one per notification and target. Any process on the node can add one. */
import { randomUUID } from 'node:crypto';
import { mkdir, readdir, readFile, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { messageOf } from '@ryokan/api/errors.ts';
import type { TextsByProperty } from '@ryokan/api/text.ts';
import type { Section } from '../config-store/documents/section-document.ts';
import { errorCode, writeFileAtomic } from '../host/files.ts';
import { type NotificationEvent, severities } from './match.ts';

/** Times are in milliseconds since the epoch. A new entry has only `target` and `event`. */
export interface QueuedNotification {
  /** Name of a configured target, or an ad hoc target that is not in the config. */
  readonly target: string | Section;
  readonly event: NotificationEvent;
  /** Start of the retry period after a manual retry. Defaults to the time of the event. */
  readonly requeued?: number;
  readonly attempts?: number;
  readonly nextAttempt?: number;
  /** The email recipients that still lack the message, after the others have received it. */
  readonly recipients?: readonly string[] | undefined;
  /** The addresses that the target had when `recipients` was set. */
  readonly targetAddresses?: readonly string[] | undefined;
  /** After a successful delivery, names the users that were skipped. */
  readonly lastError?: { readonly error: string; readonly texts?: TextsByProperty } | undefined;
}

export interface Queue {
  /** Oldest first. */
  readonly entries: readonly { readonly id: string; readonly notification: QueuedNotification }[];
  /** These files are left in place for the administrator. */
  readonly unreadable: readonly { readonly id: string; readonly reason: string }[];
}

export const queuePath = (root: string, id: string): string => join(root, 'outbox', `${id}.json`);

export const targetName = ({ target }: QueuedNotification): string =>
  typeof target === 'string' ? target : target.id;

export async function writePrivateJson(path: string, value: unknown): Promise<void> {
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  await writeFileAtomic(path, JSON.stringify(value), { mode: 0o600 });
}

export const writeQueued = (root: string, notification: QueuedNotification, id: string = randomUUID()) =>
  writePrivateJson(queuePath(root, id), notification);

/**
 * Changes that the disk has refused, by data folder and ID. They override the files, so that the daemon delivers
 * each notification once although the disk is full or has failed. Undefined stands for a removal.
 */
const unsaved = new Map<string, Map<string, QueuedNotification | undefined>>();
const maxUnsaved = 1000;

/** For the daemon. Replaces or, with undefined, removes an entry. Keeps the change in memory if the disk refuses it. */
export async function changeQueued(
  root: string,
  id: string,
  notification: QueuedNotification | undefined,
): Promise<void> {
  const changes = unsaved.get(root) ?? new Map<string, QueuedNotification | undefined>();
  unsaved.set(root, changes);
  try {
    await (notification ? writeQueued(root, notification, id) : rm(queuePath(root, id), { force: true }));
    changes.delete(id);
  } catch (error) {
    if (notification && !changes.has(id) && unsavedNotifications(root).length >= maxUnsaved) throw error;
    changes.set(id, notification);
  }
}

export const unsavedNotifications = (root: string): QueuedNotification[] =>
  [...(unsaved.get(root)?.values() ?? [])].flatMap((notification) => notification ?? []);

/** Removes the files of delivered notifications that the disk has kept, so that a restart does not repeat them. */
export async function repeatRemovals(root: string): Promise<void> {
  for (const [id, notification] of unsaved.get(root) ?? [])
    if (!notification) await changeQueued(root, id, undefined);
}

/** Returns the IDs of the notification files in a folder. Throws unless the folder is readable or absent. */
export async function idsIn(folder: string): Promise<string[]> {
  const names = await readdir(folder).catch((error: unknown) => {
    if (errorCode(error) === 'ENOENT') return [];
    throw error;
  });
  return names.filter((name) => /^[\w-]+\.json$/.test(name)).map((name) => name.slice(0, -'.json'.length));
}

export async function readQueue(root: string): Promise<Queue> {
  const entries: Queue['entries'][number][] = [];
  const unreadable: Queue['unreadable'][number][] = [];
  const changes = new Map(unsaved.get(root));
  for (const [id, notification] of changes) if (notification) entries.push({ id, notification });
  const ids = await idsIn(join(root, 'outbox')).catch((error: unknown) => {
    if (changes.size === 0) throw error;
    return [];
  });
  for (const id of ids.filter((stored) => !changes.has(stored))) {
    try {
      entries.push({ id, notification: await readNotification(queuePath(root, id)) });
    } catch (error) {
      // A missing file has just been delivered.
      if (errorCode(error) !== 'ENOENT') unreadable.push({ id, reason: messageOf(error) });
    }
  }
  return {
    entries: entries.sort((a, b) => a.notification.event.time - b.notification.event.time),
    unreadable,
  };
}

export async function readNotification(path: string): Promise<QueuedNotification> {
  const parsed = JSON.parse(await readFile(path, 'utf8')) as Partial<QueuedNotification> | null;
  const { target, event } = parsed ?? {};
  const isValid =
    (typeof target === 'string' || (typeof target?.id === 'string' && Array.isArray(target.lines))) &&
    typeof event?.time === 'number' &&
    typeof event.subject === 'string' &&
    typeof event.text === 'string' &&
    event.fields instanceof Object &&
    severities.includes(event.severity);
  if (!isValid) throw new Error('not a notification');
  return parsed as QueuedNotification;
}
