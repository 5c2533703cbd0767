import type { ResultOf } from '@ryokan/api/method.ts';
import { healthHistory } from '@ryokan/api/methods/cluster/health.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useCall } from '../../../api/query.ts';
import { Badge } from '../../../components/badge.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import { Time } from '../../../components/time.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { SeverityBadge } from './severity.tsx';

type Event = ResultOf<typeof healthHistory>[number];

const textOf = (event: Event) => localized(textIn(event, 'text') ?? '');

/** Lists when findings appeared and when they were resolved. */
export function History() {
  const t = useT();
  const answer = useCall(healthHistory, {}, { everyMs: 60_000 });
  const columns: Column<Event>[] = [
    {
      key: 'change',
      title: t('column.status'),
      width: 'min(9rem, 26vw)',
      render: ({ change, severity }) =>
        change === 'new' ? (
          <SeverityBadge level={severity} />
        ) : (
          <Badge tone="good">{t('findings.resolved')}</Badge>
        ),
    },
    {
      key: 'text',
      title: t('findings.finding'),
      render: (event) => textOf(event),
    },
    {
      key: 'node',
      clusterOnly: true,
      title: t('column.node'),
      width: '9rem',
      wide: true,
      sort: ({ node }) => node,
      render: ({ node }) => node ?? t('findings.allNodes'),
    },
    {
      key: 'time',
      title: t('findings.time'),
      width: 'min(9rem, 22vw)',
      sort: ({ time }) => time,
      render: ({ time }) => <Time at={time} />,
    },
  ];
  return (
    <Loaded answer={answer}>
      {(events) => (
        <DataTable<Event>
          label={t('word.history')}
          rows={events}
          rowKey={({ time, change, id, severity }) => `${time} ${change} ${severity} ${id}`}
          filterBy={(event) => [textOf(event), event.id]}
          initialSort={{ key: 'time', descending: true }}
          columns={columns}
          wraps
          empty={<Empty title={t('findings.noHistory')}>{t('findings.noHistoryBody')}</Empty>}
        />
      )}
    </Loaded>
  );
}
