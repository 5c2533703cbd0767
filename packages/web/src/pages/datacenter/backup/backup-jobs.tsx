import { Button } from '@patternfly/react-core';
import PlusIcon from '@patternfly/react-icons/dist/esm/icons/plus-icon';
import type { ResultOf } from '@ryokan/api/method.ts';
import { backupRun } from '@ryokan/api/methods/backup/backup.ts';
import { backupJobDelete, backupJobs, guestsNotBackedUp } from '@ryokan/api/methods/backup/backup-jobs.ts';
import { withoutStorageOptions } from '@ryokan/api/schema/backup-options.ts';
import { useState } from 'react';
import { Link } from 'react-router';
import { useResources } from '../../../api/hooks.ts';
import { invalidate, useCall } from '../../../api/query.ts';
import { run, trackTask } from '../../../api/run.ts';
import { api, hasAreaPrivilege } from '../../../api/session.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { ErrorNotice } from '../../../components/feedback/error-notice.tsx';
import { Loading } from '../../../components/feedback/loading.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import type { MenuEntry } from '../../../components/tables/row-menu.tsx';
import { Time } from '../../../components/time.tsx';
import { useT } from '../../../i18n/index.ts';
import { BackupJobDialog } from './backup-job-dialog.tsx';

export type BackupJob = ResultOf<typeof backupJobs>[number];

type OpenDialog =
  | { readonly dialog: 'add' }
  | { readonly dialog: 'edit' | 'remove'; readonly job: BackupJob };

const jobOnlyKeys = new Set([
  'id',
  'type',
  'schedule',
  'enabled',
  'comment',
  'next-run',
  'repeat-missed',
  'node',
]);

/**
 * Converts a job to the parameters of a single backup run. Options that the job returns as objects are
 * serialized to property strings.
 */
function optionsOf(job: BackupJob): object {
  const text = (value: object) => Object.entries(value).map(([key, fieldValue]) => `${key}=${fieldValue}`);
  return Object.fromEntries(
    Object.entries(job.dumpdir === undefined ? job : withoutStorageOptions(job))
      .filter(([key, value]) => !jobOnlyKeys.has(key) && value !== undefined)
      .map(([key, value]) => [
        key,
        typeof value === 'object' && !Array.isArray(value) ? text(value as object).join(',') : value,
      ]),
  );
}

/** Lists the datacenter's backup jobs and links to the guests that no job covers. */
export default function BackupJobs() {
  const t = useT();
  const { data, error, refetch } = useCall(backupJobs, {});
  const [open, setOpen] = useState<OpenDialog>();
  const canModify = hasAreaPrivilege('dc', 'Sys.Modify');
  const { rows } = useResources();
  const nodes = rows.flatMap((row) =>
    row.type === 'node' && row.status === 'online' ? [row.node ?? ''] : [],
  );
  const start = (job: BackupJob) =>
    run(t('backupJob.runFailed'), async () => {
      // A node that refuses the job must not keep the others from backing up their guests.
      await Promise.all(
        (job.node ? [job.node] : nodes).map(async (node) =>
          trackTask(await api.call(backupRun, { node, ...optionsOf(job) })),
        ),
      );
    });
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
      width: 'min(16rem, 28vw)',
      sort: (job) => job.schedule,
      render: (job) => job.schedule,
    },
    { key: 'guests', title: t('backupJob.guests'), render: (job) => <Guests job={job} /> },
    {
      key: 'storage',
      title: t('column.storage'),
      width: '10rem',
      wide: true,
      sort: (job) => String(job.storage ?? job.dumpdir ?? t('backupJob.nodeDefault')),
      render: (job) => String(job.storage ?? job.dumpdir ?? t('backupJob.nodeDefault')),
    },
    {
      key: 'next',
      title: t('backupJob.next'),
      width: 'min(12rem, 28vw)',
      sort: (job) => (job.enabled === 0 ? undefined : job['next-run']),
      render: (job) =>
        job.enabled !== 0 && job['next-run'] ? <Time at={job['next-run']} /> : t('backupJob.disabled'),
    },
    { key: 'comment', title: t('access.comment'), wide: true, render: (job) => job.comment },
  ];
  const entries = (job: BackupJob): MenuEntry[] => [
    { key: 'run', label: t('backupJob.run'), onClick: () => void start(job) },
    { key: 'edit', label: t('action.edit'), onClick: () => setOpen({ dialog: 'edit', job }) },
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
        label={t('tab.backups')}
        rows={data}
        rowKey={(job) => job.id}
        filterBy={(job) => [job.id, job.comment, job.schedule]}
        initialSort={{ key: 'next' }}
        columns={columns}
        {...(canModify ? { menu: { nameOf: ({ id }: BackupJob) => id, entries } } : {})}
        actions={
          <>
            <UncoveredGuestsLink />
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
      {open?.dialog === 'remove' ? (
        <ConfirmDialog
          title={t('backupJob.removeTitle')}
          confirm={t('action.remove')}
          onClose={() => setOpen(undefined)}
          run={async () => {
            await api.call(backupJobDelete, { id: open.job.id });
            await invalidate(backupJobs, guestsNotBackedUp);
          }}
        >
          <p>{t('backupJob.removeBody')}</p>
        </ConfirmDialog>
      ) : null}
    </>
  );
}

function Guests({ job }: { job: BackupJob }) {
  const t = useT();
  if (job.pool) return t('backupJob.ofPool', { pool: String(job.pool) });
  if (job.vmid) return String(job.vmid).split(',').join(', ');
  if (job.tags) return t('backupJob.ofTags', { tags: job.tags.split(/[,;]/).join(', ') });
  return job.exclude ? t('backupJob.allBut', { ids: String(job.exclude) }) : t('backupJob.all');
}

/** Shows how many guests are not covered by a backup job, with a link to the list. */
function UncoveredGuestsLink() {
  const t = useT();
  const { data = [] } = useCall(guestsNotBackedUp, {});
  const count = data.filter(({ reason }) => reason !== 'disks-excluded').length;
  return count === 0 ? null : (
    <Link to="/datacenter/backups?part=guests">{t('backupJob.leftOut', { count })}</Link>
  );
}
