/** The permissions of snapshot jobs, which select guests and run as root. */
import { digestMismatch, RyokanError } from '@ryokan/api/errors.ts';
import type { Privilege } from '@ryokan/api/privileges.ts';
import { msg } from '@ryokan/api/text.ts';
import { isEmptySelection, selectionIn, vmidsIn } from '../../backup/core/job-selection.ts';
import { type Section, sectionValue } from '../../config-store/documents/section-document.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { guestsOfJob } from '../../snapshot-jobs/jobs.ts';
import { jobDigest, jobs, requireJob } from '../../tasks/jobs/jobs.ts';
import type { Call } from '../handler-table.ts';

/** The message names no guest, because the caller may not be allowed to know of it. */
const forbidden = (privilege: string): RyokanError =>
  new RyokanError(
    'forbidden',
    msg`[snapshot.jobForbidden] Permission check failed (every guest that the job can select, ${privilege})`,
  );

const maySee = (call: Call, job: Section): boolean =>
  ['vmid', 'exclude']
    .flatMap((key) => [...vmidsIn(sectionValue(job, key))])
    .every((vmid) => call.can(`/vms/${vmid}`, ['VM.Audit']));

export class GuestJobAccess {
  constructor(
    private readonly store: ConfigStore,
    private readonly type: string,
    /** The caller needs these for the job's present guests, and for those that it may select later. */
    private readonly privileges: readonly Privilege[],
  ) {}

  visibleJobs(call: Call): Section[] {
    return jobs(this.store, this.type).filter((job) => maySee(call, job));
  }

  requireVisible(call: Call, id: string): Section {
    const job = requireJob(this.store, this.type, id);
    if (!maySee(call, job)) throw forbidden('VM.Audit');
    return job;
  }

  requireAuthorized(call: Call, id: string): Section {
    return this.authorize(call, requireJob(this.store, this.type, id));
  }

  /** Returns the argument for `createGuestJob` and `updateGuestJob`. */
  change(call: Call, id: string, digest?: string, validate?: (job: Section) => unknown) {
    const check = (job: Section, before?: Section) => {
      if (before) this.authorize(call, before);
      if (before && digest !== undefined && digest !== jobDigest(before)) throw digestMismatch();
      this.authorize(call, job);
      validate?.(job);
    };
    return { type: this.type, id, author: call.user, check };
  }

  private authorize(call: Call, job: Section): Section {
    const selection = selectionIn(job);
    const { pool, vmid } = selection;
    const vmids = [...vmidsIn(vmid), ...guestsOfJob(this.store, job).map((guest) => guest.vmid)];
    const paths = vmids.map((id) => `/vms/${id}`);
    if (pool !== undefined) paths.push(`/pool/${pool}`);
    // No guest has VMID 0, so only a permission that propagates to future guests covers this path.
    else if (!vmid && !isEmptySelection(selection)) paths.push('/vms/0');
    if (!paths.every((path) => call.can(path, this.privileges))) throw forbidden(this.privileges.join(', '));
    return job;
  }
}
