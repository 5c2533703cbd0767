import type { ResultOf } from '@ryokan/api/method.ts';
import { classList } from '@ryokan/api/methods/guests/classes.ts';
import { powerJobCreate, powerJobs, powerJobUpdate } from '@ryokan/api/methods/guests/power-jobs.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { hasAreaPrivilege } from '../../../api/session.ts';
import { useEditForm } from '../../../forms/core/edit-form.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField, NumberField, SelectField, TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { isSchedule, ScheduleField } from '../../../forms/schedule-field.tsx';
import { useT } from '../../../i18n/index.ts';
import { isSelectionComplete, selectionOf, selectionParams } from '../backup/guest-selection.ts';
import { GuestSelectionFields } from '../backup/guest-selection-fields.tsx';
import { isJobId, unusedJobId } from '../backup/job-id.ts';

export type PowerJob = ResultOf<typeof powerJobs>[number];

const schedules = ['mon..fri 8:00', 'mon..fri 19:00', 'fri 20:00', '22:00'];

/** Creates or edits a power job. Without `Sys.Modify`, only the user's classes can be selected. */
export function PowerJobDialog(props: {
  job: PowerJob | undefined;
  usedIds: readonly string[];
  onClose: () => void;
}) {
  const t = useT();
  const { job, usedIds, onClose } = props;
  const { data: classes = [] } = useCall(classList, {});
  const [fields, bind] = useFields({
    id: job?.id as string | undefined,
    pool: job ? (job.class ?? '') : undefined,
    // A new job selects nothing, so that accepting the form cannot shut down all guests.
    guests: selectionOf(job ?? {}),
  });
  const form = useEditForm(
    powerJobUpdate,
    job,
    { action: 'shutdown', schedule: 'mon..fri 19:00', enabled: true },
    ['timeout', 'force-stop'],
  );
  const isAdministrator = hasAreaPrivilege('dc', 'Sys.Modify');
  const pools = [...new Set([...classes.map(({ poolid }) => poolid), ...(job?.class ? [job.class] : [])])];
  const pool = fields.pool ?? (isAdministrator ? '' : (pools[0] ?? ''));
  const action = form.text('action').value === 'start' ? 'start' : 'shutdown';
  const schedule = form.text('schedule').value.trim();
  // All jobs share one set of IDs, and a teacher sees only her own. The name of her class keeps them apart.
  const id = fields.id ?? unusedJobId(pool ? `${action}-${pool}` : action, usedIds);
  const isValidId = isJobId(id);
  const selection = pool ? { class: pool } : selectionParams(fields.guests);
  const values = { id, action, schedule, ...selection } as const;
  const exclusions = pool ? {} : { exclude: selectionParams(fields.guests).exclude ?? '' };
  const hidden = action === 'start' ? { timeout: undefined, 'force-stop': undefined } : {};
  return (
    <FormDialog
      title={t(job ? 'powerJob.editTitle' : 'powerJob.add')}
      submit={t(job ? 'action.save' : 'access.add')}
      ready={isValidId && isSchedule(schedule) && (pool !== '' || isSelectionComplete(fields.guests))}
      onClose={onClose}
      request={
        job
          ? requestOf(powerJobUpdate, { ...form.changesWith({ ...exclusions, ...hidden }), ...values })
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
      {pools.length > 0 || !isAdministrator ? (
        <SelectField
          {...bind('pool')}
          id="class"
          value={pool}
          label={t('powerJob.class')}
          required={!isAdministrator}
          choices={[...(isAdministrator ? [{ value: '', label: t('powerJob.noClass') }] : []), ...pools]}
        />
      ) : null}
      {pool === '' && isAdministrator ? <GuestSelectionFields {...bind('guests')} /> : null}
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
      <TextField
        {...bind('id')}
        value={id}
        label={t('column.name')}
        required
        mono
        disabled={job !== undefined}
        problem={id === '' || isValidId ? undefined : t('snapshotJob.idForm')}
        trim
      />
      <TextField id="comment" label={t('access.comment')} {...form.text('comment')} />
      <CheckField id="enabled" label={t('access.enabled')} {...form.flag('enabled')} />
      <p className="ry-subtle">{t('powerJob.help')}</p>
    </FormDialog>
  );
}
