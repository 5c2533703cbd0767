import { Button } from '@patternfly/react-core';
import PlusIcon from '@patternfly/react-icons/dist/esm/icons/plus-icon';
import {
  nodeReplicationRun,
  replicationDelete,
  replicationList,
} from '@ryokan/api/methods/migration/replication.ts';
import { useState } from 'react';
import { Link } from 'react-router';
import { guestDisplayName } from '../../../api/guest-kinds.ts';
import { useResources } from '../../../api/hooks.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { isGuest, pathOf } from '../../../api/rows.ts';
import { run, trackTask } from '../../../api/run.ts';
import { api, hasAreaPrivilege } from '../../../api/session.ts';
import { Badge } from '../../../components/badge.tsx';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import type { MenuEntry } from '../../../components/tables/row-menu.tsx';
import { Time } from '../../../components/time.tsx';
import { useT } from '../../../i18n/index.ts';
import { useNarrow } from '../../../util/use-narrow.ts';
import { useScheduleWords } from '../../../util/use-schedule-words.ts';
import { JobState, type ReplicationJob } from './job-state.tsx';
import ReplicationDialog from './replication-dialog.tsx';

/** Polling interval that keeps the displayed age of the replicas current. */
const everyMs = 5000;

/** On a phone, the target and the age of the replica are shown below the guest. */
const phoneColumns = ['guest', 'state'];

type Open = { readonly dialog: 'add' } | { readonly dialog: 'edit' | 'remove'; readonly job: ReplicationJob };

/** Page that lists the replication jobs of all nodes and the age of their replicas. */
export default function Replication() {
  const t = useT();
  const answer = useCall(replicationList, {}, { everyMs });
  const { rows } = useResources();
  const [open, setOpen] = useState<Open>();
  const inWords = useScheduleWords();
  const isNarrow = useNarrow();
  const close = () => setOpen(undefined);
  const guests = new Map(rows.filter(isGuest).map((guest) => [guest.vmid, guest]));
  const lastSync = (job: ReplicationJob) =>
    job.last_sync ? <Time at={job.last_sync} /> : t('replication.never');
  const columns: Column<ReplicationJob>[] = [
    {
      key: 'guest',
      title: t('word.guest'),
      sort: (job) => job.guest,
      render: (job) => {
        const guest = guests.get(job.guest);
        return (
          <>
            {guest ? <Link to={`${pathOf(guest)}/summary`}>{guestDisplayName(guest)}</Link> : job.guest}
            {isNarrow ? (
              <div className="ry-subtle">
                → {job.target} · {lastSync(job)}
              </div>
            ) : null}
          </>
        );
      },
    },
    {
      key: 'target',
      title: t('clone.target'),
      width: 'min(8rem, 18vw)',
      sort: (job) => job.target,
      render: (job) => job.target,
    },
    {
      key: 'schedule',
      title: t('schedule.title'),
      width: 'min(9.5rem, 13vw)',
      wide: true,
      render: (job) => <span title={job.schedule}>{inWords(job.schedule)}</span>,
    },
    {
      key: 'age',
      title: t('replication.lastSync'),
      width: 'min(10rem, 21vw)',
      sort: (job) => job.last_sync,
      render: lastSync,
    },
    {
      key: 'state',
      title: t('column.status'),
      width: isNarrow ? '50%' : 'min(17rem, 28vw)',
      render: (job) =>
        answer.error ? <Badge tone="warn">{t('state.unknown')}</Badge> : <JobState job={job} />,
    },
  ];
  const start = (job: ReplicationJob) =>
    run(t('replication.runFailed'), async () => {
      const node = guests.get(job.guest)?.node;
      if (node) trackTask(await api.call(nodeReplicationRun, { node, id: job.id }));
    });
  const entries = (job: ReplicationJob): MenuEntry[] => [
    { key: 'run', label: t('word.runNow'), onClick: () => void start(job) },
    { key: 'edit', label: t('action.edit'), onClick: () => setOpen({ dialog: 'edit', job }) },
    {
      key: 'remove',
      label: t('action.remove'),
      danger: true,
      onClick: () => setOpen({ dialog: 'remove', job }),
    },
  ];
  return (
    <Loaded answer={answer}>
      {(jobs) => (
        <>
          <DataTable<ReplicationJob>
            wraps
            label={t('tab.replication')}
            rows={jobs}
            rowKey={(job) => job.id}
            filterBy={(job) => [job.id, job.target, job.comment]}
            initialSort={{ key: 'guest' }}
            columns={isNarrow ? columns.filter(({ key }) => phoneColumns.includes(key)) : columns}
            {...(hasAreaPrivilege('vms', 'VM.Replicate')
              ? { menu: { nameOf: ({ id }: ReplicationJob) => id, entries } }
              : {})}
            actions={
              hasAreaPrivilege('vms', 'VM.Replicate') ? (
                <Button icon={<PlusIcon />} onClick={() => setOpen({ dialog: 'add' })}>
                  {t('replication.add')}
                </Button>
              ) : null
            }
            empty={
              <Empty of="jobs" title={t('replication.none')}>
                {t('replication.noneBody')}
              </Empty>
            }
          />
          {open?.dialog === 'add' ? <ReplicationDialog onClose={close} /> : null}
          {open?.dialog === 'edit' ? <ReplicationDialog job={open.job} onClose={close} /> : null}
          {open?.dialog === 'remove' ? (
            <ConfirmDialog
              title={t('replication.removeTitle', { id: open.job.id })}
              confirm={t('action.remove')}
              onClose={close}
              request={requestOf(replicationDelete, { id: open.job.id })}
              refresh={[replicationList]}
            >
              {t('replication.removeBody')}
            </ConfirmDialog>
          ) : null}
        </>
      )}
    </Loaded>
  );
}
