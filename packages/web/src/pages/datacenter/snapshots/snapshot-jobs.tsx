import {
  snapshotJobDelete,
  snapshotJobStart,
  snapshotJobs,
} from '@ryokan/api/methods/guests/snapshot-jobs.ts';
import { invalidate, useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { api, hasAreaPrivilege } from '../../../api/session.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { useT } from '../../../i18n/index.ts';
import { JobTable } from '../backup/job-table.tsx';
import { type SnapshotJob, SnapshotJobDialog } from './snapshot-job-dialog.tsx';

/** Lists the datacenter's snapshot jobs. */
export default function SnapshotJobs() {
  const t = useT();
  const answer = useCall(snapshotJobs, {}, { everyMs: 5000 });
  return (
    <Loaded answer={answer}>
      {(jobs) => (
        <JobTable<SnapshotJob>
          label={t('tab.snapshots')}
          addLabel={t('snapshotJob.add')}
          jobs={jobs}
          canModify={() => hasAreaPrivilege('dc', 'Sys.Modify')}
          start={({ id }) => api.call(snapshotJobStart, { id }).finally(() => void invalidate(snapshotJobs))}
          editDialog={(job, onClose) => (
            <SnapshotJobDialog job={job} usedIds={jobs.map(({ id }) => id)} onClose={onClose} />
          )}
          removeDialog={({ id }, onClose) => (
            <ConfirmDialog
              title={t('snapshotJob.removeTitle', { name: id })}
              confirm={t('action.remove')}
              onClose={onClose}
              request={requestOf(snapshotJobDelete, { id })}
              refresh={[snapshotJobs]}
            >
              <p>{t('snapshotJob.removeBody')}</p>
            </ConfirmDialog>
          )}
          empty={
            <Empty of="jobs" title={t('snapshotJob.none')}>
              {t('snapshotJob.noneBody')}
            </Empty>
          }
        />
      )}
    </Loaded>
  );
}
