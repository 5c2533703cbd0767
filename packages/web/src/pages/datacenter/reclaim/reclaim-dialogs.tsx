import { lxcSnapshotRemove } from '@ryokan/api/methods/lxc/lxc-snapshots.ts';
import { qemuSnapshotRemove } from '@ryokan/api/methods/qemu/qemu-snapshots.ts';
import {
  adoptBackups,
  adoptionPreview,
  type ReclaimableItem,
  reclaimable,
  reclaimVolume,
  type UncheckedItem,
} from '@ryokan/api/methods/storage/reclaim.ts';
import { textIn } from '@ryokan/api/text.ts';
import { guestNameOf } from '../../../api/guest-names.ts';
import { invalidate, useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Alert } from '../../../components/feedback/alert.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField } from '../../../forms/fields.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';

interface Props {
  readonly item: ReclaimableItem;
  readonly onClose: () => void;
}

export const reasonOf = (entry: UncheckedItem): string => localized(textIn(entry, 'reason') ?? '');

export function RemoveDialog({ item, isUnknown, onClose }: Props & { readonly isUnknown: boolean }) {
  const t = useT();
  const [{ isConfirmed }, bind] = useFields({ isConfirmed: false });
  const { kind, node, name, storage = '', vmid = 0 } = item;
  const removeSnapshot = item['guest-type'] === 'lxc' ? lxcSnapshotRemove : qemuSnapshotRemove;
  return (
    <ConfirmDialog
      title={t('reclaim.removeTitle')}
      confirm={t('action.remove')}
      disabled={isUnknown && !isConfirmed}
      onClose={onClose}
      request={
        kind === 'snapshot'
          ? requestOf(removeSnapshot, { node, vmid, snapname: name })
          : requestOf(reclaimVolume, {
              node,
              storage,
              volume: name,
              ...(isUnknown ? { 'unknown-origin': true } : {}),
            })
      }
      awaitsTask
      refresh={[reclaimable]}
    >
      <p>
        <strong>{name}</strong> · {kind === 'snapshot' ? guestNameOf(vmid) : node}
      </p>
      <p>{reasonOf(item)}</p>
      {item.last ? <Alert isInline variant="warning" title={t('reclaim.lastBody')} /> : null}
      {isUnknown ? (
        <CheckField
          {...bind('isConfirmed', 'reclaim-unknown')}
          name="unknown-origin"
          label={t('reclaim.unknownConfirm')}
        />
      ) : null}
    </ConfirmDialog>
  );
}

export function AdoptDialog({ item: { node, storage = '', vmid = 0 }, onClose }: Props) {
  const t = useT();
  const preview = useCall(adoptionPreview, { node, storage, vmid }, { staleTime: 0 });
  const expiring = preview.data?.backups.filter(({ mark }) => mark === 'remove') ?? [];
  return (
    <ConfirmDialog
      title={t('reclaim.adopt')}
      confirm={t('reclaim.adopt')}
      danger={expiring.length > 0}
      disabled={!preview.isSuccess}
      onClose={onClose}
      request={requestOf(adoptBackups, { node, storage, vmid, digest: preview.data?.digest ?? '' })}
      run={async (send) => {
        try {
          await send();
        } catch (error) {
          void preview.refetch();
          throw error;
        }
        await invalidate(reclaimable);
      }}
    >
      <p>{t('reclaim.adoptBody', { guest: guestNameOf(vmid), storage })}</p>
      <Loaded answer={preview}>
        {({ backups }) => (
          <Alert
            isInline
            variant={expiring.length > 0 ? 'warning' : 'info'}
            title={t('reclaim.adoptPreview', { removed: expiring.length, all: backups.length })}
          >
            {expiring.map(({ volid }) => (
              <div key={volid}>{volid}</div>
            ))}
          </Alert>
        )}
      </Loaded>
    </ConfirmDialog>
  );
}
