/** Starting changes: calls with a message when they fail, and tasks that are followed to their end. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { taskLog, taskStatus } from '@ryokan/api/methods/node/tasks.ts';
import { parseUpid } from '@ryokan/api/schema/upid.ts';
import { type AnyText, textIn } from '@ryokan/api/text.ts';
import { toast, toastError } from '../components/feedback/toasts.tsx';
import { translate } from '../i18n/index.ts';
import { localized } from '../i18n/messages.ts';
import { describeTask, warningsIn } from '../util/task-text.ts';
import { onStreamOpen, onTaskEnd } from './live.ts';
import { outcome, type Task } from './rows.ts';
import { api } from './session.ts';

/** Tasks that this page started, each with the guest that it makes, if any: their ends are told wherever the user is. */
const mine = new Map<string, string | undefined>();
let showTask: (upid: string) => void = () => undefined;
let showPage: (path: string) => void = () => undefined;

/** The frame says how a task and a page are opened. */
export function setOpeners(open: { task: (upid: string) => void; page: (path: string) => void }): void {
  showTask = open.task;
  showPage = open.page;
}

/** Tells how tasks of this page ended. Call once at start. */
export function announceTaskEnds(): () => void {
  return onTaskEnd((task) => {
    if (!mine.has(task.upid)) return;
    const path = mine.get(task.upid);
    mine.delete(task.upid);
    if (outcome(task) !== 'ok') return void tellTrouble(task, textIn(task, 'status') ?? 'unknown');
    toast({
      variant: 'success',
      title: describeTask(task.type, task.id),
      ...(path === undefined
        ? {}
        : { link: { text: translate('task.openGuest'), onClick: () => showPage(path) } }),
    });
  });
}

/** A task that failed or warned: why, and the way to its log. */
async function tellTrouble(task: Pick<Task, 'upid' | 'type' | 'id'>, exit: AnyText): Promise<void> {
  const { upid } = task;
  const warned = String(exit).startsWith('WARNINGS');
  const node = parseUpid(upid)?.node ?? '';
  // The exit text only counts warnings; what they say stands in the log.
  const reasons = warned
    ? await api.call(taskLog, { node, upid, start: 0, limit: 0, texts: true }).then(warningsIn, () => [])
    : [];
  toast({
    variant: warned ? 'warning' : 'danger',
    title: translate(warned ? 'task.endedWithWarnings' : 'task.failed', {
      task: describeTask(task.type, task.id),
    }),
    body: reasons.length > 0 ? reasons.map(localized).join('\n') : localized(exit),
    link: { text: translate('task.openLog'), onClick: () => showTask(upid) },
  });
}

/** Runs a call; a failure becomes a message and `undefined`. A task id in the answer is followed. */
export async function run<T>(failureTitle: string, call: () => Promise<T>): Promise<T | undefined> {
  try {
    const result = await call();
    if (typeof result === 'string' && result.startsWith('UPID:')) mine.set(result, undefined);
    return result;
  } catch (error) {
    toastError(failureTitle, error);
    return undefined;
  }
}

/** Remembers a task started elsewhere (a dialog that shows its own errors); `path`: the page of the guest that it makes. */
export function follow(upid: unknown, path?: string): void {
  if (typeof upid === 'string' && upid.startsWith('UPID:')) mine.set(upid, path);
}

/**
 * Resolves when a task has ended well; with warnings it says so by a message. Throws a RyokanError with the exit text of a task
 * that failed.
 */
export async function taskDone(upid: string, signal?: AbortSignal): Promise<void> {
  const exit = await taskEnd(upid, signal);
  if (exit === 'OK') return;
  const parts = parseUpid(upid);
  if (!String(exit).startsWith('WARNINGS')) throw new RyokanError('failed', exit);
  if (parts) await tellTrouble({ upid, type: parts.type, id: parts.id }, exit);
}

/** The exit text of a task (`OK`, `WARNINGS: 1` or what went wrong), as soon as it has ended. */
async function taskEnd(upid: string, signal?: AbortSignal): Promise<AnyText> {
  const node = parseUpid(upid)?.node ?? '';
  const stops: (() => void)[] = [];
  const event = new Promise<AnyText>((resolve, reject) => {
    const ask = async () => {
      const status = await api.call(taskStatus, { node, upid }, signal ? { signal } : {});
      if (status.status === 'stopped')
        resolve(textIn({ status: status.exitstatus, texts: status.texts }, 'status') ?? 'unknown');
    };
    stops.push(onTaskEnd((task) => task.upid === upid && resolve(textIn(task, 'status') ?? 'unknown')));
    // Its end may fall into a gap of the event stream: ask when the stream comes back.
    stops.push(onStreamOpen(() => void ask().catch(() => undefined)));
    // It may have ended before we listened: ask once, then wait for the event.
    ask().catch(reject);
  });
  try {
    return await event;
  } finally {
    for (const stop of stops) stop();
  }
}
