import { digestMismatch } from '@ryokan/api/errors.ts';
import { recoveryKeyCreate, recoveryKeyInfo } from '@ryokan/api/methods/backup/backup-verification.ts';
import { useState } from 'react';
import { invalidate } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { api } from '../../../api/session.ts';
import { FormDialog, stayOpen } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { KeyDialog } from '../access/key-dialog.tsx';

/** Displays the recovery key that decrypts node config backups, once, or replaces it. */
export default function RecoveryKeyDialog({ renews, onClose }: { renews: boolean; onClose: () => void }) {
  const t = useT();
  const [key, setKey] = useState<string>();
  if (key !== undefined)
    return (
      <KeyDialog title={t('recoveryKey.name')} label={t('recoveryKey.name')} text={key} onClose={onClose} />
    );
  const action = t(renews ? 'recoveryKey.renew' : 'recoveryKey.create');
  return (
    <FormDialog
      title={action}
      submit={action}
      returnsSecret
      onClose={onClose}
      request={requestOf(recoveryKeyCreate, renews ? { replace: true } : {})}
      onSubmit={async (send) => {
        // Someone else may have fetched the key since the page was loaded.
        if (!renews && (await api.call(recoveryKeyInfo, {})).created !== undefined) {
          await invalidate(recoveryKeyInfo);
          throw digestMismatch();
        }
        const created = await send();
        setKey(created.key);
        await invalidate(recoveryKeyInfo);
        return stayOpen;
      }}
    >
      <p>{t('recoveryKey.about')}</p>
      {renews ? <p>{t('recoveryKey.renewAbout')}</p> : null}
    </FormDialog>
  );
}
