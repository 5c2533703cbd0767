import { Button } from '@patternfly/react-core';
import PlusIcon from '@patternfly/react-icons/dist/esm/icons/plus-icon';
import { accessRealmSync } from '@ryokan/api/methods/access/access-realms.ts';
import { realmSyncJobDelete, realmSyncJobs } from '@ryokan/api/methods/cluster/cluster-jobs.ts';
import { useState } from 'react';
import { useCanAnywhere } from '../../../api/privileges.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { run } from '../../../api/run.ts';
import { api } from '../../../api/session.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import type { MenuEntry } from '../../../components/tables/row-menu.tsx';
import { Time } from '../../../components/time.tsx';
import { type Translate, useT } from '../../../i18n/index.ts';
import { type SyncJob, SyncJobDialog } from './sync-job-dialog.tsx';

/** The open dialog and, except for `add`, the job it applies to. */
type Open = { readonly what: 'add' } | { readonly what: 'edit' | 'remove'; readonly job: SyncJob };

/** Table of scheduled directory sync jobs. */
export function SyncJobs() {
  const t = useT();
  const answer = useCall(realmSyncJobs, {}, { everyMs: 60_000 });
  const [open, setOpen] = useState<Open>();
  const maySync = useCanAnywhere('Realm.AllocateUser');
  const close = () => setOpen(undefined);
  const entries = (job: SyncJob): MenuEntry[] => [
    { key: 'run', label: t('word.runNow'), onClick: () => void runNow(t, job) },
    { key: 'edit', label: t('action.edit'), onClick: () => setOpen({ what: 'edit', job }) },
    {
      key: 'remove',
      label: t('action.remove'),
      danger: true,
      onClick: () => setOpen({ what: 'remove', job }),
    },
  ];
  const columns: Column<SyncJob>[] = [
    { key: 'realm', title: t('login.realm'), render: ({ realm }) => <span className="ry-id">{realm}</span> },
    { key: 'schedule', title: t('schedule.title'), render: ({ schedule }) => <code>{schedule}</code> },
    { key: 'next', title: t('realms.job.next'), render: (job) => <NextRun job={job} /> },
    {
      key: 'last',
      title: t('realms.job.last'),
      wide: true,
      render: ({ 'last-run': last }) => (last === undefined ? t('realms.job.never') : <Time at={last} />),
    },
    { key: 'comment', title: t('access.comment'), wide: true, render: ({ comment }) => comment ?? '' },
  ];
  return (
    <Loaded answer={answer}>
      {(jobs) => (
        <>
          <DataTable<SyncJob>
            label={t('realms.jobs')}
            rows={jobs}
            rowKey={({ id }) => id}
            columns={columns}
            menu={{ nameOf: ({ id }) => id, entries: (job) => (maySync ? entries(job) : []) }}
            empty={<Empty title={t('realms.job.none')}>{t('realms.job.noneBody')}</Empty>}
            actions={
              maySync ? (
                <Button size="sm" icon={<PlusIcon />} onClick={() => setOpen({ what: 'add' })}>
                  {t('realms.job.add')}
                </Button>
              ) : null
            }
          />
          {open?.what === 'add' ? <SyncJobDialog jobs={jobs} onClose={close} /> : null}
          {open?.what === 'edit' ? <SyncJobDialog job={open.job} jobs={jobs} onClose={close} /> : null}
          {open?.what === 'remove' ? <RemoveJob job={open.job} onClose={close} /> : null}
        </>
      )}
    </Loaded>
  );
}

function NextRun({ job }: { job: SyncJob }) {
  const t = useT();
  if (job.enabled === 0) return t('word.disabled');
  const next = job['next-run'];
  return next === undefined ? t('realms.job.never') : <Time at={next} />;
}

/** Starts a sync immediately, using the job's options. */
async function runNow(t: Translate, job: SyncJob): Promise<void> {
  const { realm, scope, 'enable-new': enableNew, 'remove-vanished': removeVanished } = job;
  await run(t('realms.syncFailed', { realm }), () =>
    api.call(accessRealmSync, {
      realm,
      ...(scope === undefined ? {} : { scope }),
      ...(enableNew === undefined ? {} : { 'enable-new': enableNew === 1 }),
      ...(removeVanished === undefined ? {} : { 'remove-vanished': removeVanished }),
    }),
  );
}

function RemoveJob({ job, onClose }: { job: SyncJob; onClose: () => void }) {
  const t = useT();
  const { id, realm } = job;
  return (
    <ConfirmDialog
      title={t('access.removeTitle', { name: id })}
      confirm={t('action.remove')}
      onClose={onClose}
      request={requestOf(realmSyncJobDelete, { id })}
      refresh={[realmSyncJobs]}
    >
      <p>{t('realms.job.removeBody', { realm })}</p>
    </ConfirmDialog>
  );
}
