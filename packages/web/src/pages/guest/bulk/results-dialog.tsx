import { useSyncExternalStore } from 'react';
import { guestDisplayName } from '../../../api/rows.ts';
import { Badge } from '../../../components/badge.tsx';
import { Dialog } from '../../../components/dialog.tsx';
import { Alert } from '../../../components/feedback/alert.tsx';
import { DataTable } from '../../../components/tables/data-table.tsx';
import { useTaskLink } from '../../../frame/task-link.ts';
import { useT } from '../../../i18n/index.ts';
import type { BulkProgress, ResultRow } from './bulk-progress.ts';
import { isPending } from './bulk-run.ts';

/** `order` lists the guests that need attention first. */
const states = {
  failed: { order: 0, tone: 'bad', label: 'task.failedState' },
  unknown: { order: 1, tone: 'warn', label: 'bulk.unknownState' },
  warned: { order: 2, tone: 'warn', label: 'alert.warning' },
  running: { order: 3, tone: 'info', label: 'task.running' },
  waiting: { order: 3, tone: 'quiet', label: 'bulk.waiting' },
  done: { order: 3, tone: 'good', label: 'task.ok' },
} as const;

/** Shows the progress of a bulk action and its result for each guest. */
export function ResultsDialog({ run, onClose }: { run: BulkProgress; onClose: () => void }) {
  const t = useT();
  const rows = useSyncExternalStore(run.subscribe, () => run.rows);
  const task = useTaskLink();
  // The log takes the place of this dialog until it is closed.
  if (task.upid) return null;
  const result = ({ state, reason, upid }: ResultRow) => (
    <>
      <Badge tone={states[state].tone} busy={state === 'running'}>
        {t(states[state].label)}
      </Badge>{' '}
      {upid ? (
        <button type="button" className="ry-link" onClick={() => task.open(upid)}>
          {t('task.openLog')}
        </button>
      ) : null}
      {reason ? <div className="ry-notes">{reason}</div> : null}
    </>
  );
  return (
    <Dialog title={t('bulk.results', { action: run.operation.name })} size="medium" onClose={onClose}>
      <div role="status">
        <Alert isInline {...run.summary()}>
          {rows.some(isPending) ? t('bulk.continues') : null}
        </Alert>
      </div>
      <DataTable<ResultRow>
        inline
        wraps
        label={t('tab.guests')}
        rows={rows}
        rowKey={({ guest }) => guest.id}
        initialSort={{ key: 'result' }}
        empty={null}
        columns={[
          {
            key: 'guest',
            title: t('column.name'),
            width: '40%',
            sort: ({ guest }) => guest.vmid,
            render: ({ guest }) => guestDisplayName(guest),
          },
          {
            key: 'result',
            title: t('column.status'),
            sort: ({ state }) => states[state].order,
            render: result,
          },
        ]}
      />
    </Dialog>
  );
}
