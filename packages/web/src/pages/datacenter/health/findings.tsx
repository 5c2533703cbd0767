import { Button } from '@patternfly/react-core';
import { healthHistory, healthRefresh, healthReport } from '@ryokan/api/methods/cluster/health.ts';
import { useState } from 'react';
import { useOfflineNodeNames } from '../../../api/hooks.ts';
import { useCan } from '../../../api/privileges.ts';
import { invalidate } from '../../../api/query.ts';
import { run } from '../../../api/run.ts';
import { api } from '../../../api/session.ts';
import { Empty } from '../../../components/feedback/empty.tsx';
import { ErrorNotice } from '../../../components/feedback/error-notice.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { useT } from '../../../i18n/index.ts';
import { ShowChecklist } from '../checklist/checklist.tsx';
import { HeartbeatDialog, SummaryDialog } from './dialogs.tsx';
import { FindingTable } from './finding-table.tsx';
import { groupFindings } from './groups.ts';
import { useReport } from './severity.tsx';

/** Lists the current findings, the most urgent first and the muted ones last. */
export function Findings() {
  const t = useT();
  const answer = useReport();
  const offlineNodes = useOfflineNodeNames();
  const mayModify = useCan()('/', 'Sys.Modify');
  const [dialog, setDialog] = useState<'summary' | 'heartbeat'>();
  const [isChecking, setChecking] = useState(false);
  const check = async () => {
    setChecking(true);
    await run(t('findings.checkFailed'), async () => {
      await api.call(healthRefresh, {});
      await invalidate(healthReport, healthHistory);
    });
    setChecking(false);
  };
  const actions = (
    <>
      <ShowChecklist />
      <Button variant="secondary" onClick={() => setDialog('heartbeat')}>
        {t('findings.heartbeat')}
      </Button>
      <Button variant="secondary" onClick={() => setDialog('summary')}>
        {t('findings.summary')}
      </Button>
      <Button isLoading={isChecking} isDisabled={isChecking} onClick={() => void check()}>
        {t('findings.checkNow')}
      </Button>
    </>
  );
  return (
    <Loaded answer={answer}>
      {({ findings, checks }) => (
        <>
          {answer.error ? (
            <div className="ry-page-note">
              <ErrorNotice error={answer.error} onRetry={() => void answer.refetch()} />
            </div>
          ) : null}
          <FindingTable
            groups={groupFindings(findings, offlineNodes)}
            actions={mayModify ? actions : null}
            empty={
              <Empty title={t('findings.none')}>{t('findings.noneBody', { checks: checks.length })}</Empty>
            }
          />
          {dialog === 'summary' ? <SummaryDialog onClose={() => setDialog(undefined)} /> : null}
          {dialog === 'heartbeat' ? <HeartbeatDialog onClose={() => setDialog(undefined)} /> : null}
        </>
      )}
    </Loaded>
  );
}
