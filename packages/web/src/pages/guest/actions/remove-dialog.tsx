import { useState } from 'react';
import { useNavigate } from 'react-router';
import { guestDisplayName, kindOf } from '../../../api/guest-kinds.ts';
import { useGuestConfig } from '../../../api/hooks.ts';
import { markGuestBeingRemoved } from '../../../api/live.ts';
import { requestOf } from '../../../api/request.ts';
import type { Guest } from '../../../api/rows.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Alert } from '../../../components/feedback/alert.tsx';
import { CheckField, TextField } from '../../../forms/fields.tsx';
import { useT } from '../../../i18n/index.ts';
import { isOwnedBy, volumesOf } from '../config/config-model.ts';

/**
 * Confirms the removal of a guest. Lists the volumes that will be deleted and requires the user to type the
 * VMID or name.
 */
export default function RemoveGuestDialog({ guest, onClose }: { guest: Guest; onClose: () => void }) {
  const t = useT();
  const navigate = useNavigate();
  const { node, vmid } = guest;
  const config = useGuestConfig(guest);
  const [typed, setTyped] = useState('');
  const [purge, setPurge] = useState(true);
  const [unreferenced, setUnreferenced] = useState(false);
  const volumes = config.data ? volumesOf(config.data).filter(({ volid }) => isOwnedBy(volid, vmid)) : [];
  const confirmed = [String(vmid), guest.name, guest['display-name']].includes(typed.trim());

  const remove = async (send: () => Promise<string>) => {
    const cancelLeave = markGuestBeingRemoved(vmid);
    try {
      const task = await send();
      navigate(`/node/${node}`);
      return task;
    } catch (error) {
      cancelLeave();
      throw error;
    }
  };
  return (
    <ConfirmDialog
      disabled={!confirmed}
      title={t('remove.title', { name: guestDisplayName(guest) })}
      confirm={t('guest.remove')}
      onClose={onClose}
      request={requestOf(kindOf(guest).destroy, {
        node,
        vmid,
        purge,
        'destroy-unreferenced-disks': unreferenced,
      })}
      run={remove}
    >
      <Alert isInline variant="warning" title={t('remove.warning')}>
        {volumes.length > 0 ? (
          <ul className="ry-id-list">
            {volumes.map((volume) => (
              <li key={volume.key}>
                <span className="ry-id">{volume.volid}</span> {volume.size ?? ''}
              </li>
            ))}
          </ul>
        ) : (
          config.data && t('remove.noVolumes')
        )}
      </Alert>
      <CheckField
        id="purge"
        label={t('remove.purge')}
        help={t('remove.purgeHelp')}
        value={purge}
        onChange={setPurge}
      />
      <CheckField
        id="unreferenced"
        label={t('remove.unreferenced')}
        help={t('remove.unreferencedHelp')}
        value={unreferenced}
        onChange={setUnreferenced}
      />
      <TextField
        id="confirm-vmid"
        required
        check={() => (confirmed ? undefined : t('form.mismatch'))}
        label={t('remove.type', { vmid })}
        value={typed}
        onChange={setTyped}
      />
    </ConfirmDialog>
  );
}
