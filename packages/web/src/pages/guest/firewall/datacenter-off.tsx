import { AlertActionLink } from '@patternfly/react-core';
import { clusterFirewall } from '@ryokan/api/methods/firewall/firewall.ts';
import { useState } from 'react';
import { useCall } from '../../../api/query.ts';
import { api, may } from '../../../api/session.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Alert } from '../../../components/feedback/alert.tsx';
import { useT } from '../../../i18n/index.ts';
import { changed, datacenterFirewall } from './firewall-calls.ts';

/** Without the datacenter's switch no rule has an effect, wherever it stands. */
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

/** The switch, for pages that know nothing of it yet: their warning stands above everything else, which it would push down. */
export function useDatacenterSwitch(): { readonly isLoading: boolean; readonly isOff: boolean } {
  const { data, isLoading } = useCall(clusterFirewall.options.get, {}, { enabled: may('dc', 'Sys.Audit') });
  return { isLoading, isOff: data !== undefined && !data.enable };
}
