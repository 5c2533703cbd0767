import { volumeInfo, volumeList, volumeUpdate } from '@ryokan/api/methods/storage/storage.ts';
import { useState } from 'react';
import { useCall } from '../../api/query.ts';
import { requestOf } from '../../api/request.ts';
import { api } from '../../api/session.ts';
import { type Volume, volumeName } from '../../api/volumes.ts';
import { AreaField } from '../../forms/fields.tsx';
import { FormDialog } from '../../forms/form-dialog.tsx';
import { useT } from '../../i18n/index.ts';
import { useNotesGuard } from '../guest/notes-guard.tsx';

/** Dialog for editing the notes of a backup. */
export default function VolumeNotesDialog(props: {
  node: string;
  storage: string;
  volume: Volume;
  onClose: () => void;
}) {
  const t = useT();
  const { node, storage, volume } = props;
  // The list of a backup server has only the first line of the notes, and saving that would drop the rest.
  const stored = useCall(volumeInfo, { node, storage, volume: volume.volid }, { staleTime: 0 });
  const [draft, setDraft] = useState<{ original: string; notes: string }>();
  const shown = stored.data?.notes ?? volume.notes ?? '';
  const { original, notes } = draft ?? { original: shown, notes: shown };
  const guard = useNotesGuard();
  return (
    <FormDialog
      title={t('content.notesOf', { name: volumeName(volume.volid) })}
      ready={!stored.isPending}
      onClose={props.onClose}
      request={requestOf(volumeUpdate, { node, storage, volume: volume.volid, notes })}
      refresh={[volumeList, volumeInfo]}
      onSubmit={async (send) => {
        guard.assertSeen(
          original,
          (await api.call(volumeInfo, { node, storage, volume: volume.volid })).notes,
        );
        await send();
      }}
    >
      {guard.notice}
      <AreaField
        id="volume-notes"
        label={t('notes.title')}
        value={notes}
        onChange={(typed) => setDraft({ original, notes: typed })}
      />
    </FormDialog>
  );
}
