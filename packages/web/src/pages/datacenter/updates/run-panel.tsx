import { Button } from '@patternfly/react-core';
import type { ResultOf } from '@ryokan/api/method.ts';
import {
  clusterUpdateCancel,
  clusterUpdateResume,
  clusterUpdateStatus,
} from '@ryokan/api/methods/cluster/cluster-update.ts';
import { taskStop } from '@ryokan/api/methods/node/tasks.ts';
import { textIn, textsIn } from '@ryokan/api/text.ts';
import { useState } from 'react';
import { useOfflineNodeNames } from '../../../api/hooks.ts';
import { invalidate } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { run } from '../../../api/run.ts';
import { api } from '../../../api/session.ts';
import { Badge, type Tone } from '../../../components/badge.tsx';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Facts, Panel } from '../../../components/facts.tsx';
import { Alert } from '../../../components/feedback/alert.tsx';
import { Time } from '../../../components/time.tsx';
import { useFields } from '../../../forms/core/use-fields.ts';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { ConsentFields, GuestLines, HeldLine, noConsents } from './parts.tsx';

type Status = ResultOf<typeof clusterUpdateStatus>;

const tones: Readonly<Record<Status['state'], Tone>> = {
  none: 'quiet',
  running: 'info',
  failed: 'bad',
  stopped: 'warn',
  canceled: 'quiet',
  done: 'good',
};

const stateLabels = {
  running: 'updates.state.running',
  failed: 'updates.state.failed',
  stopped: 'updates.state.stopped',
  canceled: 'updates.state.canceled',
  done: 'updates.state.done',
} as const;

const stepLabels = {
  waiting: 'updates.step.waiting',
  drain: 'updates.step.drain',
  install: 'updates.step.install',
  reboot: 'updates.step.reboot',
  verify: 'updates.step.verify',
  return: 'updates.step.return',
  done: 'updates.step.done',
} as const;

export const isUnfinished = ({ state }: Status): boolean => ['running', 'failed', 'stopped'].includes(state);

/** Shows the current or last cluster update. */
export function RunPanel({ status, mayUpdate }: { status: Status; mayUpdate: boolean }) {
  const t = useT();
  const { state, starttime, nodes } = status;
  if (state === 'none') return null;
  const error = textIn(status, 'error');
  const warnings = textsIn({ warnings: [], ...status }, 'warnings');
  return (
    <Panel title={t('updates.run')}>
      <div className="ry-updates-stack">
        {error ? <Alert isInline variant="danger" title={localized(error)} /> : null}
        {warnings.map((text) => (
          <Alert key={String(text)} isInline variant="warning" title={localized(text)} />
        ))}
        <Facts
          rows={[
            [
              t('updates.state'),
              <Badge key="state" tone={tones[state]} busy={state === 'running'}>
                {t(stateLabels[state])}
              </Badge>,
            ],
            [t('updates.started'), starttime && <Time key="time" at={starttime} />],
            [t('updates.by'), status.user],
            [t('updates.coordinator'), status.coordinator],
            ...nodes.map(
              (row) => [row.node, <NodeProgress key={row.node} row={row} state={state} />] as const,
            ),
          ]}
        />
        {mayUpdate && isUnfinished(status) ? <Actions status={status} /> : null}
      </div>
    </Panel>
  );
}

function NodeProgress({ row, state }: { row: Status['nodes'][number]; state: Status['state'] }) {
  const t = useT();
  const { step } = row;
  const tone = step === 'done' ? 'good' : step === 'waiting' ? 'quiet' : tones[state];
  return (
    <div className="ry-updates-lines">
      <Badge tone={tone} busy={tone === 'info'}>
        {t(stepLabels[step])}
      </Badge>
      {row.rebooted ? <span>{t('updates.rebooted')}</span> : null}
      {row.maintenance ? <span>{t('word.maintenanceMode')}</span> : null}
      <HeldLine packages={row.held} />
      <GuestLines guests={row.guests} />
    </div>
  );
}

function Actions({ status: { state, coordinator: node = '', upid = '' } }: { status: Status }) {
  const t = useT();
  const [open, setOpen] = useState<'resume' | 'cancel'>();
  const [{ consents }, bind] = useFields({ consents: noConsents });
  const isActive = !useOfflineNodeNames().includes(node) && state === 'running';
  const close = () => {
    setOpen(undefined);
    void invalidate(clusterUpdateStatus);
  };
  const stop = () => void run(t('updates.stopFailed'), () => api.call(taskStop, { node, upid }));
  return (
    <div className="ry-updates-buttons">
      {isActive ? (
        <Button variant="secondary" onClick={stop}>
          {t('updates.stop')}
        </Button>
      ) : (
        <>
          <Button onClick={() => setOpen('resume')}>{t('updates.resume')}</Button>
          <Button variant="secondary" onClick={() => setOpen('cancel')}>
            {t('updates.cancel')}
          </Button>
        </>
      )}
      {open === 'resume' ? (
        <ConfirmDialog
          title={t('updates.resumeTitle')}
          confirm={t('updates.resume')}
          onClose={close}
          request={requestOf(clusterUpdateResume, consents)}
        >
          <p>{t('updates.resumeBody')}</p>
          <ConsentFields {...bind('consents')} />
        </ConfirmDialog>
      ) : null}
      {open === 'cancel' ? (
        <ConfirmDialog
          title={t('updates.cancelTitle')}
          confirm={t('updates.cancel')}
          onClose={close}
          request={requestOf(clusterUpdateCancel, {})}
        >
          <p>{t('updates.cancelBody')}</p>
        </ConfirmDialog>
      ) : null}
    </div>
  );
}
