import { volumeInfo, volumeList, volumeUpdate } from '@ryokan/api/methods/storage/storage.ts';
import { useState } from 'react';
import { useCall } from '../../api/query.ts';
import { requestOf } from '../../api/request.ts';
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
  // The list of a backup server has only the first line of the notes, and saving that would drop the rest.
  const stored = useCall(volumeInfo, { node, storage, volume: volume.volid }, { staleTime: 0 });
  const [edited, setNotes] = useState<string>();
  const notes = edited ?? stored.data?.notes ?? volume.notes ?? '';
  return (
    <FormDialog
      title={t('content.notesOf', { name: volumeName(volume.volid) })}
      ready={!stored.isPending}
      onClose={props.onClose}
      request={requestOf(volumeUpdate, { node, storage, volume: volume.volid, notes })}
      refresh={[volumeList, volumeInfo]}
    >
      <AreaField id="volume-notes" label={t('notes.title')} value={notes} onChange={setNotes} />
    </FormDialog>
  );
}
