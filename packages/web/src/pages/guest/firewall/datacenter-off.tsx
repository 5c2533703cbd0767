import { AlertActionLink } from '@patternfly/react-core';
import { clusterFirewall } from '@ryokan/api/methods/firewall/firewall.ts';
import { useState } from 'react';
import { useCall } from '../../../api/query.ts';
import { api, may } from '../../../api/session.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Alert } from '../../../components/feedback/alert.tsx';
import { useT } from '../../../i18n/index.ts';
import { changed, datacenterFirewall } from './firewall-calls.ts';

/** Warns that the datacenter firewall is disabled, in which case no rule at any level has an effect. */
export function DatacenterOff() {
  const t = useT();
  const [asking, setAsking] = useState(false);
  return (
    <>
      <Alert
        isInline
        variant="warning"
        title={t('firewall.datacenterOff')}
        actionLinks={
          may('dc', 'Sys.Modify') ? (
            <AlertActionLink onClick={() => setAsking(true)}>{t('firewall.datacenterOn')}</AlertActionLink>
          ) : null
        }
      >
        {t('firewall.datacenterOffBody')}
      </Alert>
      {asking ? (
        <ConfirmDialog
          danger={false}
          title={t('firewall.datacenterOnTitle')}
          confirm={t('firewall.datacenterOn')}
          onClose={() => setAsking(false)}
          run={() => changed(datacenterFirewall(true), api.call(clusterFirewall.options.set, { enable: 1 }))}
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
export function useDatacenterSwitch(): { readonly isLoading: boolean; readonly isOff: boolean } {
  const { data, isLoading } = useCall(clusterFirewall.options.get, {}, { enabled: may('dc', 'Sys.Audit') });
  return { isLoading, isOff: data !== undefined && !data.enable };
}
