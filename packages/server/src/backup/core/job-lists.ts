/** Removes a guest from the `vmid` and `exclude` lists of the jobs. */
import { type Section, sectionValue, withValues } from '../../config-store/documents/section-document.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { changeJob, jobs } from '../../tasks/jobs/jobs.ts';
import { hasSelection, isGuestJob, vmidsIn } from './job-selection.ts';

/** An exclusion that outlived its guest would leave out the next guest with that VMID. */
export const endExclusions = (store: ConfigStore, vmid: number, author: string): Promise<void> =>
  removeFromLists(store, 'exclude', vmid, author);

export async function removeFromLists(
  store: ConfigStore,
  key: string,
  vmid: number,
  author: string,
): Promise<void> {
  const listed = (job: Section) => [...vmidsIn(sectionValue(job, key))];
  const edit = (job: Section) => {
    const rest = listed(job).filter((id) => id !== vmid);
    const changed = withValues(job, { [key]: rest.length > 0 ? [rest.join(',')] : undefined });
    // `exclude` alone selects all other guests, which must continue when the list becomes empty.
    return key !== 'exclude' || hasSelection(changed) ? changed : withValues(changed, { all: ['1'] });
  };
  for (const job of jobs(store).filter(isGuestJob))
    if (listed(job).includes(vmid)) await changeJob(store, job.type, job.id, edit, author);
}
