import type { ResultOf } from '@ryokan/api/method.ts';
import {
  updateJobCreate,
  updateJobDelete,
  updateJobRun,
  updateJobs,
  updateJobUpdate,
} from '@ryokan/api/methods/guests/update-jobs.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { invalidate, useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { api } from '../../../api/session.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { useEditForm } from '../../../forms/core/edit-form.ts';
import { CheckField, TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { isSchedule, ScheduleField } from '../../../forms/schedule-field.tsx';
import { useT } from '../../../i18n/index.ts';
import { JobTable } from '../backup/job-table.tsx';
import { canModifyOwnedJob, useOwnedJobFields } from '../backup/owned-job-fields.tsx';

type Job = ResultOf<typeof updateJobs>[number];

const schedules = ['sun 04:00', 'sat 22:00', 'mon..fri 05:00', '*-*-01 04:00'];

/** Returns the order of the run, if the job lists several guests. */
const orderOf = ({ vmid = '' }: Pick<Job, 'vmid'>): string | undefined =>
  splitList(vmid).length > 1 ? splitList(vmid).join(' → ') : undefined;

/** Lists the jobs that check or update guests. */
export default function UpdateJobs() {
  const t = useT();
  const answer = useCall(updateJobs, {}, { everyMs: 5000 });
  const start = async ({ id }: Job) => {
    const upid = await api.call(updateJobRun, { id });
    void invalidate(updateJobs);
    return [upid];
  };
  const actionOf = (job: Job) =>
    t(
      job['check-only']
        ? 'guestUpdates.check'
        : job.reboot
          ? 'guestUpdates.updateAndReboot'
          : 'guestUpdates.update',
    );
  return (
    <Loaded answer={answer}>
      {(jobs) => (
        <JobTable<Job>
          label={t('tab.updateJobs')}
          addLabel={t('guestUpdates.addJob')}
          jobs={jobs}
          canModify={canModifyOwnedJob}
          guestsOf={orderOf}
          start={start}
          columns={[{ key: 'action', title: t('guestUpdates.action'), wide: true, render: actionOf }]}
          editDialog={(job, onClose) => (
            <JobDialog job={job} usedIds={jobs.map(({ id }) => id)} onClose={onClose} />
          )}
          removeDialog={({ id }, onClose) => (
            <ConfirmDialog
              title={t('guestUpdates.removeJob', { name: id })}
              confirm={t('action.remove')}
              onClose={onClose}
              request={requestOf(updateJobDelete, { id })}
              refresh={[updateJobs]}
            >
              <p>{t('guestUpdates.removeJobBody')}</p>
            </ConfirmDialog>
          )}
          empty={
            <Empty of="jobs" title={t('guestUpdates.noJobs')}>
              {t('guestUpdates.noJobsBody')}
            </Empty>
          }
        />
      )}
    </Loaded>
  );
}

function JobDialog(props: { job: Job | undefined; usedIds: readonly string[]; onClose: () => void }) {
  const t = useT();
  const { job, usedIds, onClose } = props;
  const owned = useOwnedJobFields(job, 'updates', usedIds);
  const form = useEditForm(updateJobUpdate, job, { schedule: 'sun 04:00', enabled: true }, [
    'check-only',
    'reboot',
  ]);
  const schedule = form.text('schedule').value.trim();
  const values = { schedule, ...owned.values };
  const order = orderOf(values);
  return (
    <FormDialog
      title={t(job ? 'guestUpdates.editJob' : 'guestUpdates.addJob')}
      submit={t(job ? 'action.save' : 'access.add')}
      ready={owned.isComplete && isSchedule(schedule)}
      onClose={onClose}
      request={
        job
          ? requestOf(updateJobUpdate, { ...form.changesWith(owned.exclusions), ...values })
          : requestOf(updateJobCreate, { ...form.values, ...values })
      }
      refresh={[updateJobs]}
    >
      {owned.nameField}
      <ScheduleField id="schedule" {...form.text('schedule')} suggestions={schedules} />
      {owned.guestFields}
      {order ? <p>{t('guestUpdates.order', { order })}</p> : null}
      <p className="ry-subtle">{t('guestUpdates.updateBody')}</p>
      <CheckField id="reboot" label={t('guestUpdates.reboot')} {...form.flag('reboot')} />
      <CheckField id="check-only" label={t('guestUpdates.checkOnly')} {...form.flag('check-only')} />
      <TextField id="comment" label={t('access.comment')} {...form.text('comment')} />
      <CheckField id="enabled" label={t('access.enabled')} {...form.flag('enabled')} />
    </FormDialog>
  );
}
