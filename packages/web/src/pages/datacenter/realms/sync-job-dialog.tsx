import type { ResultOf } from '@ryokan/api/method.ts';
import { accessRealms } from '@ryokan/api/methods/access/access-realms.ts';
import {
  realmSyncJobCreate,
  realmSyncJobs,
  realmSyncJobUpdate,
} from '@ryokan/api/methods/cluster/cluster-jobs.ts';
import { useState } from 'react';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { useEditForm } from '../../../forms/core/edit-form.ts';
import { useChoice } from '../../../forms/core/shown-state.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField, SelectField, TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { isSchedule, ScheduleField } from '../../../forms/schedule-field.tsx';
import { useT } from '../../../i18n/index.ts';
import { isSame } from '../changed-values.ts';
import { isDirectory } from './realm-draft.ts';
import { defaultSyncChoice, type SyncChoice, SyncOptions, syncParams } from './sync-options.tsx';

export type SyncJob = ResultOf<typeof realmSyncJobs>[number];

const schedules = ['hourly', 'daily', '2:30', 'mon..fri 22:00', '8..18:0/30', 'sat *-1..7 3:00'];
/** Options that a job can override. The realm's settings apply when they are unset. */
const overrideKeys = ['scope', 'enable-new', 'remove-vanished'] as const;

/** Returns the job's own sync options, or undefined if it uses the realm's settings. */
function overridesOf(job: SyncJob | undefined): SyncChoice | undefined {
  if (!job || overrideKeys.every((key) => job[key] === undefined)) return undefined;
  const { scope = 'both', 'remove-vanished': removed = 'none' } = job;
  return { scope, enableNew: job['enable-new'] !== 0, remove: new Set(removed.split(';')) };
}

/** Returns an unused job ID, such as `sync-corp` or `sync-corp-2`. */
function unusedJobId(realm: string, jobs: readonly SyncJob[]): string {
  const base = `sync-${realm}`.slice(0, 58);
  const taken = new Set(jobs.map(({ id }) => id));
  for (let number = 1; ; number++) {
    const id = number === 1 ? base : `${base}-${number}`;
    if (!taken.has(id)) return id;
  }
}

/** Dialog for adding or editing a scheduled sync job. Shows when the job would run next. */
export function SyncJobDialog(props: { job?: SyncJob; jobs: readonly SyncJob[]; onClose: () => void }) {
  const t = useT();
  const [job] = useState(props.job);
  const form = useEditForm(realmSyncJobUpdate, job, { schedule: 'daily', enabled: true });
  const schedule = form.text('schedule').value.trim();
  const [{ overrides }, bind, set] = useFields({ overrides: overridesOf(job) });
  const { data: realms = [] } = useCall(accessRealms, {});
  const directories = realms.filter(({ type }) => isDirectory(type)).map(({ realm }) => realm);
  const [realm, setRealm] = useChoice(job ? [job.realm] : directories);
  // A job may override only some options. The form shows defaults for the others, which must stay unset.
  const before = overridesOf(job);
  const own =
    overrides && !isSame(syncParams(overrides), before && syncParams(before)) ? syncParams(overrides) : {};
  const changes = form.changesWith(overrides ? {} : { scope: '', 'enable-new': '', 'remove-vanished': '' });
  const id = job?.id ?? unusedJobId(realm, props.jobs);
  return (
    <FormDialog
      wide
      title={job ? t('realms.job.edit', { id: job.id }) : t('realms.job.add')}
      submit={t(job ? 'action.save' : 'access.add')}
      ready={realm !== '' && isSchedule(schedule)}
      onClose={props.onClose}
      request={
        job
          ? requestOf(realmSyncJobUpdate, { ...changes, ...own, id, schedule })
          : requestOf(realmSyncJobCreate, { ...form.values, ...own, id, schedule, realm })
      }
      refresh={[realmSyncJobs]}
    >
      <SelectField
        id="job-realm"
        label={t('login.realm')}
        value={realm}
        disabled={job !== undefined}
        help={directories.length === 0 ? t('realms.job.noDirectory') : null}
        onChange={setRealm}
        choices={job ? [job.realm] : directories}
      />
      <ScheduleField id="job-schedule" suggestions={schedules} {...form.text('schedule')} />
      <CheckField id="job-enabled" label={t('access.enabled')} {...form.flag('enabled')} />
      <TextField id="job-comment" label={t('access.comment')} {...form.text('comment')} />
      <CheckField
        id="job-own"
        label={t('realms.job.own')}
        help={t('realms.job.ownHelp')}
        value={overrides !== undefined}
        onChange={(on) => set({ overrides: on ? defaultSyncChoice : undefined })}
      />
      {overrides ? <SyncOptions {...bind('overrides')} value={overrides} /> : null}
    </FormDialog>
  );
}
