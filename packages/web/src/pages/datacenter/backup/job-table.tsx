import { Button } from '@patternfly/react-core';
import PlusIcon from '@patternfly/react-icons/dist/esm/icons/plus-icon';
import { type ReactNode, useState } from 'react';
import { run, trackTask } from '../../../api/run.ts';
import { Badge } from '../../../components/badge.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import type { MenuEntry } from '../../../components/tables/row-menu.tsx';
import { Time } from '../../../components/time.tsx';
import { useT } from '../../../i18n/index.ts';
import { useScheduleWords } from '../../../util/use-schedule-words.ts';
import type { SelectingJob } from './guest-selection.ts';
import { JobGuests } from './job-guests.tsx';
import { type JobRun, RunBadge, RunsDialog } from './job-runs.tsx';

/** A job of any type that selects guests, with its recent runs. */
export interface ListedJob extends SelectingJob {
  readonly id: string;
  readonly enabled: 0 | 1;
  readonly schedule?: string | undefined;
  readonly comment?: string | undefined;
  readonly class?: string | undefined;
  readonly node?: string | undefined;
  readonly 'next-run'?: number | undefined;
  readonly runs: readonly JobRun[];
}

interface Props<Job extends ListedJob> {
  label: string;
  addLabel: string;
  jobs: readonly Job[];
  empty: ReactNode;
  canModify(job?: Job): boolean;
  /** Starts a run, and returns its UPIDs. */
  start(job: Job): Promise<readonly string[]>;
  /** `job` is undefined for a new job. */
  editDialog(job: Job | undefined, onClose: () => void): ReactNode;
  removeDialog(job: Job, onClose: () => void): ReactNode;
  /** Shown after the name. */
  columns?: readonly Column<Job>[];
  /** Replaces the summary of the guest selection, unless it returns undefined. */
  guestsOf?(job: Job): ReactNode;
}

type OpenDialog<Job> =
  { readonly dialog: 'edit'; readonly job?: Job } | { readonly dialog: 'remove' | 'runs'; readonly job: Job };

/** Lists the jobs of one type, with their results and the actions that all types have. */
export function JobTable<Job extends ListedJob>(props: Props<Job>) {
  const t = useT();
  const [open, setOpen] = useState<OpenDialog<Job>>();
  const close = () => setOpen(undefined);
  const columns = useColumns(props, (job) => setOpen({ dialog: 'runs', job }));
  const start = async (job: Job) => {
    for (const upid of (await run(t('backupJob.runFailed'), () => props.start(job))) ?? []) trackTask(upid);
  };
  const entries = (job: Job): MenuEntry[] => [
    { key: 'run', label: t('word.runNow'), onClick: () => void start(job) },
    { key: 'edit', label: t('action.edit'), onClick: () => setOpen({ dialog: 'edit', job }) },
    {
      key: 'remove',
      label: t('action.remove'),
      danger: true,
      onClick: () => setOpen({ dialog: 'remove', job }),
    },
  ];
  const menu = {
    nameOf: ({ id }: Job) => id,
    entries: (job: Job) => (props.canModify(job) ? entries(job) : []),
  };
  return (
    <>
      <DataTable<Job>
        wraps
        label={props.label}
        rows={props.jobs}
        rowKey={(job) => job.id}
        filterBy={(job) => [job.id, job.comment, job.schedule, job.vmid]}
        initialSort={{ key: 'id' }}
        columns={columns}
        {...(props.canModify() ? { menu } : {})}
        actions={
          props.canModify() ? (
            <Button icon={<PlusIcon />} onClick={() => setOpen({ dialog: 'edit' })}>
              {props.addLabel}
            </Button>
          ) : null
        }
        empty={props.empty}
      />
      {open?.dialog === 'edit' ? props.editDialog(open.job, close) : null}
      {open?.dialog === 'runs' ? (
        <RunsDialog about={open.job.id} runs={open.job.runs} onClose={close} />
      ) : null}
      {open?.dialog === 'remove' ? props.removeDialog(open.job, close) : null}
    </>
  );
}

function useColumns<Job extends ListedJob>(
  { columns = [], guestsOf }: Props<Job>,
  showRuns: (job: Job) => void,
): Column<Job>[] {
  const t = useT();
  const inWords = useScheduleWords();
  return [
    {
      key: 'id',
      title: t('column.name'),
      sort: (job) => job.id,
      render: (job) => (
        <>
          {job.id} {job.enabled ? null : <Badge tone="quiet">{t('word.disabled')}</Badge>}
          {job.comment ? <div className="ry-subtle">{job.comment}</div> : null}
        </>
      ),
    },
    ...columns,
    {
      key: 'schedule',
      title: t('schedule.title'),
      wide: true,
      render: (job) => <span title={job.schedule}>{inWords(job.schedule)}</span>,
    },
    {
      key: 'guests',
      title: t('backupJob.guests'),
      width: 'min(14rem, max(14vw, 5.5rem))',
      render: (job) => (
        <>
          {guestsOf?.(job) ??
            (job.class ? t('powerJob.ofClass', { name: job.class }) : <JobGuests job={job} />)}
          {job.node ? ` (${job.node})` : ''}
        </>
      ),
    },
    {
      key: 'result',
      title: t('backupJob.lastResult'),
      width: 'min(13rem, max(14vw, 7.5rem))',
      render: (job) =>
        job.runs[0] ? (
          <button type="button" className="ry-link" onClick={() => showRuns(job)}>
            <RunBadge status={job.runs[0].status} isPast={!job['next-run']} /> <Time at={job.runs[0].time} />
          </button>
        ) : (
          <span className="ry-subtle">{t('backupJob.neverRun')}</span>
        ),
    },
    {
      key: 'next',
      title: t('backupJob.next'),
      width: 'min(8rem, 10vw)',
      wide: true,
      sort: (job) => job['next-run'],
      render: (job) => (job['next-run'] ? <Time at={job['next-run']} /> : '–'),
    },
  ];
}
