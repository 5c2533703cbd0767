/** Labels and API calls for the action buttons of a guest. */
import { ApiError } from '@ryokan/api/client.ts';
import type { GuestAction } from '@ryokan/api/guest-actions.ts';
import { clusterTasks } from '@ryokan/api/methods/cluster/cluster.ts';
import {
  type GuestRef,
  guestDisplayName,
  type PowerAction,
  powerActionsOf,
} from '../../../api/guest-kinds.ts';
import { callKey, queryClient } from '../../../api/query.ts';
import { type ApiRequest, requestOf, sendRequests } from '../../../api/request.ts';
import type { Task } from '../../../api/rows.ts';
import { run } from '../../../api/run.ts';
import { describeError } from '../../../components/feedback/error-notice.tsx';
import { toast } from '../../../components/feedback/toasts.tsx';
import { type PlainKey, type Translate, translate } from '../../../i18n/index.ts';

/** Returns true if the string names a power action that this guest type supports. */
export function supportsPowerAction(guest: Pick<GuestRef, 'type'>, word: string): word is PowerAction {
  return Object.hasOwn(powerActionsOf(guest).power, word);
}

/** Labels of the power actions. `actionLabels` covers all actions. */
export const powerLabels = {
  start: 'guest.start',
  shutdown: 'guest.shutdown',
  stop: 'guest.stop',
  reboot: 'guest.reboot',
  reset: 'guest.reset',
  suspend: 'guest.suspend',
  resume: 'guest.resume',
} as const satisfies Readonly<Record<PowerAction, PlainKey>>;

export const actionLabels: Readonly<Record<GuestAction, PlainKey>> = {
  ...powerLabels,
  console: 'guest.console',
  snapshot: 'guest.snapshot',
  rollback: 'guest.rollback',
  clone: 'guest.clone',
  migrate: 'guest.migrate',
  template: 'guest.template',
  edit: 'guest.edit',
  remove: 'guest.remove',
};

/**
 * Opens a console in a separate window. If `port` is given, opens that serial port of the VM instead of its
 * display.
 */
export function openConsoleWindow(guest: Pick<GuestRef, 'type' | 'vmid'>, port?: string): void {
  const path = `/console/${guest.type}/${guest.vmid}${port ? `/${port}` : ''}`;
  window.open(path, `ryokan-console-${guest.vmid}-${port ?? 'vnc'}`, 'popup,width=1040,height=820');
}

/**
 * Returns the confirmation text for a disruptive action, or undefined if the action needs no confirmation.
 */
export function confirmText(guest: Pick<GuestRef, 'type'>, action: PowerAction): PlainKey | undefined {
  return powerActionsOf(guest).confirm[action];
}

export function reasonText(key: string, lock: string | undefined, t: Translate): string {
  switch (key) {
    case 'template':
      return t('reason.template');
    case 'protected':
      return t('reason.protected');
    case 'locked':
      return t('reason.locked', { lock: lock ?? '' });
    case 'not-running':
      return t('reason.notRunning');
    case 'still-running':
      return t('reason.stillRunning');
    case 'already-running':
      return t('reason.alreadyRunning');
    case 'is-paused':
      return t('reason.isPaused');
    case 'not-paused':
      return t('reason.notPaused');
    case 'is-hibernated':
      return t('reason.isHibernated');
    default:
      return t('reason.stateUnknown');
  }
}

/** Returns the running shutdown and reboot tasks of a guest. */
export function shutdownTasks(tasks: readonly Task[], vmid: number): Task[] {
  return tasks.filter(
    (task) =>
      task.endtime === undefined &&
      task.id === String(vmid) &&
      ['qmshutdown', 'vzshutdown', 'qmreboot', 'vzreboot'].includes(task.type),
  );
}

const runningTasks = () => queryClient.getQueryData<Task[]>(callKey(clusterTasks, {})) ?? [];

export function actionRequest(
  guest: GuestRef,
  action: PowerAction,
  more: Readonly<Record<string, boolean>> = {},
): ApiRequest | undefined {
  const { node, vmid } = guest;
  const method = powerActionsOf(guest).power[action];
  if (!method) return undefined;
  // A shutdown holds the guest lock until it finishes or times out. A stop must not wait for that lock.
  const overrule =
    action === 'stop' && shutdownTasks(runningTasks(), vmid).length > 0 ? { 'overrule-shutdown': true } : {};
  return requestOf(method, { node, vmid, ...overrule, ...more });
}

/** Starts the task for a power action. */
export const startAction = (...args: Parameters<typeof actionRequest>) =>
  sendRequests(actionRequest(...args));

/** Starts the task for a power action and shows any failure as a toast. */
export async function runAction(
  guest: GuestRef & { readonly name?: string | undefined },
  action: PowerAction,
): Promise<void> {
  const title = translate('guest.actionFailed', {
    action: translate(actionLabels[action]),
    name: guestDisplayName(guest),
  });
  await run(title, () =>
    startAction(guest, action).catch((error: unknown) => {
      if (!(error instanceof ApiError && error.text?.id === 'guest.mayRunElsewhere')) throw error;
      // Without quorum, the guest may be running on another node. Explain the risk and let the user decide
      // whether to start it anyway.
      toast({
        variant: 'warning',
        title,
        body: describeError(error, translate).text,
        link: {
          text: translate('guest.startAnyway'),
          onClick: () => void run(title, () => startAction(guest, action, { 'without-quorum': true })),
        },
      });
    }),
  );
}
