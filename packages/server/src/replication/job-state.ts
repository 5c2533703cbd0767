/** Records the outcome of replication runs, and reports jobs that fail or do not run. */

import { type AnyText, msg, type Text, withTexts } from '@ryokan/api/text.ts';
import { readMembers } from '../cluster/members-document.ts';
import { replicationCfg } from '../config-store/documents/replication-config.ts';
import { changeSections, withValues } from '../config-store/documents/section-document.ts';
import { type ConfigStore, ConflictError } from '../config-store/store.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { guestOwner } from '../guests/core/guest-store.ts';
import { vmidWithName } from '../guests/guest-name.ts';
import { notify } from '../notifications/outbox.ts';
import { wording } from '../notifications/templates/wording.ts';
import {
  maxAttempts,
  nextSync,
  type ReplicationJob,
  type ReplicationState,
  replicationJobs,
  replicationState,
  statePath,
} from './jobs.ts';

/** Number of consecutive failures between notifications. The first failure in a series is always reported. */
const failuresPerReport = 10;
/** A job counts as overdue this long after its scheduled time, because the jobs of a node run one at a time. */
const overdueAfterMs = 15 * 60_000;

/**
 * Changes a job's state and returns the new state. Does nothing if `change` returns undefined, or if the job has been
 * removed or reversed, because the state then describes another replica.
 */
export async function changeReplicationState(
  store: ConfigStore,
  { id, target }: Pick<ReplicationJob, 'id' | 'target'>,
  change: (state: ReplicationState) => ReplicationState | undefined,
): Promise<ReplicationState | undefined> {
  const path = statePath(id);
  for (let attempt = 1; ; attempt++) {
    const conditions = [replicationCfg, path].map((path) => ({
      path,
      revision: store.get(path)?.revision ?? 0,
    }));
    if (!replicationJobs(store).some((job) => job.id === id && job.target === target)) return undefined;
    const state = change(replicationState(store, id));
    if (!state) return undefined;
    try {
      await store.commit(conditions, [{ path, text: `${JSON.stringify(state)}\n` }], {
        author: 'replication',
      });
      return state;
    } catch (error) {
      if (!(error instanceof ConflictError) || attempt >= maxAttempts) throw error;
    }
  }
}

/**
 * Records in a guest's jobs that the guest is on `node`, so that a failover reverses a job toward that node. If a job
 * is about to be reversed, `reverseJob` does this instead.
 */
export async function setJobSource(store: ConfigStore, vmid: number, node: string): Promise<void> {
  const isStale = (job: ReplicationJob) => job.vmid === vmid && job.target !== node && job.source !== node;
  const awaitsReversal = (job: ReplicationJob) =>
    job.vmid === vmid && job.target === node && job.source !== undefined && !job.removal;
  if (replicationJobs(store).some(awaitsReversal) || !replicationJobs(store).some(isStale)) return;
  await changeSections(store, replicationCfg, { author: 'replication' }, (sections) => {
    const stale = replicationJobs(store).filter(isStale);
    return sections.map((section) =>
      stale.some(({ id }) => id === section.id) ? withValues(section, { source: [node] }) : section,
    );
  });
}

/** Records that the guest's volumes no longer descend from its replicas. */
export async function markRolledBack(store: ConfigStore, vmid: number): Promise<void> {
  for (const job of replicationJobs(store).filter((job) => job.vmid === vmid))
    await changeReplicationState(store, job, (state) => ({ ...state, wasRolledBack: true }));
}

/** Records since when a job without a replica has been waiting, because its first run has no scheduled time. */
export async function recordWaiting(
  store: ConfigStore,
  job: ReplicationJob,
  isRunning: boolean,
): Promise<void> {
  const change = (state: ReplicationState) => {
    const isWaiting = state.lastSync === 0 && !isRunning && !job.isDisabled && !job.removal;
    if (isWaiting === (state.waitingSince !== undefined)) return undefined;
    return { ...state, waitingSince: isWaiting ? Math.floor(Date.now() / 1000) : undefined };
  };
  // This runs on every poll, and a change parses all jobs again.
  if (change(replicationState(store, job.id))) await changeReplicationState(store, job, change);
}

