/** Updates one guest on this node, in the way that its kind needs. */
import { textOf } from '@ryokan/api/errors.ts';
import { stackApply } from '@ryokan/api/methods/guests/stacks.ts';
import { lxcUpdateImage } from '@ryokan/api/methods/lxc/lxc-application.ts';
import { type AnyText, msg, textIn, withTexts } from '@ryokan/api/text.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { loadGuest } from '../guests/guest.ts';
import type { LaunchTask } from '../launch/steps.ts';
import { waitUntilIdle } from '../snapshot-jobs/reservation.ts';
import { kindOf } from './check.ts';
import { isRefusal } from './permissions.ts';
import { type LastUpdate, nowSeconds, readState, saveState, unresolvedUpdate } from './state.ts';
import { type SystemUpdateRequest, updateSystem } from './system.ts';
import { snapshotLifetime } from './way-back.ts';

interface UpdateRequest extends SystemUpdateRequest {
  readonly includesImages: boolean;
}

export async function updateGuest(
  services: GuestServices,
  request: UpdateRequest,
  task: LaunchTask,
): Promise<void> {
  const { vmid } = request;
  const kind = kindOf(loadGuest(services, vmid).config.properties);
  if (kind === 'system') return updateSystem(services, request, task);
  const state = readState(services.store, vmid);
  if (kind === 'stack') {
    // A stack that cannot reach its package mirror can still get its images.
    const problem = state.packages && !unresolvedUpdate(state) && textIn(state.packages, 'problem');
    if (problem) task.warn(msg`[patch.packagesSkipped] the packages are not updated: ${problem}`);
    else await updateSystem(services, request, task);
  }
  if (request.includesImages && state.images?.found?.length !== 0)
    await updateImages(services, request, task);
}

/** Both methods go back by themselves, so a failure leaves nothing to resolve. */
async function updateImages(
  services: GuestServices,
  { vmid, waitSeconds }: UpdateRequest,
  task: LaunchTask,
): Promise<void> {
  const { store } = services;
  const isStack = kindOf(loadGuest(services, vmid).config.properties) === 'stack';
  // Both methods refuse a guest that is being backed up.
  await waitUntilIdle(services, vmid, task);
  const outcome = (result: LastUpdate['result'], problem?: AnyText): LastUpdate => ({
    time: nowSeconds(),
    upid: task.upid,
    result,
    ...withTexts({ problem }),
  });
  const { images, last } = readState(store, vmid);
  await saveState(store, vmid, { last: outcome('running') });
  try {
    // For an application, `wait` is a time that always passes, and not a limit.
    if (isStack) await task.step(stackApply, { vmid, pull: true, ...(waitSeconds && { wait: waitSeconds }) });
    else await task.step(lxcUpdateImage, { vmid, expire: snapshotLifetime });
  } catch (error) {
    await saveState(store, vmid, {
      images,
      last: isRefusal(error) ? last : outcome('failed', textOf(error)),
    });
    throw error;
  }
  await saveState(store, vmid, { images: { time: nowSeconds(), found: [] }, last: outcome('ok') });
}
