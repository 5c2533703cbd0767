import type { ResultOf } from '@ryokan/api/method.ts';
import { powerJobCreate, powerJobs, powerJobUpdate } from '@ryokan/api/methods/guests/power-jobs.ts';
import { requestOf } from '../../../api/request.ts';
import { useEditForm } from '../../../forms/core/edit-form.ts';
import { CheckField, NumberField, SelectField, TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { isSchedule, ScheduleField } from '../../../forms/schedule-field.tsx';
import { useT } from '../../../i18n/index.ts';
import { useOwnedJobFields } from '../backup/owned-job-fields.tsx';

export type PowerJob = ResultOf<typeof powerJobs>[number];

const schedules = ['mon..fri 8:00', 'mon..fri 19:00', 'fri 20:00', '22:00'];

/** Creates or edits a power job. */
export function PowerJobDialog(props: {
  job: PowerJob | undefined;
  usedIds: readonly string[];
  onClose: () => void;
}) {
  const t = useT();
  const { job, usedIds, onClose } = props;
  const form = useEditForm(
    powerJobUpdate,
    job,
    { action: 'shutdown', schedule: 'mon..fri 19:00', enabled: true },
    ['timeout', 'force-stop'],
  );
  const action = form.text('action').value === 'start' ? 'start' : 'shutdown';
  const schedule = form.text('schedule').value.trim();
  const owned = useOwnedJobFields(job, action, usedIds);
  const values = { action, schedule, ...owned.values } as const;
  const hidden = action === 'start' ? { timeout: undefined, 'force-stop': undefined } : {};
  return (
    <FormDialog
      title={t(job ? 'powerJob.editTitle' : 'powerJob.add')}
      submit={t(job ? 'action.save' : 'access.add')}
      ready={owned.isComplete && isSchedule(schedule)}
      onClose={onClose}
      request={
        job
          ? requestOf(powerJobUpdate, { ...form.changesWith({ ...owned.exclusions, ...hidden }), ...values })
          : requestOf(powerJobCreate, { ...form.valuesWith(hidden), ...values })
      }
      refresh={[powerJobs]}
    >
      <SelectField
        id="action"
        label={t('powerJob.action')}
        {...form.text('action')}
        choices={[
          { value: 'start', label: t('guest.start') },
          { value: 'shutdown', label: t('guest.shutdown') },
        ]}
      />
      <ScheduleField id="schedule" {...form.text('schedule')} suggestions={schedules} />
      {owned.guestFields}
      {action === 'shutdown' ? (
        <>
          <NumberField
            id="timeout"
            label={t('powerJob.timeout')}
            min={1}
            max={3600}
            whole
            {...form.text('timeout')}
          />
          <CheckField
            id="force-stop"
            label={t('powerJob.force')}
            help={t('powerJob.forceHelp')}
            {...form.flag('force-stop')}
          />
        </>
      ) : null}
      {owned.nameField}
      <TextField id="comment" label={t('access.comment')} {...form.text('comment')} />
      <CheckField id="enabled" label={t('access.enabled')} {...form.flag('enabled')} />
      <p className="ry-subtle">{t('powerJob.help')}</p>
    </FormDialog>
  );
}
