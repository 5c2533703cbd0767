import { Button } from '@patternfly/react-core';
import { haArm, haDisarm, haStatus } from '@ryokan/api/methods/ha/ha-status.ts';
import { useState } from 'react';
import { invalidate, useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { api, hasAreaPrivilege } from '../../../api/session.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { toastError } from '../../../components/feedback/toasts.tsx';
import { useT } from '../../../i18n/index.ts';

/** Arms or disarms HA for the whole cluster, for use during network maintenance. */
export function Arming() {
  const t = useT();
  const [confirming, setConfirming] = useState(false);
  const { data = [] } = useCall(haStatus, {});
  const state = data.find(({ type }) => type === 'fencing')?.['armed-state'];
  if (state === undefined) return null;
  const isArmed = state === 'armed' || state === 'standby';
  const arm = () =>
    void api
      .call(haArm, {})
      .then(() => invalidate(haStatus))
      .catch((error: unknown) => toastError(t('haRules.failed'), error));
  return (
    <>
      {isArmed ? null : <p className="ry-pending-note">{t('haRules.isDisarmed')}</p>}
      {hasAreaPrivilege('nodes', 'Sys.Console') ? (
        <Button variant="secondary" onClick={() => (isArmed ? setConfirming(true) : arm())}>
          {t(isArmed ? 'haRules.disarm' : 'haRules.arm')}
        </Button>
      ) : null}
      {confirming ? (
        <ConfirmDialog
          title={t('haRules.disarm')}
          confirm={t('haRules.disarm')}
          onClose={() => setConfirming(false)}
          request={requestOf(haDisarm, { 'resource-mode': 'freeze' })}
          refresh={[haStatus]}
        >
          <p>{t('haRules.disarmBody')}</p>
        </ConfirmDialog>
      ) : null}
    </>
  );
}
