import { Button } from '@patternfly/react-core';
import PlusIcon from '@patternfly/react-icons/dist/esm/icons/plus-icon';
import {
  backupJobDelete,
  backupJobRuns,
  backupJobStart,
  backupJobs,
  guestsNotBackedUp,
} from '@ryokan/api/methods/backup/backup-jobs.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useState } from 'react';
import { Link } from 'react-router';
import { invalidate, useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { run, waitForTaskSuccess } from '../../../api/run.ts';
import { api, hasAreaPrivilege } from '../../../api/session.ts';
import { Badge } from '../../../components/badge.tsx';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { ErrorNotice } from '../../../components/feedback/error-notice.tsx';
import { Loading } from '../../../components/feedback/loading.tsx';
import { toast, toastError } from '../../../components/feedback/toasts.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import type { MenuEntry } from '../../../components/tables/row-menu.tsx';
import { Time } from '../../../components/time.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { useOpenRequest } from '../../../util/use-open-request.ts';
import { useScheduleWords } from '../../../util/use-schedule-words.ts';
import { BackupJobDialog } from './backup-job-dialog.tsx';
import { type BackupJob, isScheduled, selectionOf } from './guest-selection.ts';
import { JobGuests } from './job-guests.tsx';
import { RunBadge, RunsDialog } from './job-runs.tsx';

type OpenDialog =
  { readonly dialog: 'add' } | { readonly dialog: 'edit' | 'remove' | 'runs'; readonly job: BackupJob };

/** Polling interval for the results, which change without an event when a node does not report. */
const everyMs = 5000;

/** Lists the datacenter's backup jobs and links to the guests that no job covers. */
export default function BackupJobs() {
  const t = useT();
  const { data, error, refetch } = useCall(backupJobs, {}, { everyMs: 60_000 });
  const [open, setOpen] = useState<OpenDialog>();
  const canModify = hasAreaPrivilege('dc', 'Sys.Modify');
  useOpenRequest(canModify ? ['add'] : [], () => setOpen({ dialog: 'add' }));
  const inWords = useScheduleWords();
  const results = useCall(backupJobRuns, {}, { everyMs });
  const runsOf = (job: BackupJob) => results.data?.filter(({ id }) => id === job.id) ?? [];
  const start = async (job: BackupJob) => {
    const upids = await run(t('backupJob.runFailed'), () => api.call(backupJobStart, { id: job.id }));
    await invalidate(backupJobRuns);
    if (!upids) return;
    toast({ variant: 'info', title: t('backupJob.started') });
    // One result is announced for the run, when the last node has finished.
    const ends = await Promise.allSettled(upids.map((upid) => waitForTaskSuccess(upid)));
    const failure = ends.find((end) => end.status === 'rejected');
    if (failure) return toastError(t('backupJob.failed'), failure.reason);
    // Warnings have their own toast.
    if (ends.some((end) => end.status === 'fulfilled' && end.value === 'warning')) return;
    // A node that is offline has no task. Only the recorded result covers its guests.
    const [last] = await api.call(backupJobRuns, { id: job.id }).catch(() => []);
    if (upids.length > 0 && last?.status === 'ok')
      toast({ variant: 'success', title: t('backupJob.succeeded') });
    else toast({ variant: 'info', title: t('backupJob.ended') });
  };
  if (error && !data)
    return (
      <div className="ry-summary">
        <ErrorNotice error={error} onRetry={refetch} />
      </div>
    );
  if (!data) return <Loading />;
  const columns: Column<BackupJob>[] = [
    {
      key: 'schedule',
      title: t('schedule.title'),
      sort: (job) => job.schedule,
      render: (job) => (
        <>
          <span title={job.schedule}>{inWords(job.schedule)}</span>{' '}
          {job.enabled === 0 ? <Badge tone="quiet">{t('word.disabled')}</Badge> : null}
          {job.comment ? <div className="ry-subtle">{job.comment}</div> : null}
        </>
      ),
    },
    {
      key: 'guests',
      title: t('backupJob.guests'),
      width: 'min(14rem, max(14vw, 5.5rem))',
      render: (job) => (
        <>
          <JobGuests job={job} />
          {job.node ? ` (${job.node})` : ''}
          {selectionOf(job).excluded ? (
            <div className="ry-subtle">
              {t('backupJob.excludedGuests')}: {job.exclude}
            </div>
          ) : null}
          {job['test-only'] ? <div className="ry-subtle">{t('backupJob.testOnly')}</div> : null}
        </>
      ),
    },
    {
      key: 'storage',
      title: t('column.storage'),
      width: 'min(9rem, 10vw)',
      wide: true,
      sort: (job) => String(job.storage ?? job.dumpdir ?? t('backupJob.nodeDefault')),
      render: (job) => String(job.storage ?? job.dumpdir ?? t('backupJob.nodeDefault')),
    },
    {
      key: 'result',
      title: t('backupJob.lastResult'),
      width: 'min(13rem, max(14vw, 7.5rem))',
      render: (job) => {
        const [last] = runsOf(job);
        if (job.problem)
          return (
            <>
              <Badge tone="bad">{t('backupJob.cannotRun')}</Badge>
              <div className="ry-subtle">{localized(textIn(job, 'problem') ?? '')}</div>
            </>
          );
        if (results.error) return <Badge tone="warn">{t('state.unknown')}</Badge>;
        if (!last) return <span className="ry-subtle">{results.data ? t('backupJob.neverRun') : '…'}</span>;
        return (
          <>
            <button type="button" className="ry-link" onClick={() => setOpen({ dialog: 'runs', job })}>
              <RunBadge status={last.status} isPast={!isScheduled(job)} /> <Time at={last.time} />
            </button>
            {isScheduled(job) ? null : <div className="ry-subtle">{t('backupJob.noFurtherRuns')}</div>}
          </>
        );
      },
    },
    {
      key: 'next',
      title: t('backupJob.next'),
      width: 'min(8rem, 10vw)',
      wide: true,
      sort: (job) => (job.enabled === 0 ? undefined : job['next-run']),
      render: (job) => (job.enabled !== 0 && job['next-run'] ? <Time at={job['next-run']} /> : '–'),
    },
  ];
  const entries = (job: BackupJob): MenuEntry[] => [
    { key: 'run', label: t('word.runNow'), onClick: () => void start(job) },
    { key: 'edit', label: t('action.edit'), onClick: () => setOpen({ dialog: 'edit', job }) },
    ...(runsOf(job).length > 0
      ? [{ key: 'runs', label: t('backupJob.runs'), onClick: () => setOpen({ dialog: 'runs', job }) }]
      : []),
    {
      key: 'remove',
      label: t('action.remove'),
      danger: true,
      onClick: () => setOpen({ dialog: 'remove', job }),
    },
  ];
  return (
    <>
      <DataTable<BackupJob>
        wraps
        label={t('tab.backups')}
        rows={data}
        rowKey={(job) => job.id}
        filterBy={(job) => [job.id, job.comment, job.schedule, inWords(job.schedule), job.storage, job.vmid]}
        initialSort={{ key: 'next' }}
        columns={columns}
        {...(canModify ? { menu: { nameOf: ({ id }: BackupJob) => id, entries } } : {})}
        actions={
          <>
            <UncoveredGuestsLink />
            {hasAreaPrivilege('vms', 'VM.Backup') ? (
              <Link to="/create/restore">{t('create.restore')}</Link>
            ) : null}
            {canModify ? (
              <Button icon={<PlusIcon />} onClick={() => setOpen({ dialog: 'add' })}>
                {t('backupJob.add')}
              </Button>
            ) : null}
          </>
        }
        empty={<Empty title={t('backupJob.none')}>{t('backupJob.noneBody')}</Empty>}
      />
      {open?.dialog === 'add' ? <BackupJobDialog onClose={() => setOpen(undefined)} /> : null}
      {open?.dialog === 'edit' ? <BackupJobDialog job={open.job} onClose={() => setOpen(undefined)} /> : null}
      {open?.dialog === 'runs' ? (
        <RunsDialog
          about={open.job.comment ?? inWords(open.job.schedule)}
          runs={runsOf(open.job)}
          onClose={() => setOpen(undefined)}
        />
      ) : null}
      {open?.dialog === 'remove' ? (
        <ConfirmDialog
          title={t('backupJob.removeTitle')}
          confirm={t('action.remove')}
          onClose={() => setOpen(undefined)}
          request={requestOf(backupJobDelete, { id: open.job.id })}
          refresh={[backupJobs, guestsNotBackedUp]}
        >
          <p>{t('backupJob.removeBody')}</p>
        </ConfirmDialog>
      ) : null}
    </>
  );
}

/** Shows how many guests are not covered by a backup job, with a link to the list. */
function UncoveredGuestsLink() {
  const t = useT();
  const { data = [] } = useCall(guestsNotBackedUp, {});
  const count = data.filter(
    ({ reason = 'no-job' }) => reason === 'no-job' || reason === 'job-disabled',
  ).length;
  return count === 0 ? null : <Link to="/datacenter/protection">{t('backupJob.leftOut', { count })}</Link>;
}
