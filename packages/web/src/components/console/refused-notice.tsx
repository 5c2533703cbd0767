import { nodeCertificates } from '@ryokan/api/methods/node/certificates.ts';
import { useCall } from '../../api/query.ts';
import { useT } from '../../i18n/index.ts';
import { AuthorityDownload } from './authority-download.tsx';

/** Names the causes of a WebSocket that never opens while the API responds. Browsers hide the reason from the page. */
export function RefusedNotice() {
  const t = useT();
  // The browser sees the certificate of the node that serves the page, wherever the guest runs.
  const { data = [] } = useCall(nodeCertificates, { node: 'localhost' });
  const hasCustom = data.some(({ source }) => source !== undefined);
  const authority = hasCustom ? undefined : data.find(({ filename }) => filename === 'pve-root-ca.pem');
  return (
    <div className="ry-console-refusal" role="alert">
      <p>{t('console.socketRefused')}</p>
      {authority ? (
        <>
          <p>{t('console.socketCertificate')}</p>
          <AuthorityDownload pem={authority.pem} />
        </>
      ) : null}
    </div>
  );
}
