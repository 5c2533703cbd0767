import type { ParamsOf } from '@ryokan/api/method.ts';
import { prunePreview } from '@ryokan/api/methods/backup/backup.ts';
import { useQueries } from '@tanstack/react-query';
import { guestNameOf } from '../../../api/guest-names.ts';
import { useCan } from '../../../api/privileges.ts';
import { callKey } from '../../../api/query.ts';
import type { Guest } from '../../../api/rows.ts';
import { api } from '../../../api/session.ts';
import { Consequences } from '../../../components/feedback/consequences.tsx';
import { useT } from '../../../i18n/index.ts';
import type { StorageDefinition } from '../storage/storage-definition.ts';
import { keepAll } from './retention-fields.tsx';

/** Not a valid ID, so no backup belongs to this job. */
const unsavedJob = '(new)';

/**
 * Lists the existing backups that the next run of the job would remove, once all of `nodes` have answered. A job prunes
 * only the backups of its own `guests`.
 */
export function RetentionPreview(props: {
  nodes: readonly string[];
  storage: string;
  retention: string;
  definition: StorageDefinition | undefined;
  job: { readonly id: string; readonly 'prune-backups'?: unknown } | undefined;
  guests: readonly Guest[];
}) {
  const t = useT();
  const { nodes, storage, retention, job } = props;
  // The server would apply the saved retention of the job, which the user may just have cleared.
  const applied =
    retention || (job?.['prune-backups'] ? String(props.definition?.['prune-backups'] ?? keepAll) : '');
  const { backups, isComplete } = useMarkedBackups(
    retention === keepAll ? [] : nodes,
    storage,
    { ...(applied ? { 'prune-backups': applied } : {}), job: job?.id ?? unsavedJob, 'after-backup': true },
    props.guests,
  );
  if (retention === keepAll) return <p className="ry-subtle">{t('backupJob.keepsAll')}</p>;
  // Nodes can see the same folder even if the storage is not marked as shared.
  const unique = [...new Map(backups.map((backup) => [backup.volid, backup])).values()];
  const isKnown = unique.length > 0 && isComplete;
  const consequences = unique
    .filter(({ mark }) => isKnown && mark === 'remove')
    .sort((a, b) => (a.vmid ?? 0) - (b.vmid ?? 0) || a.ctime - b.ctime)
    .map(
      ({ volid: id, vmid = 0, ctime }) =>
        ({ action: 'delete', kind: 'backup', id, name: guestNameOf(vmid), ctime }) as const,
    );
  const preview = t('backupJob.preview', { removed: consequences.length, all: unique.length });
  return (
    <>
      {retention ? null : <p className="ry-subtle">{t('backupJob.keepsStorage')}</p>}
      {/* Without a retention, 0 would prove nothing: /etc/vzdump.conf can set one. */}
      {retention && isKnown && consequences.length === 0 ? <p className="ry-subtle">{preview}</p> : null}
      <Consequences reports={[{ blocked: [], consequences }]} deleteTitle={preview} />
    </>
  );
}

/**
 * Decides how a new job gets the proposed retention. It is only offered, not filled in, if it could remove existing
 * backups, or override the retention of the storage or of its server.
 */
export function useRetentionProposal(
  definition: StorageDefinition | undefined,
  nodes: readonly string[],
  guests: readonly Guest[],
): 'apply' | 'offer' | undefined {
  const storage = definition?.storage ?? '';
  const mayPrune = useCan()(`/storage/${storage}`, 'Datastore.Allocate');
  const { backups, isComplete } = useMarkedBackups(definition ? nodes : [], storage, {}, guests);
  if (!definition || !mayPrune) return undefined;
  const hasOwnRules = definition['prune-backups'] !== undefined || definition.type === 'pbs';
  return !hasOwnRules && isComplete && backups.length === 0 ? 'apply' : 'offer';
}

function useMarkedBackups(
  nodes: readonly string[],
  storage: string,
  options: Omit<ParamsOf<typeof prunePreview>, 'node' | 'storage'>,
  guests: readonly Guest[],
) {
  const results = useQueries({
    queries: nodes.map((node) => {
      const params = { node, storage, ...options };
      return {
        queryKey: callKey(prunePreview, params),
        staleTime: 0,
        queryFn: ({ signal }: { signal: AbortSignal }) => api.call(prunePreview, params, { signal }),
      };
    }),
  });
  const owners = new Set(guests.map(({ type, vmid }) => `${type}/${vmid}`));
  return {
    backups: results
      .flatMap(({ data = [] }) => data)
      .filter(({ type, vmid }) => owners.has(`${type}/${vmid}`)),
    isComplete: results.length > 0 && results.every(({ data }) => data !== undefined),
  };
}
