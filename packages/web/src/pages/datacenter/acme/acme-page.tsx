import { useCan } from '../../../api/privileges.ts';
import { useT } from '../../../i18n/index.ts';
import { Sections } from '../section.tsx';
import { AcmeAccounts } from './accounts.tsx';
import { AcmePlugins } from './plugins.tsx';

/** The ACME accounts and challenge plugins, which all nodes share. */
export default function AcmePage() {
  const t = useT();
  const can = useCan();
  return (
    <Sections
      label={t('tab.acme')}
      sections={[
        { key: 'accounts', title: t('certs.accounts'), content: <AcmeAccounts /> },
        ...(can('/', 'Sys.Modify')
          ? [{ key: 'plugins', title: t('certs.plugins'), content: <AcmePlugins /> }]
          : []),
      ]}
    />
  );
}
