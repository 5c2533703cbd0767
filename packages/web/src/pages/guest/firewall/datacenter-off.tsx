import { AlertActionLink } from '@patternfly/react-core';
import { clusterFirewall } from '@ryokan/api/methods/firewall/firewall.ts';
import { useState } from 'react';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { hasAreaPrivilege } from '../../../api/session.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Alert } from '../../../components/feedback/alert.tsx';
import { useT } from '../../../i18n/index.ts';
import { commitFirewallChange, datacenterFirewall } from './firewall-calls.ts';

/** Warns that the datacenter firewall is disabled, in which case no rule at any level has an effect. */
export function DatacenterOff() {
  const t = useT();
  const [confirming, setConfirming] = useState(false);
  return (
    <>
      <Alert
        isInline
        variant="warning"
        title={t('firewall.datacenterOff')}
        actionLinks={
          hasAreaPrivilege('dc', 'Sys.Modify') ? (
            <AlertActionLink onClick={() => setConfirming(true)}>
              {t('firewall.datacenterOn')}
            </AlertActionLink>
          ) : null
        }
      >
        {t('firewall.datacenterOffBody')}
      </Alert>
      {confirming ? (
        <ConfirmDialog
          danger={false}
          title={t('firewall.datacenterOnTitle')}
          confirm={t('firewall.datacenterOn')}
          onClose={() => setConfirming(false)}
          request={requestOf(clusterFirewall.options.set, { enable: 1 })}
          run={(send) => commitFirewallChange(datacenterFirewall(true), send())}
        >
          <p>{t('firewall.datacenterOnBody')}</p>
        </ConfirmDialog>
      ) : null}
    </>
  );
}

/**
 * Fetches whether the datacenter firewall is disabled. Pages wait for `isLoading` to clear, because the
 * warning is at the top and would shift their content down.
 */
export function useDatacenterFirewallState(): { readonly isLoading: boolean; readonly isOff: boolean } {
  const { data, isLoading } = useCall(
    clusterFirewall.options.get,
    {},
    { enabled: hasAreaPrivilege('dc', 'Sys.Audit') },
  );
  return { isLoading, isOff: data !== undefined && !data.enable };
}
