import { powerJobDelete, powerJobRun, powerJobs } from '@ryokan/api/methods/guests/power-jobs.ts';
import { invalidate, useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { api } from '../../../api/session.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { useT } from '../../../i18n/index.ts';
import { JobTable } from '../backup/job-table.tsx';
import { canModifyOwnedJob } from '../backup/owned-job-fields.tsx';
import { type PowerJob, PowerJobDialog } from './power-job-dialog.tsx';

/** Lists the jobs that start and shut down guests. */
export default function PowerJobs() {
  const t = useT();
  const answer = useCall(powerJobs, {}, { everyMs: 5000 });
  const start = async ({ id }: PowerJob) => {
    const upid = await api.call(powerJobRun, { id });
    void invalidate(powerJobs);
    return [upid];
  };
  return (
    <Loaded answer={answer}>
      {(jobs) => (
        <JobTable<PowerJob>
          label={t('tab.powerJobs')}
          addLabel={t('powerJob.add')}
          jobs={jobs}
          canModify={canModifyOwnedJob}
          start={start}
          columns={[
            {
              key: 'action',
              title: t('powerJob.action'),
              width: '9rem',
              wide: true,
              sort: (job) => job.action,
              render: (job) => t(job.action === 'start' ? 'guest.start' : 'guest.shutdown'),
            },
          ]}
          editDialog={(job, onClose) => (
            <PowerJobDialog job={job} usedIds={jobs.map(({ id }) => id)} onClose={onClose} />
          )}
          removeDialog={({ id }, onClose) => (
            <ConfirmDialog
              title={t('powerJob.removeTitle', { name: id })}
              confirm={t('action.remove')}
              onClose={onClose}
              request={requestOf(powerJobDelete, { id })}
              refresh={[powerJobs]}
            >
              <p>{t('powerJob.removeBody')}</p>
            </ConfirmDialog>
          )}
          empty={<Empty title={t('powerJob.none')}>{t('powerJob.noneBody')}</Empty>}
        />
      )}
    </Loaded>
  );
}
