import { backupJobs, guestsNotBackedUp } from '@ryokan/api/methods/backup/backup-jobs.ts';
import { guestBackupStates } from '@ryokan/api/methods/backup/backup-verification.ts';
import { useState } from 'react';
import { guestDisplayName } from '../../../api/guest-kinds.ts';
import { useResources } from '../../../api/hooks.ts';
import { invalidate, useCall } from '../../../api/query.ts';
import type { Guest } from '../../../api/rows.ts';
import { useChoice } from '../../../forms/core/shown-state.ts';
import { SelectField } from '../../../forms/fields.tsx';
import { FormDialog, stayOpen } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { useScheduleWords } from '../../../util/use-schedule-words.ts';
import { addToJob, requestToAdd } from './add-to-job.ts';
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
      request={requestToAdd(job, [guest])}
      onSubmit={() =>
        addToJob(id, [guest]).finally(() => invalidate(backupJobs, guestsNotBackedUp, guestBackupStates))
      }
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
