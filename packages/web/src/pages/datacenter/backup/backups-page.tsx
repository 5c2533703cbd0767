import { useT } from '../../../i18n/index.ts';
import { Sections } from '../section.tsx';
import BackupJobs from './backup-jobs.tsx';
import { GuestBackups } from './guest-backups.tsx';
import { RetentionSimulator } from './retention-simulator.tsx';

/** Page for backup jobs, per-guest backup status and the retention simulator. */
export default function BackupsPage() {
  const t = useT();
  return (
    <Sections
      label={t('tab.backups')}
      sections={[
        { key: 'jobs', title: t('backupJob.jobs'), content: <BackupJobs /> },
        { key: 'guests', title: t('backupJob.guests'), content: <GuestBackups /> },
        { key: 'retention', title: t('retention.title'), content: <RetentionSimulator /> },
      ]}
    />
  );
}
