import { Button } from '@patternfly/react-core';
import { haRecoverNow, haStatus } from '@ryokan/api/methods/ha/ha-status.ts';
import { useState } from 'react';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { hasAreaPrivilege } from '../../../api/session.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { useT } from '../../../i18n/index.ts';

/** Shows how long HA still waits for missing nodes, and offers to end the wait. */
export function RecoverNow() {
  const t = useT();
  const [confirming, setConfirming] = useState(false);
  const { data = [] } = useCall(haStatus, {});
  const waiting = data.filter((row) => row['recovery-in'] !== undefined);
  if (waiting.length === 0) return null;
  const nodes = [...new Set(waiting.map(({ node }) => node))].join(', ');
  const seconds = Math.min(...waiting.map((row) => row['recovery-in'] ?? 0));
  return (
    <>
      <p className="ry-pending-note">{t('haRules.waitsForNodes', { nodes, seconds })}</p>
      {hasAreaPrivilege('nodes', 'Sys.Console') ? (
        <Button variant="secondary" onClick={() => setConfirming(true)}>
          {t('haRules.recoverNow')}
        </Button>
      ) : null}
      {confirming ? (
        <ConfirmDialog
          title={t('haRules.recoverNow')}
          confirm={t('haRules.recoverNow')}
          onClose={() => setConfirming(false)}
          request={requestOf(haRecoverNow, {})}
          refresh={[haStatus]}
        >
          <p>{t('haRules.recoverNowBody', { nodes })}</p>
        </ConfirmDialog>
      ) : null}
    </>
  );
}