/** Counts a failed or skipped run and sends a notification if one is due. */
export async function recordFailure(
  services: Pick<GuestServices, 'store' | 'paths' | 'settings'>,
  job: ReplicationJob,
  error: AnyText,
  run: Partial<ReplicationState> & Pick<ReplicationState, 'lastTry'>,
): Promise<void> {
  const state = await changeReplicationState(services.store, job, (previous) => {
    const { unchanged: _unchanged, texts: _texts, wasSkipped: _wasSkipped, ...kept } = previous;
    return { ...kept, ...run, failures: previous.failures + 1, ...withTexts({ error }) };
  });
  if (!state || state.failures % failuresPerReport !== 1) return;
  const { id, vmid, target } = job;
  const { failures, lastSync } = state;
  const { node } = services.settings;
  const last = lastSync === 0 ? msg`[notice.never] never` : new Date(lastSync * 1000).toLocaleString('sv-SE');
  await notify(services, {
    severity: 'error',
    time: Date.now(),
    fields: { type: 'replication', hostname: node, 'job-id': id },
    data: {
      'job-target': target,
      'job-schedule': job.schedule,
      'last-sync': lastSync,
      'next-sync': nextSync(job, state),
      'failure-count': failures,
      error: String(error),
    },
    ...wording(msg`[notice.replication] Replication Job: ${id} failed`, [
      msg`[notice.replicationBody] Replication job '${id}' of guest ${vmidWithName(services.store, vmid)} from node '${node}' to '${target}' failed (${failures} in a row).`,
      msg`[notice.replicationLast] Last successful run: ${last}`,
      '',
      error,
      '',
      msg`[notice.replicationRetry] It is repeated after 5 to 30 minutes.`,
    ]),
  });
}

export const isClusterMember = (store: ConfigStore, node: string): boolean =>
  readMembers(store)?.nodes[node] !== undefined;

/** Returns why a disabled job could not run even if it were enabled. Such a job is never overdue. */
export function disabledJobProblem(store: ConfigStore, job: ReplicationJob): Text | undefined {
  const { vmid, target } = job;
  const isTargetKnown = isClusterMember(store, target) || guestOwner(store, vmid)?.node === target;
  if (!job.isDisabled || job.removal || isTargetKnown) return undefined;
  return msg`[replication.disabledTargetRemoved] Node '${target}' is no longer in the cluster. Remove the job, and create one with another target`;
}

/** Returns why a job that is due has not run, or undefined if the job is on schedule. */
export function overdueReason(
  store: ConfigStore,
  job: ReplicationJob,
  isOnline: (node: string) => boolean,
): Text | undefined {
  const { id, target } = job;
  const state = replicationState(store, id);
  const next = nextSync(job, state);
  if (job.removal || job.isDisabled) return undefined;
  if (!isClusterMember(store, target))
    return msg`[replication.targetRemoved] The job is overdue: node '${target}' is no longer in the cluster. Remove the job, and create one with another target`;
  if (next === undefined || next > Date.now()) return undefined;
  if (!isOnline(target))
    return msg`[replication.targetOffline] The job is overdue: node '${target}' is offline. The job runs as soon as that node returns`;
  // A run that is due at once, such as the repetition of an interrupted one, has no time. The replica's age counts.
  const due = next === 0 && state.lastSync > 0 ? nextSync(job, { ...state, lastTry: state.lastSync }) : next;
  if (!due || Date.now() - due < overdueAfterMs) return undefined;
  return msg`[replication.overdue] The job is overdue by ${Math.floor((Date.now() - due) / 60_000)} minutes. Check whether the node of the guest is online, and whether another task or job blocks it`;
}
