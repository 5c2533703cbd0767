import { useNavigate } from 'react-router';
import { guestDisplayName } from '../../../api/guest-kinds.ts';
import { useGuestConfig } from '../../../api/hooks.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import type { Guest } from '../../../api/rows.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { volumesOf } from '../config/config-model.ts';
import { currentName, type Snapshot } from '../snapshots/snapshot-tree.ts';
import { copyCalls } from './copy-calls.ts';

/**
 * Confirms converting a guest to a template. The conversion is irreversible and is not possible if the guest
 * has snapshots.
 */
export default function TemplateDialog({ guest, onClose }: { guest: Guest; onClose: () => void }) {
  const t = useT();
  const { node, vmid } = guest;
  const config = useGuestConfig(guest);
  const { data, isLoading } = useCall(copyCalls(guest).snapshots, { node, vmid });
  const list: readonly Snapshot[] = data ?? [];
  const snapshots = list.filter((snapshot) => snapshot.name !== currentName);
  const volumes = config.data ? volumesOf(config.data).filter(({ key }) => !key.startsWith('unused')) : [];
  const navigate = useNavigate();
  const hasSnapshots = {
    state: 'error',
    text: `${t('template.snapshots')}: ${snapshots.map((snapshot) => snapshot.name).join(', ')}`,
    remedy: {
      text: t('check.openSnapshots'),
      run: () => {
        onClose();
        navigate(`/${guest.type}/${vmid}/snapshots`);
      },
    },
  } as const;
  return (
    <ConfirmDialog
      title={t('template.title', { name: guestDisplayName(guest) })}
      confirm={t('template.submit')}
      checks={snapshots.length > 0 ? [hasSnapshots] : []}
      checking={isLoading}
      onClose={onClose}
      preview={guest.type === 'qemu'}
      request={requestOf(copyCalls(guest).template, { node, vmid })}
    >
      <p>{t('template.body')}</p>
      <ul className="ry-id-list">
        {volumes.map((volume) => (
          <li key={volume.key}>
            <span className="ry-id">{volume.volid}</span> {volume.size ?? ''}
          </li>
        ))}
      </ul>
    </ConfirmDialog>
  );
}
