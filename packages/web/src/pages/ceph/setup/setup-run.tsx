import { Button } from '@patternfly/react-core';
import {
  cephSetupDiscard,
  cephSetupStart,
  cephSetupState,
  cephSetupSteps,
} from '@ryokan/api/methods/ceph/setup.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useState } from 'react';
import { useTasks } from '../../../api/hooks.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { run } from '../../../api/run.ts';
import { api } from '../../../api/session.ts';
import { Badge } from '../../../components/badge.tsx';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Facts, Panel } from '../../../components/facts.tsx';
import { Alert } from '../../../components/feedback/alert.tsx';
import { RootButton, useIsRoot } from '../../../components/root-button.tsx';
import { useTaskLink } from '../../../frame/task-link.ts';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { refreshCeph, useCeph } from '../use-ceph.ts';
import { SetupWizard } from './setup-wizard.tsx';

/** Polls only while the setup runs, because each query reads the disks and networks of all nodes. */
export function useSetupState() {
  const isRunning = useTasks().some(({ type, endtime }) => type === 'cephsetup' && endtime === undefined);
  return useCall(cephSetupState, {}, { everyMs: isRunning ? 4000 : 0, staleTime: 60_000 });
}

const stepLabels = {
  install: 'ceph.step.install',
  init: 'ceph.step.init',
  monitors: 'ceph.monitors',
  managers: 'ceph.managers',
  osds: 'ceph.osds',
  pool: 'ceph.step.pool',
  verify: 'ceph.step.verify',
} as const;

/** Shows the progress of a setup that is running or has failed. */
export function SetupRun() {
  const t = useT();
  const { mayModify } = useCeph();
  const { open } = useTaskLink();
  const isRoot = useIsRoot();
  const [isDiscarding, setDiscarding] = useState(false);
  const [isChoosing, setChoosing] = useState(false);
  const { data: state, refetch } = useSetupState();
  if (!state?.run) return null;
  const current = state.run;
  const chooseDisks = () => {
    // The user may have inserted a disk since the page was opened.
    void refetch();
    setChoosing(true);
  };
  const error = textIn(current, 'error');
  const hasFailed = current.state === 'failed';
  const position = cephSetupSteps.indexOf(current.step);
  const badgeOf = (index: number) => {
    if (index < position) return <Badge tone="good">{t('ceph.step.done')}</Badge>;
    if (index > position) return <Badge tone="quiet">{t('ceph.step.waiting')}</Badge>;
    return (
      <Badge tone={hasFailed ? 'bad' : 'info'} busy={!hasFailed}>
        {t(hasFailed ? 'state.failed' : 'state.running')}
      </Badge>
    );
  };
  const resume = () =>
    void run(t('ceph.setup.resumeFailed'), () => api.call(cephSetupStart, { resume: true })).then(
      refreshCeph,
    );
  return (
    <Panel title={t(hasFailed ? 'ceph.setup.unfinished' : 'ceph.setup.running')}>
      <div className="ry-ceph-stack">
        {error ? <Alert isInline variant="danger" title={localized(error)} /> : null}
        <Facts rows={cephSetupSteps.map((step, index) => [t(stepLabels[step]), badgeOf(index)])} />
        <div className="ry-ceph-line">
          {hasFailed && mayModify ? (
            <>
              <RootButton onClick={resume}>{t('ceph.resume')}</RootButton>
              <Button variant="secondary" isAriaDisabled={!isRoot} onClick={chooseDisks}>
                {t('ceph.setup.chooseOtherDisks')}
              </Button>
              <Button variant="secondary" onClick={() => setDiscarding(true)}>
                {t('ceph.setup.discard')}
              </Button>
            </>
          ) : null}
          <Button variant="secondary" onClick={() => open(current.upid)}>
            {t('task.openLog')}
          </Button>
        </div>
      </div>
      {isChoosing ? <SetupWizard state={state} onClose={() => setChoosing(false)} /> : null}
      {isDiscarding ? (
        <ConfirmDialog
          title={t('ceph.setup.discardTitle')}
          confirm={t('ceph.setup.discard')}
          onClose={() => setDiscarding(false)}
          request={requestOf(cephSetupDiscard, {})}
          refresh={refreshCeph}
        >
          <p>{t('ceph.setup.discardBody')}</p>
        </ConfirmDialog>
      ) : null}
    </Panel>
  );
}
