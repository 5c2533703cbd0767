/** Computes the changes that take a guest out of a backup job of Proxmox VE, and put it back. */
import { splitList } from '@ryokan/api/schema/formats.ts';

/** The options of a job, as strings. */
export type JobOptions = Readonly<Record<string, string | undefined>>;
/** An undefined value deletes its option. */
export type JobChange = Readonly<Record<string, string | undefined>>;

/**
 * A job cannot have an empty list of guests, so it is disabled with its last one. This suffix of its comment tells the
 * administrator why, and tells the revert of any of its guests that the remaining one has left too.
 */
const disabledMark = '[disabled by the import to Ryokan]';

const isDisabledByImport = (job: JobOptions): boolean =>
  job.enabled === '0' && job.comment?.endsWith(disabledMark) === true;
const vmidsOf = (list = ''): string[] => splitList(list);

/** Follows the precedence of `get_included_guests` in PVE/VZDump.pm. `exclude` has no effect on a pool. */
export function selects(job: JobOptions, vmid: string, pool: string | undefined): boolean {
  if (job.pool) return job.pool === pool;
  if (job.vmid) return vmidsOf(job.vmid).includes(vmid) && !isDisabledByImport(job);
  return (job.all === '1' || job.exclude !== undefined) && !vmidsOf(job.exclude).includes(vmid);
}

/** Returns undefined if the job needs no change, or selects its guests by pool. */
export function withoutGuest(job: JobOptions, vmid: string): JobChange | undefined {
  if (!selects(job, vmid, undefined)) return undefined;
  if (!job.vmid) return { all: '1', exclude: [...vmidsOf(job.exclude), vmid].join(',') };
  const others = vmidsOf(job.vmid).filter((other) => other !== vmid);
  if (others.length > 0) return { vmid: others.join(',') };
  if (job.enabled === '0') return undefined;
  return { enabled: '0', comment: [job.comment, disabledMark].filter(Boolean).join(' ') };
}

/** Reverses `withoutGuest`, and keeps what else has changed since. Returns undefined if there is nothing to do. */
export function withGuest(job: JobOptions, vmid: string): JobChange | undefined {
  if (job.pool || selects(job, vmid, undefined)) return undefined;
  if (!job.vmid) {
    const others = vmidsOf(job.exclude).filter((other) => other !== vmid);
    return job.exclude === undefined ? undefined : { all: '1', exclude: others.join(',') || undefined };
  }
  if (!isDisabledByImport(job)) return { vmid: [...vmidsOf(job.vmid), vmid].join(',') };
  return { vmid, enabled: '1', comment: job.comment?.slice(0, -disabledMark.length).trimEnd() || undefined };
}
