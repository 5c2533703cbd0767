/**
 * Runs API calls that make changes, shows their errors as toasts, and tracks the resulting tasks until they
 * finish.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import { clusterTasks } from '@ryokan/api/methods/cluster/cluster.ts';
import { taskLog, taskStatus } from '@ryokan/api/methods/node/tasks.ts';
import { parseUpid, taskOutcome } from '@ryokan/api/schema/upid.ts';
import { type AnyText, textIn } from '@ryokan/api/text.ts';
import { toast, toastError } from '../components/feedback/toasts.tsx';
import { translate } from '../i18n/index.ts';
import { localized } from '../i18n/messages.ts';
import { describeTask, warningsIn } from '../util/task-text.ts';
import { guestNameOf } from './guest-names.ts';
import { followHaRequest, type HaRequestType, isHaRequest } from './ha-requests.ts';
import { onStreamOpen, onTaskEnd, tasksKey } from './live.ts';
import { queryClient } from './query.ts';
import { outcome, type Task } from './rows.ts';
import { api, onApiWarnings } from './session.ts';
import { undoOfferOfTask } from './undo.ts';

/**
 * Tasks started by this tab, by UPID. If a task creates a guest, the value is the path of that guest's page.
 * A toast reports each task's result, regardless of the current page.
 */
const trackedTasks = new Map<string, string | undefined>();
/** A dialog and its submit handler may both track a task. It is announced once. */
const announcedTasks = new Set<string>();
let showTask: (upid: string) => void = () => undefined;
let showPage: (path: string) => void = () => undefined;

/** Registers the app shell's callbacks for opening a task and a page. */
export function setOpeners(open: { task: (upid: string) => void; page: (path: string) => void }): void {
  showTask = open.task;
  showPage = open.page;
}

/** Shows a toast whenever a task started by this tab finishes. Call once per login. */
export function announceTaskEnds(): () => void {
  const stops = [
    onTaskEnd(announceIfTracked),
    // A task may have ended while the event stream was disconnected.
    onStreamOpen(() => {
      if (trackedTasks.size === 0) return;
      void api.call(clusterTasks, {}).then(
        (tasks) => tasks.forEach(announceIfTracked),
        () => undefined,
      );
    }),
  ];
  return () => {
    for (const stop of stops) stop();
    // The next user of this tab must not be told the results.
    trackedTasks.clear();
  };
}

function announceIfTracked(task: Task): void {
  if (!trackedTasks.has(task.upid) || outcome(task) === 'running') return;
  const path = trackedTasks.get(task.upid);
  trackedTasks.delete(task.upid);
  announcedTasks.add(task.upid);
  const result = outcome(task);
  if (result !== 'ok') void showTaskProblem(task, textIn(task, 'status') ?? 'unknown');
  if (isHaRequest(task.type)) {
    if (result === 'ok' || result === 'warning') void announceHaRequest(task.type, task);
  } else if (result === 'ok') {
    const title = describeTask(task.type, task.id, true);
    const open =
      path === undefined
        ? {}
        : { link: { text: translate('task.openGuest'), onClick: () => showPage(path) } };
    void undoOfferOfTask(task).then((offer) => toast({ variant: 'success', title, ...open, ...offer }));
  }
}

const haSuccessTexts = {
  hastart: 'haRequest.hastart',
  hastop: 'haRequest.hastop',
  hamigrate: 'haRequest.hamigrate',
} as const;

async function announceHaRequest(type: HaRequestType, { id, node }: Task): Promise<void> {
  toast({ variant: 'info', title: describeTask(type, id, true), body: translate('haRequest.sent') });
  const result = await followHaRequest(type, Number(id), node);
  const name = guestNameOf(id);
  if (result.state === 'done') {
    const values = { name, node: result.guest.node };
    toast({ variant: 'success', title: translate(haSuccessTexts[type], values) });
  } else if (result.state === 'failed' && result.task) {
    await showTaskProblem(result.task, textIn(result.task, 'status') ?? 'unknown');
  } else {
    toast({
      variant: result.state === 'failed' ? 'danger' : 'warning',
      title: translate(result.state === 'failed' ? 'haRequest.failed' : 'haRequest.unfinished', { name }),
      link: { text: translate('haRequest.open'), onClick: () => showPage('/datacenter/ha') },
    });
  }
}

/** Shows a toast whenever a change succeeds with warnings or notes. Call once at startup. */
export function announceWarnings(): () => void {
  return onApiWarnings((warnings, kind) => {
    const body = warnings.map(localized).join('\n');
    toast({
      variant: 'warning',
      title: translate(kind === 'notes' ? 'form.cannotWork' : 'task.changedWithWarnings'),
      body,
    });
  });
}

