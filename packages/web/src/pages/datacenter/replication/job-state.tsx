import type { ResultOf } from '@ryokan/api/method.ts';
import type { replicationList } from '@ryokan/api/methods/migration/replication.ts';
import { textIn } from '@ryokan/api/text.ts';
import type { ReactNode } from 'react';
import { useOfflineNodeNames } from '../../../api/hooks.ts';
import { Badge } from '../../../components/badge.tsx';
import { type PlainKey, useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';

export type ReplicationJob = ResultOf<typeof replicationList>[number];

/** Badges for the problems of a job whose last run has not failed, by message ID. */
const problemLabels: Readonly<Record<string, PlainKey>> = {
  'replication.disksNotCopied': 'replication.disksMissing',
  'replication.pendingDisks': 'replication.disksMissing',
  'replication.overdue': 'replication.overdue',
  'replication.targetOffline': 'replication.targetDown',
  'replication.targetRemoved': 'replication.targetGone',
};

/** The state of a replication job, followed by `children` and by the description of its problem. */
export function JobState({ job, children }: { job: ReplicationJob; children?: ReactNode }) {
  const error = job.remove_job || job.disable || job.pid !== undefined ? undefined : textIn(job, 'error');
  return (
    <div>
      <StateBadge job={job} /> {children}
      {error === undefined ? null : <div className="ry-subtle">{localized(error)}</div>}
    </div>
  );
}

export function StateBadge({ job }: { job: ReplicationJob }) {
  const t = useT();
  const offline = useOfflineNodeNames();
  const isTargetOffline = offline.includes(job.target);
  if (job.remove_job) return <Badge tone="warn">{t('replication.removing')}</Badge>;
  if (job.disable) return <Badge tone="quiet">{t('word.disabled')}</Badge>;
  // Only the source node knows how its job is doing.
  if (job.error === undefined && offline.includes(job.source ?? ''))
    return <Badge tone="warn">{t('state.unknown')}</Badge>;
  if (job.pid !== undefined)
    return (
      <Badge tone="info" busy>
        {t('replication.running')}
      </Badge>
    );
  if (job.error === undefined && isTargetOffline)
    return <Badge tone="warn">{t('replication.targetDown')}</Badge>;
  if (job.error === undefined)
    return job.last_sync ? (
      <Badge tone="good">{t('replication.ok')}</Badge>
    ) : (
      <Badge tone="info">{t('replication.waiting')}</Badge>
    );
  if (job.fail_count) return <Badge tone="bad">{t('replication.failed', { count: job.fail_count })}</Badge>;
  return <Badge tone="bad">{t(problemLabels[job.texts?.error?.id ?? ''] ?? 'replication.problem')}</Badge>;
}
