/** Resolves the VMIDs of a request to the guests of a job. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { vmidsIn } from '../backup/core/job-selection.ts';
import type { ConfigStore } from '../config-store/store.ts';
import type { StandbyJobConfig } from './job.ts';
import { type FollowedGuest, guestsOfJob } from './records.ts';

/** Returns the named guests, or else those that the job selects. A damaged record does not hold up the others. */
export function selectGuests(
  store: ConfigStore,
  job: StandbyJobConfig,
  vmids: string | undefined,
  onDamage: (error: unknown) => void = () => {},
): FollowedGuest[] {
  const guests = guestsOfJob(store, job, onDamage);
  if (!vmids) return guests.filter(({ sourceVmid }) => job.selects(sourceVmid));
  return [...vmidsIn(vmids)].map((vmid) => {
    const guest = guests.find((candidate) => candidate.vmid === vmid);
    if (guest) return guest;
    throw new RyokanError(
      'not-found',
      msg`[standby.noSuchGuest] the standby job '${job.id}' has no guest ${vmid}. List its guests with 'ryokan standby guests ${job.id}'`,
    );
  });
}

/** Like `selectGuests`, but throws if there is no guest, so that a failover never succeeds by doing nothing. */
export function requireGuests(...args: Parameters<typeof selectGuests>): FollowedGuest[] {
  const guests = selectGuests(...args);
  if (guests.length > 0) return guests;
  const [, { id }] = args;
  throw new RyokanError(
    'state',
    msg`[standby.noGuests] the standby job '${id}' has no guests yet. Run 'ryokan standby update ${id}' first`,
  );
}
