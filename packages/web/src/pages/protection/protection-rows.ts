/** Joins the cluster-wide lists into one row for each guest. The number of requests does not depend on the guests. */
import type { ResultOf } from '@ryokan/api/method.ts';
import { backupJobs, guestsNotBackedUp } from '@ryokan/api/methods/backup/backup-jobs.ts';
import { guestBackupStates } from '@ryokan/api/methods/backup/backup-verification.ts';
import { guestProtection } from '@ryokan/api/methods/guests/guest-protection.ts';
import { snapshotJobs } from '@ryokan/api/methods/guests/snapshot-jobs.ts';
import { haStatus } from '@ryokan/api/methods/ha/ha-status.ts';
import { replicationList } from '@ryokan/api/methods/migration/replication.ts';
import { useIsSingleNode, useResources } from '../../api/hooks.ts';
import { invalidate, useCall } from '../../api/query.ts';
import { type Guest, isGuest } from '../../api/rows.ts';
import type { HaRow } from '../datacenter/ha/failover.ts';
import { sidOf } from '../datacenter/ha/sid.ts';
import type { ReplicationJob } from '../datacenter/replication/job-state.tsx';
import type { BackupState } from '../guest/backups/findings.tsx';

/** A member is undefined if it is unknown. */
export interface GuestRow extends Guest {
  readonly backup: BackupState | undefined;
  readonly facts: ResultOf<typeof guestProtection>[number] | undefined;
  readonly replicas: readonly ReplicationJob[] | undefined;
  readonly ha: readonly HaRow[] | undefined;
}

/** After an error, the earlier response is outdated and counts as unknown. */
function indexed<T, K>(query: { data: readonly T[] | undefined; error: unknown }, keyOf: (item: T) => K) {
  const groups = new Map<K, T[]>();
  for (const item of query.data ?? []) groups.set(keyOf(item), [...(groups.get(keyOf(item)) ?? []), item]);
  return (key: K) => (query.data && !query.error ? (groups.get(key) ?? []) : undefined);
}

export const refreshProtection = () =>
  invalidate(
    guestBackupStates,
    guestProtection,
    replicationList,
    haStatus,
    backupJobs,
    snapshotJobs,
    guestsNotBackedUp,
  );

export function useProtectionRows() {
  const { rows, loaded } = useResources();
  const isCluster = !useIsSingleNode() && loaded;
  const options = { everyMs: 30_000, staleTime: 0 };
  const backups = useCall(guestBackupStates, {}, options);
  const facts = useCall(guestProtection, {}, options);
  const replicas = useCall(replicationList, {}, { ...options, enabled: isCluster });
  const ha = useCall(haStatus, {}, { ...options, enabled: isCluster });
  const queries = [backups, facts, ...(isCluster ? [replicas, ha] : [])];
  const backupOf = indexed(backups, ({ vmid }) => vmid);
  const factsOf = indexed(facts, ({ vmid }) => vmid);
  const replicasOf = indexed(replicas, ({ guest }) => guest);
  const haOf = indexed(ha, ({ sid }) => sid);
  return {
    isCluster,
    isLoading: !loaded || queries.some(({ isFetchedAfterMount }) => !isFetchedAfterMount),
    error: queries.find(({ error }) => error)?.error,
    rows: rows.filter(isGuest).map(
      (guest): GuestRow => ({
        ...guest,
        backup: backupOf(guest.vmid)?.[0],
        facts: factsOf(guest.vmid)?.[0],
        replicas: replicasOf(guest.vmid),
        ha: haOf(sidOf(guest)),
      }),
    ),
  };
}
