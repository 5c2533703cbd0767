/** Submits a guest config change and tells the user when it takes effect. */

import { ApiError } from '@ryokan/api/client.ts';
import { qemuConfigSetAsync } from '@ryokan/api/methods/qemu/qemu.ts';
import type { TObject } from '@ryokan/api/schema/types.ts';
import { validate } from '@ryokan/api/validate.ts';
import { kindOf } from '../../../api/guest-kinds.ts';
import { invalidate } from '../../../api/query.ts';
import { type ApiRequest, sendRequests } from '../../../api/request.ts';
import { trackTask, waitForTaskSuccess } from '../../../api/run.ts';
import { api } from '../../../api/session.ts';
import { takeUndoOffer } from '../../../api/undo.ts';
import { toast } from '../../../components/feedback/toasts.tsx';
import { translate } from '../../../i18n/index.ts';
import type { DialogTarget } from './dialog-target.ts';
import { configReads } from './use-entries.ts';

/** Config keys to set, in API format. `delete` lists the keys to remove. */
export type ConfigChange = Readonly<Record<string, string>>;

/**
 * Returns true if only the hotplug failed. The change is still stored as pending, so there is nothing to
 * correct in the form.
 */
export const isHotplugError = (error: unknown): boolean =>
  error instanceof ApiError &&
  Object.values(error.errors).some((text) => text.startsWith('hotplug problem - '));

export function changeRequest(target: DialogTarget, change: ConfigChange, asTask = false): ApiRequest {
  const { node, vmid, digest } = target;
  const method = asTask && target.type === 'qemu' ? qemuConfigSetAsync : kindOf(target).setConfig;
  return { method, params: { node, vmid, ...change, ...(digest ? { digest } : {}) } };
}

/**
 * Applies a config change. VM disks are created by a background task. All other changes are complete when the
 * API call returns.
 */
export async function applyChange(
  target: DialogTarget,
  change: ConfigChange,
  asTask: boolean,
): Promise<void> {
  const request = changeRequest(target, change, asTask);
  const checked = validate<TObject>(kindOf(target).setConfig.params, request.params);
  if (checked.errors) throw new ApiError(400, '', checked.errors);
  const send = () => sendRequests<string | null>({ method: request.method, params: checked.value });
  if (asTask && target.type === 'qemu') {
    const upid = await send();
    trackTask(upid);
    // Ignore a failure here, because failed tasks are already reported elsewhere.
    if (upid && target.running)
      void waitForTaskSuccess(upid).then(
        () => notifyAppliedOrPending(target, change),
        () => undefined,
      );
  } else {
    // Refresh the config even on error. A change that fails to hotplug is still stored as pending, along with
    // the reason.
    await send().finally(() => invalidate(...configReads));
    if (target.running) void notifyAppliedOrPending(target, change);
  }
  await invalidate(...configReads);
}

/**
 * Shows a toast that says whether a change to a running guest was hotplugged or is pending until the next
 * start.
 */
async function notifyAppliedOrPending(target: DialogTarget, change: ConfigChange): Promise<void> {
  const { delete: removed = '', ...set } = change;
  const keys = new Set([...Object.keys(set), ...removed.split(',')]);
  const { node, vmid } = target;
  const rows = await api.call(kindOf(target).pending, { node, vmid }).catch(() => []);
  const pendingRows = rows.filter((row) => keys.has(row.key) && (row.pending !== undefined || row.delete));
  const offer = takeUndoOffer();
  if (pendingRows.length === 0) toast({ variant: 'success', title: translate('config.applied'), ...offer });
  else
    toast({
      variant: 'info',
      title: translate('config.waits', { keys: pendingRows.map((row) => row.key).join(', ') }),
      body: pendingRows.flatMap(({ reason }) => reason ?? []).join('\n'),
      ...offer,
    });
}
