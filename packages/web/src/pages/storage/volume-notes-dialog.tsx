import { volumeList, volumeUpdate } from '@ryokan/api/methods/storage/storage.ts';
import { useState } from 'react';
import { invalidate } from '../../api/query.ts';
import { api } from '../../api/session.ts';
import { type Volume, volumeName } from '../../api/volumes.ts';
import { AreaField } from '../../forms/fields.tsx';
import { FormDialog } from '../../forms/form-dialog.tsx';
import { useT } from '../../i18n/index.ts';

/** Dialog for editing the notes of a backup. */
export default function VolumeNotesDialog(props: {
  node: string;
  storage: string;
  volume: Volume;
  onClose: () => void;
}) {
  const t = useT();
  const { node, storage, volume } = props;
  const [notes, setNotes] = useState(volume.notes ?? '');
  return (
    <FormDialog
      title={t('content.notesOf', { name: volumeName(volume.volid) })}
      submit={t('action.save')}
      ready
      onClose={props.onClose}
      onSubmit={async () => {
        await api.call(volumeUpdate, { node, storage, volume: volume.volid, notes });
        await invalidate(volumeList);
      }}
    >
      <AreaField id="volume-notes" label={t('notes.title')} value={notes} onChange={setNotes} />
    </FormDialog>
  );
}
