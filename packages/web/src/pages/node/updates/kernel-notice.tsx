/** Shows what happens to a node's new kernel, and lets the user retry or accept it. */
import { AlertActionLink } from '@patternfly/react-core';
import type { ResultOf } from '@ryokan/api/method.ts';
import { nodeAptAcceptKernel, nodeAptRetryKernel, nodeAptStatus } from '@ryokan/api/methods/node/packages.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useState } from 'react';
import { invalidate } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { run } from '../../../api/run.ts';
import { api } from '../../../api/session.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Alert } from '../../../components/feedback/alert.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';

export function KernelNotice(props: {
  node: string;
  status: ResultOf<typeof nodeAptStatus>;
  mayModify: boolean;
}) {
  const { node, status, mayModify } = props;
  const t = useT();
  const [isAccepting, setAccepting] = useState(false);
  const state = status['kernel-trial'];
  const notice = textIn(status, 'kernel-notice');
  if (!notice) return null;
  const retry = async () => {
    await run(t('updates.retryKernelFailed'), () => api.call(nodeAptRetryKernel, { node }));
    await invalidate(nodeAptStatus);
  };
  const offersRetry = mayModify && (state === 'failed' || state === 'accepted');
  const offersAccept = mayModify && (state === 'failed' || state === 'running');
  const actions = (
    <>
      {offersRetry ? (
        <AlertActionLink onClick={() => void retry()}>{t('updates.retryKernel')}</AlertActionLink>
      ) : null}
      {offersAccept ? (
        <AlertActionLink onClick={() => setAccepting(true)}>{t('updates.acceptKernel')}</AlertActionLink>
      ) : null}
    </>
  );
  return (
    <>
      <Alert
        isInline
        variant={state === 'pending' ? 'info' : 'warning'}
        title={localized(notice)}
        actionLinks={offersRetry || offersAccept ? actions : undefined}
      />
      {isAccepting ? (
        <ConfirmDialog
          title={t('updates.acceptKernelTitle', { node })}
          confirm={t('updates.acceptKernel')}
          request={requestOf(nodeAptAcceptKernel, { node })}
          onClose={() => setAccepting(false)}
          refresh={[nodeAptStatus]}
        >
          <p>{t('updates.acceptKernelBody')}</p>
        </ConfirmDialog>
      ) : null}
    </>
  );
}
