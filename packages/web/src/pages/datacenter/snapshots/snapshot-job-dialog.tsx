import type { ResultOf } from '@ryokan/api/method.ts';
import {
  snapshotJobCreate,
  snapshotJobs,
  snapshotJobUpdate,
} from '@ryokan/api/methods/guests/snapshot-jobs.ts';
import { requestOf } from '../../../api/request.ts';
import { useEditForm } from '../../../forms/core/edit-form.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField, TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { isSchedule, ScheduleField } from '../../../forms/schedule-field.tsx';
import { useT } from '../../../i18n/index.ts';
import { useSnapshotLimits } from '../../guest/snapshots/snapshot-limits.ts';
import { isSelectionComplete, selectionOf, selectionParams } from '../backup/guest-selection.ts';
import { GuestSelectionFields } from '../backup/guest-selection-fields.tsx';
import { isJobId, unusedJobId } from '../backup/job-id.ts';
import { keepAll, RetentionFields, retentionOf } from '../backup/retention-fields.tsx';

export type SnapshotJob = ResultOf<typeof snapshotJobs>[number];

const rules = ['keep-last', 'keep-hourly', 'keep-daily', 'keep-weekly'] as const;
const schedules = ['hourly', '*/6:00', 'mon..fri 8..18:00', 'daily'];

function countsIn(retention: string): Readonly<Record<string, string>> {
  const counts = retention.split(',').filter((rule) => rule !== '' && !rule.startsWith('keep-all'));
  return counts.length === 0
    ? { 'keep-last': '0' }
    : Object.fromEntries(counts.map((rule) => rule.split('=')));
}

/** Creates or edits a snapshot job, and says beforehand how snapshots restrict the selected guests. */
export function SnapshotJobDialog(props: {
  job: SnapshotJob | undefined;
  usedIds: readonly string[];
  onClose: () => void;
}) {
  const t = useT();
  const { job, usedIds, onClose } = props;
  const [{ id, guests, keep }, bind] = useFields({
    id: job?.id ?? unusedJobId('snapshots', usedIds),
    guests: selectionOf(job),
    keep: countsIn(job?.retention ?? 'keep-last=4,keep-daily=3'),
  });
  const form = useEditForm(
    snapshotJobUpdate,
    job,
    {
      schedule: '*/6:00',
      enabled: true,
    },
    ['repeat-missed'],
  );
  const schedule = form.text('schedule').value.trim();
  const retention = retentionOf(keep);
  const params = selectionParams(guests);
  const limits = useSnapshotLimits(params, isSelectionComplete(guests));
  const isValidId = isJobId(id);
  const values = { id, schedule, retention, ...params };
  return (
    <FormDialog
      title={t(job ? 'snapshotJob.editTitle' : 'snapshotJob.add')}
      submit={t(job ? 'action.save' : 'access.add')}
      ready={isValidId && isSchedule(schedule) && isSelectionComplete(guests)}
      checks={[
        ...(retention === '' ? [{ state: 'error' as const, text: t('snapshotJob.needsRetention') }] : []),
        ...(retention === keepAll ? [{ state: 'warning' as const, text: t('snapshotJob.keepsAll') }] : []),
        ...limits,
      ]}
      onClose={onClose}
      request={
        job
          ? requestOf(snapshotJobUpdate, {
              ...form.changesWith({ exclude: params.exclude ?? '' }),
              ...values,
            })
          : requestOf(snapshotJobCreate, { ...form.values, ...values })
      }
      refresh={[snapshotJobs]}
    >
      <TextField
        {...bind('id')}
        label={t('column.name')}
        required
        mono
        disabled={job !== undefined}
        problem={id === '' || isValidId ? undefined : t('snapshotJob.idForm')}
        trim
      />
      <ScheduleField id="schedule" {...form.text('schedule')} suggestions={schedules} />
      <GuestSelectionFields {...bind('guests')} />
      <div className="ry-form-grid ry-form-pairs">
        <RetentionFields rules={rules} {...bind('keep')} />
      </div>
      <p className="ry-subtle">{t('snapshotJob.retentionHelp')}</p>
      <CheckField id="repeat" label={t('backupJob.repeat')} {...form.flag('repeat-missed')} />
      <TextField id="comment" label={t('access.comment')} {...form.text('comment')} />
      <CheckField id="enabled" label={t('access.enabled')} {...form.flag('enabled')} />
    </FormDialog>
  );
}