/** Shows a toast for a task that failed or had warnings, with the reason and a link to the log. */
async function showTaskProblem(task: Pick<Task, 'upid' | 'type' | 'id'>, exit: AnyText): Promise<void> {
  const { upid } = task;
  const warned = taskOutcome(exit) === 'warning';
  const node = parseUpid(upid)?.node ?? '';
  // The exit status contains only the number of warnings. Their text is in the task log.
  const reasons = warned
    ? await api.call(taskLog, { node, upid, start: 0, limit: 0, texts: true }).then(warningsIn, () => [])
    : [];
  toast({
    variant: warned ? 'warning' : 'danger',
    title: translate(warned ? 'task.endedWithWarnings' : 'task.failed', {
      task: describeTask(task.type, task.id, true),
    }),
    body: reasons.length > 0 ? reasons.map(localized).join('\n') : localized(exit),
    link: { text: translate('task.openLog'), onClick: () => showTask(upid) },
  });
}

/**
 * Runs an API call and tracks the task if the call returns a UPID. On failure, shows an error toast and
 * returns `undefined`.
 */
export async function run<T>(failureTitle: string, call: () => Promise<T>): Promise<T | undefined> {
  try {
    const result = await call();
    trackTask(result);
    return result;
  } catch (error) {
    toastError(failureTitle, error);
    return undefined;
  }
}

/**
 * Tracks a task that was started without `run`, for example by a dialog that shows its own errors. `path` is
 * the page of the guest that the task creates.
 */
export function trackTask(upid: unknown, path?: string): void {
  if (typeof upid !== 'string' || !upid.startsWith('UPID:') || announcedTasks.has(upid)) return;
  trackedTasks.set(upid, path ?? trackedTasks.get(upid));
  // The event of a short task can arrive before the response of the call.
  const known = queryClient.getQueryData<Task[]>(tasksKey)?.find((task) => task.upid === upid);
  if (known) announceIfTracked(known);
}

/**
 * Waits for a task to succeed and shows a toast if it had warnings. Throws a `RyokanError` with the exit
 * status if the task fails. Returns whether it had warnings.
 */
export async function waitForTaskSuccess(upid: string, signal?: AbortSignal): Promise<'ok' | 'warning'> {
  const exit = await waitForTaskExit(upid, signal);
  const parts = parseUpid(upid);
  if (exit === 'OK') {
    if (parts) void announceIfUndoable({ upid, type: parts.type, id: parts.id });
    return 'ok';
  }
  if (taskOutcome(exit) === 'failed') throw new RyokanError('failed', exit);
  announcedTasks.add(upid);
  if (parts) await showTaskProblem({ upid, type: parts.type, id: parts.id }, exit);
  return 'warning';
}

/** The dialog that has waited for the task shows its success, but cannot offer Undo once it is closed. */
async function announceIfUndoable(task: Pick<Task, 'upid' | 'type' | 'id'>): Promise<void> {
  const offer = await undoOfferOfTask(task);
  if (!offer.link || trackedTasks.has(task.upid) || announcedTasks.has(task.upid)) return;
  announcedTasks.add(task.upid);
  toast({ variant: 'success', title: describeTask(task.type, task.id, true), ...offer });
}

/** Waits for a task to finish and returns its exit status: `OK`, `WARNINGS: 1` or an error message. */
export async function waitForTaskExit(upid: string, signal?: AbortSignal): Promise<AnyText> {
  const node = parseUpid(upid)?.node ?? '';
  const unsubscribers: (() => void)[] = [];
  const event = new Promise<AnyText>((resolve, reject) => {
    const checkStatus = async () => {
      const status = await api.call(taskStatus, { node, upid }, signal ? { signal } : {});
      if (status.status === 'stopped')
        resolve(textIn({ status: status.exitstatus, texts: status.texts }, 'status') ?? 'unknown');
    };
    unsubscribers.push(
      onTaskEnd((task) => task.upid === upid && resolve(textIn(task, 'status') ?? 'unknown')),
    );
    // The task may finish while the event stream is disconnected, so check again after each reconnect.
    unsubscribers.push(onStreamOpen(() => void checkStatus().catch(() => undefined)));
    // The task may have finished before the listener was added, so check its status once.
    checkStatus().catch(reject);
  });
  try {
    return await event;
  } finally {
    for (const stop of unsubscribers) stop();
  }
}
