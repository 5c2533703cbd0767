import { Button } from '@patternfly/react-core';
import { type StandbyGuest, type StandbyJob, standbyRun } from '@ryokan/api/methods/backup/standby.ts';
import { type Rehearsal, standbyRehearsals } from '@ryokan/api/methods/backup/standby-rehearsal.ts';
import { textIn } from '@ryokan/api/text.ts';
import { Link } from 'react-router';
import { useIsSingleNode, useTasks } from '../../api/hooks.ts';
import { useCall } from '../../api/query.ts';
import { guestDisplayName } from '../../api/rows.ts';
import { run, trackTask } from '../../api/run.ts';
import { api } from '../../api/session.ts';
import { Badge } from '../../components/badge.tsx';
import { Facts, Panel } from '../../components/facts.tsx';
import { Empty } from '../../components/feedback/empty.tsx';
import { RunningTasks } from '../../components/feedback/running-tasks.tsx';
import { type Column, DataTable } from '../../components/tables/data-table.tsx';
import { type MenuEntry, RowMenu } from '../../components/tables/row-menu.tsx';
import { Time } from '../../components/time.tsx';
import { useTaskLink } from '../../frame/task-link.ts';
import { useT } from '../../i18n/index.ts';
import { localized } from '../../i18n/messages.ts';
import { useFormat } from '../../util/use-format.ts';
import { useScheduleWords } from '../../util/use-schedule-words.ts';
import { RehearsalBadge, RehearsedState } from './report-dialog.tsx';
import { DataAge, isRecoverable, StandbyState } from './standby-state.tsx';

export interface OpenDialog {
  readonly dialog: 'edit' | 'remove' | 'failover' | 'switch' | 'rehearse' | 'reports' | 'points' | 'forget';
  readonly id: string;
  /** The guest whose row has opened the dialog. */
  readonly vmid?: number | undefined;
}

type Open = (dialog: OpenDialog['dialog'], vmid?: number) => void;

/** One standby job with its state, its actions and its guests. */
export function JobPanel(props: { job: StandbyJob; mayModify: boolean; open: (dialog: OpenDialog) => void }) {
  const t = useT();
  const { job, mayModify } = props;
  const { id, node } = job;
  const reports = useCall(standbyRehearsals, { id }, { everyMs: 10_000, staleTime: 0 }).data;
  const tasks = useTasks().filter(
    (task) => task.endtime === undefined && task.type.startsWith('standby') && task.id === id,
  );
  const open: Open = (dialog, vmid) => props.open({ dialog, id, vmid });
  const columns = useColumns(job, reports ?? [], open);
  const update = async () =>
    trackTask(await run(t('standby.updateFailed'), () => api.call(standbyRun, { node, id })));
  const entry = (dialog: OpenDialog['dialog'], label: string, reason?: string | false, vmid?: number) => ({
    key: dialog,
    label,
    reason: reason || undefined,
    onClick: () => open(dialog, vmid),
  });
  const notPaired = job.site === undefined && t('standby.needsSite');
  const guestEntries = (guest: StandbyGuest): MenuEntry[] => {
    const { vmid, state } = guest;
    const isActive = state === 'active' && t('standby.isActive');
    const unusable = isActive || (!isRecoverable(guest) && t('standby.notRecoverable'));
    return [
      entry('rehearse', t('standby.rehearse'), unusable, vmid),
      entry('switch', t('standby.switch'), isActive || notPaired, vmid),
      entry('failover', t('standby.failover'), unusable, vmid),
      { ...entry('forget', t('standby.forget'), false, vmid), danger: true, divided: true },
    ];
  };
  const hasStandbys = job.guests.some(isRecoverable);
  const actions = (
    <>
      <Button size="sm" variant="secondary" onClick={() => void update()}>
        {t('standby.update')}
      </Button>
      <Button size="sm" variant="secondary" isDisabled={!hasStandbys} onClick={() => open('rehearse')}>
        {t('standby.rehearse')}
      </Button>
      <Button
        size="sm"
        variant="secondary"
        isDanger
        isDisabled={!hasStandbys}
        onClick={() => open('failover')}
      >
        {t('standby.failover')}
      </Button>
      <RowMenu
        label={t('standby.actionsOf', { id })}
        entries={[
          entry('switch', t('standby.switch'), notPaired),
          entry('edit', t('action.edit')),
          { ...entry('remove', t('action.remove')), danger: true, divided: true },
        ]}
      />
    </>
  );
  return (
    <Panel title={id} className="ry-span ry-standby-job" actions={mayModify ? actions : null}>
      <JobFacts job={job} reports={reports} open={open} />
      {tasks.length > 0 ? <RunningTasks tasks={tasks} /> : null}
      <DataTable<StandbyGuest>
        inline
        wraps
        label={t('standby.guestsOf', { id })}
        rows={job.guests}
        rowKey={({ vmid }) => String(vmid)}
        initialSort={{ key: 'guest' }}
        columns={columns}
        {...(mayModify ? { menu: { nameOf: guestDisplayName, entries: guestEntries } } : {})}
        empty={<Empty title={t('standby.noGuests')}>{t('standby.noGuestsBody')}</Empty>}
      />
    </Panel>
  );
}

