/** Shows whether an HA guest would fail over. If not, shows the reason and the remedy. */

import { Button } from '@patternfly/react-core';
import { haRetry } from '@ryokan/api/methods/ha/ha.ts';
import { haStatus } from '@ryokan/api/methods/ha/ha-status.ts';
import { taskOutcome } from '@ryokan/api/schema/upid.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useState } from 'react';
import { Link } from 'react-router';
import { useTasks } from '../../../api/hooks.ts';
import { canOnGuest, useCan } from '../../../api/privileges.ts';
import { invalidate } from '../../../api/query.ts';
import { type Guest, pathOf } from '../../../api/rows.ts';
import { run } from '../../../api/run.ts';
import { api } from '../../../api/session.ts';
import { Badge } from '../../../components/badge.tsx';
import { HaState } from '../../../components/ha-state.tsx';
import { useTaskLink } from '../../../frame/task-link.ts';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { useFreezeTitle } from '../../guest/freeze-notice.tsx';
import { type HaRow, mentions, verdictOf } from './failover.ts';
import './failover.css';

const badges = {
  stranded: ['failover.noNode', 'bad'],
  cannot: ['failover.cannot', 'warn'],
  protected: ['failover.protected', 'good'],
} as const;

export function FailoverStatus(props: { row: HaRow; guest: Guest | undefined; onReplicate: () => void }) {
  const t = useT();
  const can = useCan();
  const { row, guest } = props;
  const verdict = verdictOf(row);
  const freeze = useFreezeTitle(row);
  const badge = verdict in badges ? badges[verdict as keyof typeof badges] : undefined;
  const key = verdict === 'stranded' ? 'recovery-blocker' : 'unprotected-reason';
  const reason = verdict === 'stranded' || verdict === 'cannot' ? textIn(row, key) : undefined;
  const blocker = textIn(row, 'maintenance-blocker');
  // A guest on a failed node can be neither replicated nor changed.
  const isDueTo = (id: string, privilege: string) =>
    verdict === 'cannot' && mentions(row.texts?.[key], id) && guest && canOnGuest(can, guest, privilege);
  return (
    <div className="ry-failover">
      <span className="ry-failover-badges">
        {row['ha-frozen'] ? (
          <Badge tone="bad">{t('state.frozen')}</Badge>
        ) : (
          <HaState state={row.state ?? ''} />
        )}
        {badge ? <Badge tone={badge[1]}>{t(badge[0])}</Badge> : null}
      </span>
      {freeze === undefined ? null : <p>{freeze}</p>}
      {verdict === 'failed' ? <Failure row={row} /> : null}
      {verdict === 'underWay' ? <p>{t('failover.underWay', { node: row.node })}</p> : null}
      {reason === undefined ? null : (
        <>
          <p>{localized(reason)}</p>
          {isDueTo('ha.localDisk', 'VM.Replicate') ? (
            <Button variant="link" isInline onClick={props.onReplicate}>
              {t('failover.replicate')}
            </Button>
          ) : guest && isDueTo('ha.localDisc', 'VM.Config.CDROM') ? (
            <Link to={`${pathOf(guest)}/hardware`}>{t('failover.openHardware')}</Link>
          ) : null}
        </>
      )}
      {blocker === undefined || verdict === 'failed' ? null : (
        <p>{t('failover.maintenance', { node: row.node, reason: localized(blocker) })}</p>
      )}
    </div>
  );
}

const powerTask = /^(?:qm|vz)(?:start|stop|shutdown)$/;

function Failure({ row: { sid = '' } }: { row: HaRow }) {
  const t = useT();
  const can = useCan();
  const { open } = useTaskLink();
  const [isBusy, setBusy] = useState(false);
  const [last] = useTasks()
    .filter(
      ({ id, type, endtime }) => sid.endsWith(`:${id}`) && powerTask.test(type) && endtime !== undefined,
    )
    .sort((a, b) => b.starttime - a.starttime);
  const error = last && taskOutcome(last.status ?? 'OK') === 'failed' ? textIn(last, 'status') : undefined;
  const retry = async () => {
    setBusy(true);
    await run(t('failover.retryFailed'), () => api.call(haRetry, { sid }));
    await invalidate(haStatus);
    setBusy(false);
  };
  return (
    <>
      <p>{t('failover.gaveUp')}</p>
      {last && error !== undefined ? (
        <p>
          {t('failover.lastError', { reason: localized(error) })}{' '}
          <Button variant="link" isInline onClick={() => open(last.upid)}>
            {t('task.openLog')}
          </Button>
        </p>
      ) : null}
      {can('/', 'Sys.Console') ? (
        <Button variant="secondary" isLoading={isBusy} isDisabled={isBusy} onClick={() => void retry()}>
          {t('action.retry')}
        </Button>
      ) : null}
    </>
  );
}
