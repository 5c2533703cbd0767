import { useT } from '../../../i18n/index.ts';
import { Sections } from '../section.tsx';
import BackupJobs from './backup-jobs.tsx';
import { RetentionSimulator } from './retention-simulator.tsx';

/** Page for backup jobs and the retention simulator. */
export default function BackupsPage() {
  const t = useT();
  return (
    <Sections
      label={t('tab.backups')}
      sections={[
        { key: 'jobs', title: t('backupJob.jobs'), content: <BackupJobs /> },
        { key: 'retention', title: t('retention.title'), content: <RetentionSimulator /> },
      ]}
    />
  );
}
