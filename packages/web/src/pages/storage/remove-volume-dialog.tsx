import { volumeDelete, volumeList } from '@ryokan/api/methods/storage/storage.ts';
import { invalidate } from '../../api/query.ts';
import { requestOf } from '../../api/request.ts';
import type { Volume } from '../../api/volumes.ts';
import { ConfirmDialog } from '../../components/confirm-dialog.tsx';
import { Alert } from '../../components/feedback/alert.tsx';
import { useT } from '../../i18n/index.ts';
import { useFormat } from '../../util/use-format.ts';

export default function RemoveVolumeDialog(props: {
  node: string;
  storage: string;
  volume: Pick<Volume, 'volid' | 'size' | 'vmid'>;
  onClose: () => void;
}) {
  const t = useT();
  const format = useFormat();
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
      <p>
        <span className="ry-id">{volume.volid}</span> ({format.bytes(volume.size ?? 0)})
      </p>
      {volume.vmid ? (
        <Alert isInline variant="warning" title={t('content.removeOwned', { vmid: volume.vmid })} />
      ) : null}
      <p>{t('content.removeBody')}</p>
    </ConfirmDialog>
  );
}
