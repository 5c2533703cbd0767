import { Badge } from '../../../components/badge.tsx';
import { ErrorNotice } from '../../../components/feedback/error-notice.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import { Time } from '../../../components/time.tsx';
import { useT } from '../../../i18n/index.ts';
import { type Finding, type Level, orderOf, type Report, SeverityBadge, useReport } from './severity.tsx';

type Check = Report['checks'][number];

/** The status ignores muted and informational findings, but a check that has some has not simply passed. */
function stateOf({ check, node, status, muted }: Check, findings: readonly Finding[]): Level | 'muted' {
  if (status !== 'ok') return status;
  if (muted !== undefined) return 'muted';
  const isOnNode = (finding: Finding) =>
    finding.node === node || finding.nodes?.some((name) => name === node);
  return findings.some((finding) => finding.check === check && isOnNode(finding)) ? 'info' : 'ok';
}

type Row = Check & { readonly state: ReturnType<typeof stateOf> };

/** Lists every check of every node, so that the user can see what a healthy status covers. */
export function Checks() {
  const t = useT();
  const answer = useReport();
  const columns: Column<Row>[] = [
    {
      key: 'status',
      title: t('column.status'),
      width: 'min(9rem, 26vw)',
      sort: ({ state }) => orderOf(state === 'muted' ? 'info' : state),
      render: ({ state }) =>
        state === 'muted' ? (
          <Badge tone="quiet">{t('findings.muted')}</Badge>
        ) : (
          <SeverityBadge level={state} />
        ),
    },
    { key: 'check', title: t('findings.check'), sort: ({ check }) => check, render: ({ check }) => check },
    {
      key: 'node',
      clusterOnly: true,
      title: t('column.node'),
      width: 'min(9rem, 26vw)',
      sort: ({ node }) => node,
      render: ({ node }) => node ?? t('findings.allNodes'),
    },
    {
      key: 'time',
      title: t('findings.lastRun'),
      width: '9rem',
      wide: true,
      sort: ({ time }) => time,
      render: ({ time }) => <Time at={time} />,
    },
  ];
  return (
    <Loaded answer={answer}>
      {({ checks, findings }) => (
        <>
          {answer.error ? (
            <div className="ry-page-note">
              <ErrorNotice error={answer.error} onRetry={() => void answer.refetch()} />
            </div>
          ) : null}
          <DataTable<Row>
            label={t('findings.checks')}
            rows={checks.map((check) => ({ ...check, state: stateOf(check, findings) }))}
            rowKey={({ node, check }) => `${node}/${check}`}
            filterBy={({ node, check }) => [node, check]}
            initialSort={{ key: 'status' }}
            columns={columns}
            empty={null}
          />
        </>
      )}
    </Loaded>
  );
}
