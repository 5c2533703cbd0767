import { ApiError } from '@ryokan/api/client.ts';
import { isRecovery } from '@ryokan/api/methods/cluster/health-order.ts';
import { replicationList } from '@ryokan/api/methods/migration/replication.ts';
import { textIn } from '@ryokan/api/text.ts';
import type { ReactNode } from 'react';
import { Link } from 'react-router';
import { useOfflineNodeNames, useResources } from '../../../api/hooks.ts';
import { useCall } from '../../../api/query.ts';
import { hasAreaPrivilege } from '../../../api/session.ts';
import { Badge, Dot } from '../../../components/badge.tsx';
import { Alert } from '../../../components/feedback/alert.tsx';
import { ErrorNotice } from '../../../components/feedback/error-notice.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { isOpenStep, type Step } from '../checklist/steps.ts';
import { FindingTable } from './finding-table.tsx';
import { type FindingGroup, groupFindings, isMuted, isMutedProblem } from './groups.ts';
import { type Report, useReport } from './severity.tsx';
import { verdictOf, vitalsOf } from './vitals.ts';

const maxShown = 5;
/** Fewer findings fit on the first screen below the answers. */
const maxShownInOverview = 3;
const verdicts = {
  danger: ['bad', 'findings.verdict.danger'],
  warning: ['warn', 'findings.verdict.warning'],
  unknown: ['quiet', 'findings.verdict.unknown'],
  muted: ['quiet', 'findings.verdict.muted'],
  ok: ['good', 'findings.verdict.ok'],
} as const;

/** Loads the findings if the user may read them. After a failed request, the last report no longer counts. */
export function useHealth() {
  const mayAudit = hasAreaPrivilege('dc', 'Sys.Audit');
  const { data, error, isLoading, isFetched, refetch } = useReport(mayAudit);
  const audits = mayAudit && !(error instanceof ApiError && error.code === 'forbidden');
  return { audits, report: error ? undefined : data, error, isLoading: isLoading && !isFetched, refetch };
}

export type Health = ReturnType<typeof useHealth>;

/** Shows whether the datacenter is safe: an answer for each area, and the most urgent findings. */
export function HealthOverview({ health, steps }: { health: Health; steps: readonly Step[] }) {
  const { audits, report } = health;
  const t = useT();
  const { rows } = useResources();
  const offlineNodes = useOfflineNodeNames();
  const isCluster = rows.filter((row) => row.type === 'node').length > 1;
  const { data, error } = useCall(replicationList, {}, { enabled: audits && isCluster, everyMs: 60_000 });
  const replicaTargets = error ? undefined : data?.filter((job) => !job.remove_job).map((job) => job.target);
  const hasReplicas = replicaTargets && replicaTargets.length > 0;
  const vitals = vitalsOf({ rows, audits, report, hasReplicas, replicaTargets }, t);
  const groups = report && groupFindings(report.findings, offlineNodes);
  const urgent = (groups ?? []).filter(
    ({ first, findings }) =>
      !isMuted(first) && first.severity !== 'info' && !findings.every((found) => isOpenStep(steps, found)),
  );
  return (
    <HealthPanel
      health={health}
      status={verdictOf(vitals, groups)}
      total={groups?.length}
      groups={urgent.slice(0, maxShownInOverview)}
      hasMuted={groups?.some(isMutedProblem)}
    >
      {report?.findings
        .filter((found) => isRecovery(found) && !isMuted(found))
        .map((found) => (
          <div key={found.id} className="ry-panel-body">
            <Alert isInline variant="success" title={localized(textIn(found, 'text') ?? '')}>
              {localized(textIn(found, 'evidence') ?? '')}
            </Alert>
          </div>
        ))}
      <ul className="ry-vitals">
        {vitals.map(({ name, tone, text, path }) => (
          <li key={name}>
            <Link to={path} className={`ry-vital ry-vital-${tone}`}>
              <span className="ry-strip-name">{t(name)}</span>
              <span className="ry-vital-answer">
                <Dot tone={tone} />
                {text}
              </span>
            </Link>
          </li>
        ))}
      </ul>
    </HealthPanel>
  );
}

/** Shows a verdict and the first of `groups`. `total` is the number of groups on the Health page. */
export function HealthPanel(props: {
  health: Health;
  status: Report['status'];
  total: number | undefined;
  hasMuted: boolean | undefined;
  groups: readonly FindingGroup[];
  children?: ReactNode;
}) {
  const { health, total, groups } = props;
  const { audits, error } = health;
  const t = useT();
  const [tone, verdict] = verdicts[props.status === 'ok' && props.hasMuted ? 'muted' : props.status];
  return (
    <section className="ry-panel ry-span ry-health">
      <header className="ry-panel-header">
        <div className="ry-finding-line">
          <h2>{t('tab.health')}</h2>
          <span role="status">{audits ? <Badge tone={tone}>{t(verdict)}</Badge> : null}</span>
        </div>
        <div className="ry-panel-actions">
          {total === undefined ? null : (
            <Link to="/datacenter/health">{t('findings.showAll', { total })}</Link>
          )}
        </div>
      </header>
      {props.children}
      {audits && error ? (
        <div className="ry-panel-body">
          <ErrorNotice
            title={t('findings.checkFailed')}
            error={error}
            onRetry={() => void health.refetch()}
          />
        </div>
      ) : null}
      {groups.length > 0 ? <FindingTable inline groups={groups.slice(0, maxShown)} empty={null} /> : null}
    </section>
  );
}
