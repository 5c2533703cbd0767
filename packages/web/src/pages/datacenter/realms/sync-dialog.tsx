import { accessRealmPreview, accessRealmSync } from '@ryokan/api/methods/access/access-realms.ts';
import { useState } from 'react';
import { requestOf } from '../../../api/request.ts';
import { api } from '../../../api/session.ts';
import { FormDialog, stayOpen } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { defaultSyncChoice, SyncOptions, syncParams } from './sync-options.tsx';
import { type Preview, SyncPreview } from './sync-preview.tsx';

/**
 * Dialog for a manual sync. The user chooses what to import and remove, can preview the result, and starts
 * the task.
 */
export function SyncDialog({ realm, onClose }: { realm: string; onClose: () => void }) {
  const t = useT();
  const [choice, setChoice] = useState(defaultSyncChoice);
  const [preview, setPreview] = useState<Preview>();
  const params = { realm, ...syncParams(choice) };
  return (
    <FormDialog
      wide
      title={t('realms.syncOf', { realm })}
      submit={t('realms.sync')}
      onClose={onClose}
      request={requestOf(accessRealmSync, params)}
      others={[
        {
          text: t('realms.preview'),
          run: async () => {
            setPreview(await api.call(accessRealmPreview, params));
            return stayOpen;
          },
        },
      ]}
    >
      <SyncOptions
        value={choice}
        onChange={(next) => {
          // Discard the preview, because it was computed for the previous options.
          setPreview(undefined);
          setChoice(next);
        }}
      />
      {preview ? <SyncPreview preview={preview} /> : null}
    </FormDialog>
  );
}
