/**
 * Tracks the guests that a paired main site has stopped or deleted, so that a failover does not start them, and those
 * that have another VMID there, so that a new guest can take the former one.
 */
import { textOf } from '@ryokan/api/errors.ts';
import type { ConfigStore } from '../config-store/store.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { remoteGuestStates } from '../sites/standby-interface.ts';
import type { TaskContext } from '../tasks/task.ts';
import { type StandbyJobConfig, siteOfJob } from './job.ts';
import { type FollowedGuest, guestsOfJob, type IdleReason, nowSeconds, updateRecord } from './records.ts';

/** Covers a shutdown for a final backup, and clocks that differ. */
const minIdleSeconds = 3600;

/** Changes nothing if the source is not a paired site, or if that site does not respond. */
export async function recordSourceStates(
  services: GuestServices,
  job: StandbyJobConfig,
  task: TaskContext,
): Promise<void> {
  const site = siteOfJob(services, job);
  if (site === undefined) return;
  const states = await remoteGuestStates(services, site, task.signal).catch((error: unknown) => {
    task.signal.throwIfAborted();
    task.log(textOf(error));
  });
  if (!states) return;
  for (const { key, state, identity, idle, sourceVmid } of guestsOfJob(services.store, job, () => {})) {
    if (state === 'active' || identity.uid === undefined) continue;
    const remote = states.get(identity.uid);
    const reason = !remote ? 'deleted' : remote.isRunning || remote.isLocked ? undefined : 'stopped';
    const since = idle && idle.reason === reason ? idle.since : nowSeconds();
    const present = remote?.vmid ?? sourceVmid;
    // A VMID that the job does not select would leave the guest out of a failover.
    const place =
      present === sourceVmid || job.selects(present)
        ? { sourceVmid: present, movedTo: undefined }
        : { movedTo: present };
    await updateRecord(services.store, job, key, { idle: reason && { reason, since }, ...place });
  }
}

/**
 * Returns a function that reports why a guest was out of use at `time`. A later backup of any guest must show that the
 * main site kept working without it, because a power failure or an attack also stops or deletes guests.
 */
export function idleReasons(
  store: ConfigStore,
  job: StandbyJobConfig,
  time = Number.POSITIVE_INFINITY,
): (guest: FollowedGuest) => IdleReason | undefined {
  const lastBackup = guestsOfJob(store, job, () => {})
    .flatMap(({ points }) => points.filter((point) => point.time <= time))
    .reduce((latest, point) => Math.max(latest, point.time), 0);
  return ({ idle }) => (idle && idle.since + minIdleSeconds < lastBackup ? idle.reason : undefined);
}
