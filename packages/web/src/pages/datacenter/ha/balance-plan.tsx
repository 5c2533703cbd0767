import { Button } from '@patternfly/react-core';
import type { ResultOf } from '@ryokan/api/method.ts';
import { haBalance, haRebalance } from '@ryokan/api/methods/ha/ha-status.ts';
import { useEffect, useState } from 'react';
import { Link } from 'react-router';
import { guestDisplayName } from '../../../api/guest-kinds.ts';
import { useNodeNames, useTasks } from '../../../api/hooks.ts';
import { onTaskEnd } from '../../../api/live.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { hasAreaPrivilege } from '../../../api/session.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Panel } from '../../../components/facts.tsx';
import { ErrorNotice } from '../../../components/feedback/error-notice.tsx';
import { RunningTasks } from '../../../components/feedback/running-tasks.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import { useT } from '../../../i18n/index.ts';
import { useFormat } from '../../../util/use-format.ts';

type Move = ResultOf<typeof haBalance>['moves'][number];

/** Task types that change the load on the nodes. */
const loadChangingTasks = new Set([
  ...['rebalance', 'qmigrate', 'vzmigrate', 'hamigrate', 'migrateall', 'bulkmigrate'],
  ...['qmstart', 'qmstop', 'qmshutdown', 'vzstart', 'vzstop', 'vzshutdown'],
]);

/** Shows the migrations that would balance the load, so that the user can review them before they run. */
export function BalancePlan() {
  const t = useT();
  const format = useFormat();
  const hasOthers = useNodeNames().length > 1;
  const running = useTasks().filter(({ type, endtime }) => type === 'rebalance' && endtime === undefined);
  const [movesToConfirm, setMovesToConfirm] = useState<readonly Move[]>();
  const { data, error, refetch } = useCall(haBalance, {}, { enabled: hasOthers });
  useEffect(
    () => onTaskEnd(({ type }) => void (hasOthers && loadChangingTasks.has(type) && refetch())),
    [hasOthers, refetch],
  );
  if (!hasOthers || !(data || error)) return null;
  const moves = data?.moves ?? [];
  return (
    <Panel
      title={t('haRules.balance')}
      className="ry-span"
      actions={
        moves.length > 0 && running.length === 0 && hasAreaPrivilege('vms', 'VM.Migrate') ? (
          <Button variant="secondary" onClick={() => setMovesToConfirm(moves)}>
            {t('haRules.balanceNow')}
          </Button>
        ) : null
      }
    >
      {data ? (
        <p>
          {t('haRules.imbalance', { percent: format.percent(data.imbalance) })}{' '}
          {moves.length === 0 ? t('haRules.balanced') : null}
        </p>
      ) : (
        <ErrorNotice error={error} onRetry={() => void refetch()} />
      )}
      {running.length > 0 ? (
        <div>
          <RunningTasks tasks={running} />
        </div>
      ) : null}
      {moves.length > 0 ? <Moves moves={moves} /> : null}
      {movesToConfirm ? (
        <ConfirmDialog
          title={t('haRules.balanceTitle', { count: movesToConfirm.length })}
          confirm={t('guest.migrate')}
          danger={false}
          onClose={() => setMovesToConfirm(undefined)}
          // Submit the plan that the user reviewed, even if the load has changed since then.
          request={requestOf(haRebalance, {
            moves: movesToConfirm.map(({ vmid, target }) => `${vmid}:${target}`),
          })}
        >
          <ul className="ry-id-list">
            {movesToConfirm.map((move) => (
              <li key={move.vmid}>
                {guestDisplayName(move)}: {move.node} → {move.target}
              </li>
            ))}
          </ul>
          <p>
            {t('haRules.balanceBody')}{' '}
            {movesToConfirm.some(({ type }) => type === 'lxc') ? t('haRules.balanceContainers') : null}
          </p>
        </ConfirmDialog>
      ) : null}
    </Panel>
  );
}

function Moves({ moves }: { moves: readonly Move[] }) {
  const t = useT();
  const format = useFormat();
  const columns: Column<Move>[] = [
    {
      key: 'guest',
      title: t('word.guest'),
      render: (move) => <Link to={`/${move.type}/${move.vmid}/summary`}>{guestDisplayName(move)}</Link>,
    },
    { key: 'from', title: t('column.node'), width: '10rem', wide: true, render: ({ node }) => node },
    {
      key: 'to',
      title: t('word.targetNode'),
      width: 'min(10rem, 24vw)',
      render: ({ target }) => target,
    },
    {
      key: 'imbalance',
      title: t('haRules.imbalanceAfter'),
      width: 'min(14rem, 28vw)',
      numeric: true,
      render: ({ imbalance }) => format.percent(imbalance),
    },
  ];
  return (
    <DataTable<Move>
      inline
      wraps
      label={t('haRules.balance')}
      rows={moves}
      rowKey={({ vmid }) => String(vmid)}
      columns={columns}
      empty={null}
    />
  );
}
