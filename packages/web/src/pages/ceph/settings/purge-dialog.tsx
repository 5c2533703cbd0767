import { cephPurge } from '@ryokan/api/methods/ceph/setup.ts';
import { useState } from 'react';
import { requestOf } from '../../../api/request.ts';
import { RootButton } from '../../../components/root-button.tsx';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField } from '../../../forms/fields.tsx';
import { useT } from '../../../i18n/index.ts';
import { TaskDialog } from '../task-dialog.tsx';
import { useCeph } from '../use-ceph.ts';

export function PurgeButton() {
  const t = useT();
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <RootButton variant="secondary" isDanger onClick={() => setOpen(true)}>
        {t('ceph.purge')}
      </RootButton>
      {isOpen ? <PurgeDialog onClose={() => setOpen(false)} /> : null}
    </>
  );
}

function PurgeDialog({ onClose }: { onClose: () => void }) {
  const t = useT();
  const { apiNode: node } = useCeph();
  const [{ logs }, bind] = useFields({ logs: false });
  return (
    <TaskDialog
      danger
      title={t('ceph.purge.title')}
      submit={t('ceph.purge')}
      destroys="ceph"
      risk={t('ceph.risk.data')}
      onClose={onClose}
      request={requestOf(cephPurge, { node, logs, crash: logs })}
    >
      <p>{t('ceph.purge.body')}</p>
      <CheckField {...bind('logs', 'purge-logs')} label={t('ceph.purge.logs')} />
    </TaskDialog>
  );
}
