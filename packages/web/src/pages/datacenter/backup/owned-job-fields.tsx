import { classList } from '@ryokan/api/methods/guests/classes.ts';
import { useCall } from '../../../api/query.ts';
import { hasAreaPrivilege } from '../../../api/session.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { SelectField, TextField } from '../../../forms/fields.tsx';
import { useT } from '../../../i18n/index.ts';
import { isSelectionComplete, type SelectingJob, selectionOf, selectionParams } from './guest-selection.ts';
import { GuestSelectionFields } from './guest-selection-fields.tsx';
import { isJobId, unusedJobId } from './job-id.ts';

interface OwnedJob extends SelectingJob {
  readonly id: string;
  readonly class?: string | undefined;
  readonly editable: 0 | 1;
}

/** Without a job, returns whether the user may add a power job or an update job. */
export const canModifyOwnedJob = (job?: OwnedJob): boolean =>
  job ? job.editable === 1 : hasAreaPrivilege('dc', 'Sys.Modify') || hasAreaPrivilege('vms', 'Pool.Teach');

/** The name and the guests of a power job or an update job. Without `Sys.Modify`, only the user's classes can be selected. */
export function useOwnedJobFields(job: OwnedJob | undefined, prefix: string, usedIds: readonly string[]) {
  const t = useT();
  const { data: classes = [] } = useCall(classList, {});
  const [fields, bind] = useFields({
    id: job?.id as string | undefined,
    pool: job ? (job.class ?? '') : undefined,
    // A new job selects nothing, so that accepting the form cannot interrupt all guests.
    guests: selectionOf(job ?? {}),
  });
  const isAdministrator = hasAreaPrivilege('dc', 'Sys.Modify');
  const pools = [...new Set([...classes.map(({ poolid }) => poolid), ...(job?.class ? [job.class] : [])])];
  const pool = fields.pool ?? (isAdministrator ? '' : (pools[0] ?? ''));
  // All jobs share one set of IDs, and a teacher sees only her own. The name of her class keeps them apart.
  const id = fields.id ?? unusedJobId(pool ? `${prefix}-${pool}` : prefix, usedIds);
  const selection: ReturnType<typeof selectionParams> & { class?: string } = pool
    ? { class: pool }
    : selectionParams(fields.guests);
  return {
    values: { id, ...selection },
    exclusions: pool ? {} : { exclude: selection.exclude ?? '' },
    isComplete: isJobId(id) && (pool !== '' || isSelectionComplete(fields.guests)),
    guestFields: (
      <>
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
      </>
    ),
    nameField: (
      <TextField
        {...bind('id')}
        value={id}
        label={t('column.name')}
        required
        mono
        disabled={job !== undefined}
        problem={id === '' || isJobId(id) ? undefined : t('snapshotJob.idForm')}
        trim
      />
    ),
  };
}
