import { Badge } from '../../../components/badge.tsx';
import { ErrorNotice } from '../../../components/feedback/error-notice.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import { Time } from '../../../components/time.tsx';
import { useT } from '../../../i18n/index.ts';
import { orderOf, type Report, SeverityBadge, useReport } from './severity.tsx';

type Check = Report['checks'][number];

/** The status ignores muted findings, but a check that has some has not passed. */
const isOnlyMuted = ({ status, muted }: Check): boolean => status === 'ok' && muted !== undefined;

/** Lists every check of every node, so that the user can see what a healthy status covers. */
export function Checks() {
  const t = useT();
  const answer = useReport();
  const columns: Column<Check>[] = [
    {
      key: 'status',
      title: t('column.status'),
      width: 'min(9rem, 26vw)',
      sort: (check) => orderOf(isOnlyMuted(check) ? 'info' : check.status),
      render: (check) =>
        isOnlyMuted(check) ? (
          <Badge tone="quiet">{t('findings.muted')}</Badge>
        ) : (
          <SeverityBadge level={check.status} />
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
      {({ checks }) => (
        <>
          {answer.error ? (
            <div className="ry-page-note">
              <ErrorNotice error={answer.error} onRetry={() => void answer.refetch()} />
            </div>
          ) : null}
          <DataTable<Check>
            label={t('findings.checks')}
            rows={checks}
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
