import { nodeNetworkConfirm } from '@ryokan/api/methods/network/node-network-trial.ts';
import { useEffect, useState } from 'react';
import { Navigate, useParams } from 'react-router';
import { retryOnNewConnection } from '../api/new-connection.ts';
import { api } from '../api/session.ts';
import { Alert } from '../components/feedback/alert.tsx';
import { ErrorNotice } from '../components/feedback/error-notice.tsx';
import { Loading } from '../components/feedback/loading.tsx';
import { useT } from '../i18n/index.ts';

/**
 * Confirms a trial network change from the node's new address. Reaching this page proves that the new config
 * works. The confirmation code is in the URL fragment, which browsers do not send in requests.
 */
export default function ConfirmNetwork() {
  const t = useT();
  const { node = '' } = useParams();
  const [result, setResult] = useState<{ readonly error?: unknown }>();
  const [hasCode] = useState(location.hash.length > 1);
  useEffect(() => {
    const code = location.hash.slice(1);
    history.replaceState(null, '', location.pathname);
    if (code === '') return;
    retryOnNewConnection((signal) =>
      api.call(nodeNetworkConfirm, { node, 'confirmation-code': code }, { signal }),
    ).then(
      () => setResult({}),
      (error: unknown) => setResult({ error }),
    );
  }, [node]);
  // After a reload, the code is gone. That page shows whether a change still awaits its confirmation.
  if (!hasCode) return <Navigate to={`/node/${node}/network`} replace />;
  if (!result) return <Loading />;
  if (result.error !== undefined) return <ErrorNotice error={result.error} />;
  return (
    <Alert isInline variant="success" title={t('hostNetwork.kept', { node })}>
      <a href="/">{t('hostNetwork.open')}</a>
    </Alert>
  );
}
