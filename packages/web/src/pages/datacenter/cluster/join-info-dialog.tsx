import { splitHostPort } from '@ryokan/api/host-port.ts';
import { clusterJoinToken } from '@ryokan/api/methods/cluster/cluster-join.ts';
import { useEffect, useState } from 'react';
import { api } from '../../../api/session.ts';
import { CodeBlock } from '../../../components/code-block.tsx';
import { Dialog } from '../../../components/dialog.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { useT } from '../../../i18n/index.ts';
import { encodeJoinInfo } from './join-info.ts';

/**
 * Shows the join information. A new token is generated each time the dialog opens, and only the most recent
 * tokens are valid.
 */
export function JoinInfoDialog({ onClose }: { onClose: () => void }) {
  const t = useT();
  const [text, setText] = useState<string>();
  const [error, setError] = useState<unknown>();
  const load = () => {
    setError(undefined);
    api
      .call(clusterJoinToken, {})
      .then(
        ({ hostname, ...rest }) => setText(encodeJoinInfo({ ...splitHostPort(hostname), ...rest })),
        setError,
      );
  };
  // Load only once, because each load creates a new token, which invalidates an older token.
  useEffect(load, []);
  return (
    <Dialog size="medium" title={t('cluster.info')} onClose={onClose}>
      <p>{t('cluster.infoAbout')}</p>
      <Loaded answer={{ data: text, error, refetch: load }}>
        {(info) => <CodeBlock title={t('cluster.info')} text={info} />}
      </Loaded>
    </Dialog>
  );
}
