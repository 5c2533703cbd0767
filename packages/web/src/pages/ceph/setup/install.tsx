import { AlertActionLink } from '@patternfly/react-core';
import { cephInstall, cephInventory } from '@ryokan/api/methods/ceph/setup.ts';
import { useState } from 'react';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { Alert } from '../../../components/feedback/alert.tsx';
import { useT } from '../../../i18n/index.ts';
import { TaskDialog } from '../task-dialog.tsx';
import { useCeph } from '../use-ceph.ts';

/** Offers to install the packages on a node that lacks them, such as one that joined after the setup. */
export function InstallNotice({ node }: { node: string }) {
  const t = useT();
  const { mayModify } = useCeph();
  const [isOpen, setOpen] = useState(false);
  const { data } = useCall(cephInventory, { node }, { staleTime: 60_000 });
  const action = <AlertActionLink onClick={() => setOpen(true)}>{t('ceph.install')}</AlertActionLink>;
  return (
    <>
      {data?.installed === 0 ? (
        <Alert
          isInline
          variant="info"
          title={t('ceph.install.missing', { node })}
          actionLinks={mayModify ? action : undefined}
        />
      ) : null}
      {isOpen ? (
        <TaskDialog
          title={t('ceph.install.title', { node })}
          submit={t('ceph.install')}
          onClose={() => setOpen(false)}
          request={requestOf(cephInstall, { node })}
        >
          <p>{t('ceph.install.body')}</p>
        </TaskDialog>
      ) : null}
    </>
  );
}
