import { volumeDelete, volumeList } from '@ryokan/api/methods/storage/storage.ts';
import { invalidate } from '../../api/query.ts';
import { requestOf } from '../../api/request.ts';
import type { Volume } from '../../api/volumes.ts';
import { ConfirmDialog } from '../../components/confirm-dialog.tsx';
import { useT } from '../../i18n/index.ts';

export default function RemoveVolumeDialog(props: {
  node: string;
  storage: string;
  volume: Pick<Volume, 'volid'>;
  onClose: () => void;
}) {
  const t = useT();
  const { node, storage, volume } = props;
  return (
    <ConfirmDialog
      title={t('content.removeTitle')}
      confirm={t('action.remove')}
      onClose={props.onClose}
      request={requestOf(volumeDelete, { node, storage, volume: volume.volid })}
      run={async (send) => {
        const task = await send();
        void invalidate(volumeList);
        return task;
      }}
    >
      <p className="ry-id">{volume.volid}</p>
    </ConfirmDialog>
  );
}
