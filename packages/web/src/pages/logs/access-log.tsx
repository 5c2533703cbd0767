/** The latest API requests of a node. */
import type { ResultOf } from '@ryokan/api/method.ts';
import { nodeAccessLog } from '@ryokan/api/methods/node/logs.ts';
import { useState } from 'react';
import { useCall } from '../../api/query.ts';
import { Empty } from '../../components/feedback/empty.tsx';
import { Loaded } from '../../components/feedback/loaded.tsx';
import { DataTable } from '../../components/tables/data-table.tsx';
import { useT } from '../../i18n/index.ts';
import { useFormat } from '../../util/use-format.ts';
import { Choice, SearchFilter, TimeFilter, type TimeRange } from './filters.tsx';
import './logs.css';

type Row = ResultOf<typeof nodeAccessLog>['entries'][number] & { readonly index: number };

const limit = 1000;

export function AccessLog({ node }: { node: string }) {
  const t = useT();
  const format = useFormat();
  const [search, setSearch] = useState('');
  const [minStatus, setMinStatus] = useState('');
  const [range, setRange] = useState<TimeRange>({});
  const filter = {
    ...range,
    ...(search ? { search } : {}),
    ...(minStatus ? { 'min-status': Number(minStatus) } : {}),
  };
  const answer = useCall(nodeAccessLog, { node, limit, ...filter }, { everyMs: 0 });
  return (
    <Loaded answer={answer}>
      {({ entries, complete }) => (
        <DataTable<Row>
          label={t('logs.access')}
          rows={entries.map((entry, index) => ({ ...entry, index }))}
          rowKey={({ index }) => String(index)}
          columns={[
            {
              key: 'time',
              title: t('logs.time'),
              width: 'min(13rem, 30vw)',
              render: ({ time }) => format.dateTime(time),
            },
            {
              key: 'client',
              title: t('logs.client'),
              width: '10rem',
              wide: true,
              render: ({ client }) => client,
            },
            {
              key: 'user',
              title: t('column.user'),
              width: '11rem',
              wide: true,
              render: (row) => row['auth-id'],
            },
            {
              key: 'request',
              title: t('logs.request'),
              render: ({ method, uri }) => (
                <span className="ry-id" title={uri}>
                  {method} {uri}
                </span>
              ),
            },
            {
              key: 'status',
              title: t('column.status'),
              width: '6rem',
              numeric: true,
              render: ({ status }) => status,
            },
          ]}
          empty={<Empty title={t('logs.none')} />}
          actions={
            <>
              {complete ? null : (
                <span className="ry-subtle">{t('logs.newestOnly', { limit: format.number(limit) })}</span>
              )}
              <SearchFilter onSearch={setSearch} />
              <Choice
                label={t('column.status')}
                value={minStatus}
                onChange={setMinStatus}
                options={[
                  ['', t('logs.allRequests')],
                  ['400', t('logs.failedRequests')],
                ]}
              />
              <TimeFilter onChange={setRange} />
            </>
          }
        />
      )}
    </Loaded>
  );
}
