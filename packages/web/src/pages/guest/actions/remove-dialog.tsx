import { useNavigate } from 'react-router';
import { guestDisplayName, kindOf } from '../../../api/guest-kinds.ts';
import { markGuestBeingRemoved } from '../../../api/live.ts';
import { requestOf } from '../../../api/request.ts';
import type { Guest } from '../../../api/rows.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField } from '../../../forms/fields.tsx';
import { useT } from '../../../i18n/index.ts';

/**
 * Confirms the removal of a guest. Requires the user to type the VMID or name.
 */
export default function RemoveGuestDialog({ guest, onClose }: { guest: Guest; onClose: () => void }) {
  const t = useT();
  const navigate = useNavigate();
  const { node, vmid } = guest;
  const [{ purge, unreferenced }, bind] = useFields({ purge: true, unreferenced: false });

  const remove = async (send: () => Promise<string>) => {
    const cancelLeave = markGuestBeingRemoved(vmid);
    try {
      const task = await send();
      if (location.pathname.startsWith(`/${guest.id}/`)) navigate(`/node/${node}`);
      return task;
    } catch (error) {
      cancelLeave();
      throw error;
    }
  };
  return (
    <ConfirmDialog
      confirmation={{
        label: t('remove.type', { vmid }),
        accepted: [String(vmid), guest.name, guest['display-name']],
      }}
      title={t('access.removeTitle', { name: guestDisplayName(guest) })}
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
      <CheckField {...bind('purge')} label={t('remove.purge')} help={t('remove.purgeHelp')} />
      <CheckField
        {...bind('unreferenced')}
        label={t('remove.unreferenced')}
        help={t('remove.unreferencedHelp')}
      />
    </ConfirmDialog>
  );
}
