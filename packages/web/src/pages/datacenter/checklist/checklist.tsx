import { backupJobs } from '@ryokan/api/methods/backup/backup-jobs.ts';
import { recoveryKeyInfo } from '@ryokan/api/methods/backup/backup-verification.ts';
import { Link } from 'react-router';
import { useResources } from '../../../api/hooks.ts';
import { useCall } from '../../../api/query.ts';
import { isGuest } from '../../../api/rows.ts';
import { hasAreaPrivilege } from '../../../api/session.ts';
import { Badge } from '../../../components/badge.tsx';
import { Panel } from '../../../components/facts.tsx';
import { useT } from '../../../i18n/index.ts';
import { setPreferences, usePreferences } from '../../../util/preferences.ts';
import { willBackUpAny } from '../backup/guest-selection.ts';
import type { Report } from '../health/severity.tsx';
import { useAlertStatus } from '../notifications/alert-question.tsx';
import { type Step, stepsOf } from './steps.ts';
import './checklist.css';

/** The checklist is for users who may take its steps. */
const isAdministrator = (): boolean =>
  hasAreaPrivilege('dc', 'Sys.Audit') &&
  hasAreaPrivilege('dc', 'Sys.Modify') &&
  hasAreaPrivilege('storage', 'Datastore.Allocate') &&
  hasAreaPrivilege('vms', 'VM.Allocate') &&
  hasAreaPrivilege('mapping', 'Mapping.Modify');

/** Returns the steps, or none if the checklist is hidden or no step is known to be open. */
export function useChecklist(report: Report | undefined): { steps: readonly Step[]; isLoading: boolean } {
  const { rows } = useResources();
  const enabled = !usePreferences().checklistHidden && isAdministrator();
  const options = { enabled, staleTime: 0 };
  const jobs = useCall(backupJobs, {}, options);
  const key = useCall(recoveryKeyInfo, {}, options);
  const { alerts, isLoading: isLoadingAlerts } = useAlertStatus();
  const guests = rows.filter(isGuest).filter(({ template }) => !template);
  const steps = stepsOf({
    rows,
    report,
    hasBackupJob: jobs.data?.some((job) => willBackUpAny(job, guests)),
    hasDelivered: alerts && alerts.status === 'confirmed',
    hasRecoveryKey: key.data && key.data.created !== undefined,
  });
  return {
    steps: enabled && steps.some(({ isDone }) => isDone === false) ? steps : [],
    isLoading: isLoadingAlerts || [jobs, key].some(({ isLoading, isFetched }) => isLoading && !isFetched),
  };
}

/** Leads from an empty node to a protected guest. */
export function Checklist({ steps }: { steps: readonly Step[] }) {
  const t = useT();
  if (steps.length === 0) return null;
  const done = steps.filter(({ isDone }) => isDone).length;
  return (
    <Panel
      title={t('checklist.title')}
      className="ry-span ry-checklist"
      actions={
        <>
          {t('checklist.progress', { done, total: steps.length })}
          <button type="button" className="ry-link" onClick={() => setPreferences({ checklistHidden: true })}>
            {t('checklist.hide')}
          </button>
        </>
      }
    >
      <ol>
        {steps.map(({ texts: [title, about, action], path, isDone }, index) => (
          <li key={title}>
            <div>
              <strong className={isDone ? 'ry-subtle' : undefined}>
                {index + 1}. {t(title)}
              </strong>
              {isDone ? null : <p className="ry-subtle">{t(about)}</p>}
            </div>
            {isDone ? <Badge tone="good">{t('checklist.done')}</Badge> : <Link to={path}>{t(action)}</Link>}
          </li>
        ))}
      </ol>
    </Panel>
  );
}

/** Brings back a checklist that the user has hidden. */
export function ShowChecklist() {
  const t = useT();
  if (!usePreferences().checklistHidden || !isAdministrator()) return null;
  return (
    <Link to="/datacenter/summary" onClick={() => setPreferences({ checklistHidden: false })}>
      {t('checklist.show')}
    </Link>
  );
}
