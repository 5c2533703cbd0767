import type { ResultOf } from '@ryokan/api/method.ts';
import {
  notificationHistory,
  notificationRetry,
} from '@ryokan/api/methods/cluster/notification-extensions.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useState } from 'react';
import { invalidate, useCall } from '../../../api/query.ts';
import { run } from '../../../api/run.ts';
import { api, hasAreaPrivilege } from '../../../api/session.ts';
import { Badge } from '../../../components/badge.tsx';
import { Dialog } from '../../../components/dialog.tsx';
import { Facts } from '../../../components/facts.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import type { MenuEntry } from '../../../components/tables/row-menu.tsx';
import { Time } from '../../../components/time.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { severityNames } from './rule-editor.tsx';

type Delivery = ResultOf<typeof notificationHistory>[number];

const states = {
  pending: { tone: 'warn', text: 'notification.pending' },
  delivered: { tone: 'good', text: 'notification.delivered' },
  failed: { tone: 'bad', text: 'notification.failed' },
  unknown: { tone: 'warn', text: 'notification.severity.unknown' },
} as const;

const errorOf = (delivery: Delivery) =>
  delivery.error === undefined ? undefined : localized(textIn(delivery, 'error') ?? '');

export function HistoryTable() {
  const t = useT();
  const answer = useCall(notificationHistory, { limit: 500 }, { everyMs: 10_000 });
  const [shown, setShown] = useState<Delivery>();
  const retry = ({ node, id }: Delivery) =>
    run(t('notification.retryFailed'), async () => {
      await api.call(notificationRetry, { node, id });
      await invalidate(notificationHistory);
    });
  const entries = (delivery: Delivery): MenuEntry[] => [
    { key: 'details', label: t('word.details'), onClick: () => setShown(delivery) },
    ...(delivery['can-retry'] && hasAreaPrivilege('mapping', 'Mapping.Modify')
      ? [{ key: 'retry', label: t('notification.retry'), onClick: () => void retry(delivery) }]
      : []),
  ];
  const badge = ({ status }: Delivery) => <Badge tone={states[status].tone}>{t(states[status].text)}</Badge>;
  const titled = (text: string | undefined) => <span title={text}>{text}</span>;
  const columns: Column<Delivery>[] = [
    {
      key: 'time',
      title: t('notification.time'),
      width: '8rem',
      wide: true,
      sort: ({ time }) => time,
      render: ({ time }) => <Time at={time} />,
    },
    { key: 'subject', title: t('notification.subject'), render: ({ subject }) => titled(subject) },
    {
      key: 'target',
      title: t('notification.target'),
      width: '8rem',
      wide: true,
      sort: ({ target }) => target,
      render: ({ target }) => target,
    },
    {
      key: 'node',
      clusterOnly: true,
      title: t('column.node'),
      width: '7rem',
      large: true,
      sort: ({ node }) => node,
      render: ({ node }) => node,
    },
    { key: 'status', title: t('column.status'), width: '8rem', sort: ({ status }) => status, render: badge },
    {
      key: 'error',
      title: t('word.error'),
      wide: true,
      render: (delivery) => titled(errorOf(delivery)),
    },
  ];
  return (
    <>
      <Loaded answer={answer}>
        {(rows) => (
          <DataTable<Delivery>
            label={t('word.history')}
            rows={rows}
            rowKey={({ node, id }) => `${node}/${id}`}
            filterBy={(row) => [row.subject, row.target, row.node, t(states[row.status].text), errorOf(row)]}
            initialSort={{ key: 'time', descending: true }}
            columns={columns}
            menu={{ nameOf: ({ subject, id }) => subject ?? id, entries }}
            empty={<Empty title={t('notification.noHistory')}>{t('notification.noHistoryBody')}</Empty>}
          />
        )}
      </Loaded>
      {shown ? (
        <Dialog title={shown.subject ?? t('word.details')} size="medium" onClose={() => setShown(undefined)}>
          <Facts
            rows={[
              [t('column.status'), badge(shown)],
              [t('notification.time'), <Time key="time" at={shown.time} />],
              [t('notification.severity'), shown.severity && t(severityNames[shown.severity])],
              [t('notification.target'), shown.target],
              [t('notification.mailto'), shown.recipients?.join(', ')],
              [t('column.node'), shown.node],
              [t('notification.attempts'), shown.attempts],
              [t('notification.nextAttempt'), shown['next-attempt'] && <Time at={shown['next-attempt']} />],
            ]}
          />
          <p>{errorOf(shown)}</p>
        </Dialog>
      ) : null}
    </>
  );
}
