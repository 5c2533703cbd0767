import { digestMismatch } from '@ryokan/api/errors.ts';
import { backupJobs, backupJobUpdate, guestsNotBackedUp } from '@ryokan/api/methods/backup/backup-jobs.ts';
import { guestBackupStates } from '@ryokan/api/methods/backup/backup-verification.ts';
import { useState } from 'react';
import { guestDisplayName } from '../../../api/guest-kinds.ts';
import { useResources } from '../../../api/hooks.ts';
import { invalidate, useCall } from '../../../api/query.ts';
import { requestOf, sendRequests } from '../../../api/request.ts';
import type { Guest } from '../../../api/rows.ts';
import { api } from '../../../api/session.ts';
import { useChoice } from '../../../forms/core/shown-state.ts';
import { SelectField } from '../../../forms/fields.tsx';
import { FormDialog, stayOpen } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { useScheduleWords } from '../../../util/use-schedule-words.ts';
import { BackupJobDialog } from './backup-job-dialog.tsx';
import { backupStoragesIn } from './backup-storages.ts';
import { changeToInclude } from './guest-selection.ts';

/** Adds a guest to an existing backup job. Creates a job instead if none can take the guest. */
export default function AddToJobDialog({ guest, onClose }: { guest: Guest; onClose: () => void }) {
  const t = useT();
  const inWords = useScheduleWords();
  const storages = backupStoragesIn(useResources().rows).filter(({ nodes }) => nodes.includes(guest.node));
  const { data = [], isFetchedAfterMount } = useCall(backupJobs, {}, { staleTime: 0 });
  const jobs = data.filter(
    (job) =>
      changeToInclude(job, guest) &&
      (job.storage === undefined || storages.some(({ storage }) => storage === job.storage)),
  );
  const [id, setId] = useChoice(jobs.map((job) => job.id));
  const [mode, setMode] = useState<'existing' | 'new'>();
  if (mode === undefined) {
    if (isFetchedAfterMount) setMode(jobs.length > 0 ? 'existing' : 'new');
    return null;
  }
  if (mode === 'new') return <BackupJobDialog vmid={guest.vmid} onClose={onClose} />;
  const job = jobs.find((candidate) => candidate.id === id);
  const requestFor = (current: typeof job) => {
    const change = current && changeToInclude(current, guest);
    return change && requestOf(backupJobUpdate, { id, ...change });
  };
  const startNewJob = async () => {
    setMode('new');
    return stayOpen;
  };
  return (
    <FormDialog
      title={t('backupJob.addToTitle', { name: guestDisplayName(guest) })}
      submit={t('access.add')}
      ready={job !== undefined}
      others={[{ text: t('backupJob.new'), run: startNewJob }]}
      onClose={onClose}
      request={requestFor(job)}
      onSubmit={async () => {
        // The update replaces the job's list of guests, which may have changed since the dialog opened.
        const request = requestFor((await api.call(backupJobs, {})).find((candidate) => candidate.id === id));
        if (!request) {
          await invalidate(backupJobs, guestBackupStates);
          throw digestMismatch();
        }
        await sendRequests(request);
        await invalidate(backupJobs, guestsNotBackedUp, guestBackupStates);
      }}
    >
      <SelectField
        id="job"
        label={t('backupJob.job')}
        value={id}
        onChange={setId}
        choices={jobs.map((choice) => ({
          value: choice.id,
          label: [choice.comment, inWords(choice.schedule), choice.storage].filter(Boolean).join(' · '),
        }))}
      />
    </FormDialog>
  );
}
