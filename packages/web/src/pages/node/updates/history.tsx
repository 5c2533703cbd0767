import type { ResultOf } from '@ryokan/api/method.ts';
import {
  nodeAptHistory,
  nodeAptTermlog,
  nodeAptTransactionChangelogs,
} from '@ryokan/api/methods/node/package-history.ts';
import { useState } from 'react';
import { useCan } from '../../../api/privileges.ts';
import { useCall } from '../../../api/query.ts';
import { Badge } from '../../../components/badge.tsx';
import { CodeBlock } from '../../../components/code-block.tsx';
import { Dialog } from '../../../components/dialog.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { DataTable } from '../../../components/tables/data-table.tsx';
import { Time } from '../../../components/time.tsx';
import { useT } from '../../../i18n/index.ts';
import { useFormat } from '../../../util/use-format.ts';
import { useUpdateTasks } from './use-update-tasks.ts';
import './updates.css';

type Transaction = ResultOf<typeof nodeAptHistory>[number];

const namesOf = ({ packages }: Transaction): string => packages.map((change) => change.package).join(', ');

/** Lists the transactions of apt, including those that were started outside Ryokan. */
export function History({ node }: { node: string }) {
  const t = useT();
  const [shown, setShown] = useState<Transaction>();
  useUpdateTasks(node);
  return (
    <>
      <Loaded answer={useCall(nodeAptHistory, { node, limit: 500 })}>
        {(rows) => (
          <DataTable<Transaction>
            label={t('word.history')}
            rows={rows}
            rowKey={(row) => `${row['start-time']}/${row['start-index']}`}
            filterBy={(row) => [namesOf(row), row.comment, row['requested-by']]}
            columns={[
              {
                key: 'start',
                title: t('updates.started'),
                width: '8rem',
                render: (row) => <Time at={row['start-time']} />,
              },
              { key: 'packages', title: t('updates.changes'), render: namesOf },
              {
                key: 'by',
                title: t('updates.by'),
                width: '14rem',
                wide: true,
                render: (row) => row.comment ?? row['requested-by'],
              },
              {
                key: 'result',
                title: t('word.result'),
                width: '7rem',
                render: (row) => <Result row={row} />,
              },
            ]}
            menu={{
              nameOf: (row) => row.packages[0]?.package ?? '',
              entries: (row) => [{ key: 'details', label: t('word.details'), onClick: () => setShown(row) }],
            }}
            empty={<Empty title={t('updates.noHistory')}>{t('updates.noHistoryBody')}</Empty>}
          />
        )}
      </Loaded>
      {shown ? <Details node={node} row={shown} onClose={() => setShown(undefined)} /> : null}
    </>
  );
}

function Result({ row }: { row: Transaction }) {
  const t = useT();
  if (row.running)
    return (
      <Badge tone="info" busy>
        {t('updates.state.running')}
      </Badge>
    );
  if (row.error)
    return (
      <Badge tone="bad" title={row.error}>
        {t('updates.state.failed')}
      </Badge>
    );
  return row['end-time'] ? (
    <Badge tone="good">{t('updates.ok')}</Badge>
  ) : (
    <Badge tone="warn">{t('updates.incomplete')}</Badge>
  );
}

function Details({ node, row, onClose }: { node: string; row: Transaction; onClose: () => void }) {
  const t = useT();
  const format = useFormat();
  const id = { node, 'start-time': row['start-time'], 'start-index': row['start-index'] };
  const readsLogs = useCan()(`/nodes/${node}`, 'Sys.Syslog');
  const output = useCall(nodeAptTermlog, id, { enabled: readsLogs });
  const changelogs = useCall(nodeAptTransactionChangelogs, id);
  const changes = row.packages.map((change) => {
    const versions = [change['old-version'], change['new-version']].filter(Boolean).join(' → ');
    return `${change.action} ${change.package} ${versions}`;
  });
  return (
    <Dialog title={format.dateTime(row['start-time'])} about={row.error} size="large" onClose={onClose}>
      <div className="ry-updates-stack">
        <CodeBlock title={t('updates.changes')} text={changes.join('\n')} />
        {readsLogs ? (
          <Loaded answer={output}>{(text) => <CodeBlock title={t('updates.output')} text={text} />}</Loaded>
        ) : null}
        <Loaded answer={changelogs}>
          {(sources) => {
            const blocks = sources.flatMap(
              ({ entries, error }) =>
                error ?? entries.map((entry) => `${entry.package} (${entry.version})\n${entry.changes}`),
            );
            return blocks.length > 0 ? (
              <CodeBlock title={t('updates.changelog')} text={blocks.join('\n\n')} />
            ) : null;
          }}
        </Loaded>
      </div>
    </Dialog>
  );
}