function JobFacts(props: { job: StandbyJob; reports: readonly Rehearsal[] | undefined; open: Open }) {
  const t = useT();
  const format = useFormat();
  const inWords = useScheduleWords();
  const isSingleNode = useIsSingleNode();
  const { job, reports } = props;
  const times = job.guests.filter(isRecoverable).flatMap(({ time }) => time ?? []);
  const [last] = reports ?? [];
  const recoveryTime = last?.['recovery-time'];
  const rehearsal = last ? (
    <button type="button" className="ry-link" onClick={() => props.open('reports')}>
      <RehearsalBadge status={last.status} /> <Time at={last.time} />
    </button>
  ) : (
    reports && <span className="ry-subtle">{t('standby.neverRehearsed')}</span>
  );
  return (
    <div className="ry-standby-facts">
      <Facts
        rows={[
          [t('standby.source'), job.source],
          [t('standby.pointsStorage'), job.points],
          isSingleNode ? undefined : [t('column.node'), job.node],
          [
            t('schedule.title'),
            job.enabled ? (
              inWords(job.schedule)
            ) : (
              <Badge key="off" tone="warn">
                {t('word.disabled')}
              </Badge>
            ),
          ],
          [t('access.comment'), job.comment],
        ]}
      />
      <Facts
        rows={[
          [t('standby.lastUpdate'), <LastUpdate key="update" job={job} />],
          [
            t('standby.oldestData'),
            times.length > 0 ? <DataAge key="age" job={job} time={Math.min(...times)} /> : '–',
          ],
          [t('standby.lastRehearsal'), rehearsal],
          last?.status === 'ok' && recoveryTime !== undefined
            ? [t('standby.recoveryTime'), format.duration(recoveryTime)]
            : undefined,
        ]}
      />
    </div>
  );
}

function LastUpdate({ job }: { job: StandbyJob }) {
  const t = useT();
  const { open } = useTaskLink();
  const { upid, status, 'last-run': time } = job;
  if (time === undefined) return <span className="ry-subtle">{t('backupJob.neverRun')}</span>;
  const problem = textIn(job, 'problem');
  return (
    <>
      <button type="button" className="ry-link" disabled={!upid} onClick={() => upid && open(upid)}>
        <Badge tone={status === 'ok' ? 'good' : 'bad'}>
          {t(status === 'ok' ? 'jobRun.ok' : 'jobRun.failed')}
        </Badge>{' '}
        <Time at={time} />
      </button>
      {problem ? <div className="ry-subtle">{localized(problem)}</div> : null}
    </>
  );
}

function useColumns(job: StandbyJob, reports: readonly Rehearsal[], open: Open): Column<StandbyGuest>[] {
  const t = useT();
  const rehearsed = reports.flatMap(({ guests, until }) => (until === undefined ? guests : []));
  return [
    {
      key: 'guest',
      title: t('word.guest'),
      sort: ({ vmid }) => vmid,
      render: (guest) => <GuestCell guest={guest} />,
    },
    {
      key: 'state',
      title: t('column.status'),
      width: 'min(12rem, 34vw)',
      sort: ({ state }) => state,
      render: (guest) => <StandbyState guest={guest} />,
    },
    {
      key: 'time',
      title: t('standby.newestPoint'),
      width: '13rem',
      wide: true,
      sort: ({ time }) => time,
      render: ({ time, state }) =>
        time === undefined || state === 'active' ? '–' : <DataAge job={job} time={time} />,
    },
    {
      key: 'points',
      title: t('standby.points'),
      width: 'min(9rem, 18vw)',
      render: ({ vmid, points }) => (
        <Button variant="link" isInline onClick={() => open('points', vmid)}>
          {t('standby.pointCount', { count: points.length })}
        </Button>
      ),
    },
    {
      key: 'rehearsal',
      title: t('standby.lastRehearsal'),
      width: '10rem',
      wide: true,
      render: ({ vmid }) => {
        const result = rehearsed.find((guest) => guest.vmid === vmid);
        return result ? <RehearsedState state={result.state} /> : '–';
      },
    },
  ];
}

function GuestCell({ guest }: { guest: StandbyGuest }) {
  const t = useT();
  const { vmid, type, state, omitted, 'source-vmid': original } = guest;
  const problem = textIn(guest, 'problem');
  const name = guestDisplayName(guest);
  return (
    <>
      {state === 'pending' ? name : <Link to={`/${type}/${vmid}`}>{name}</Link>}
      {original === vmid ? null : (
        <span className="ry-subtle"> {t('standby.sourceVmid', { vmid: original })}</span>
      )}
      {problem ? <div className="ry-subtle">{localized(problem)}</div> : null}
      {omitted.length > 0 ? (
        <div className="ry-subtle">{t('standby.omitted', { options: omitted.join(', ') })}</div>
      ) : null}
    </>
  );
}
