import { qemuSuspend } from '@ryokan/api/methods/qemu/qemu.ts';
import { guestDisplayName } from '../../../api/guest-kinds.ts';
import { requestOf } from '../../../api/request.ts';
import type { Guest } from '../../../api/rows.ts';
import { useTargetStorages } from '../../../api/volumes.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { StorageSelect } from '../../../forms/storage-select.tsx';
import { useT } from '../../../i18n/index.ts';
import { useFormat } from '../../../util/use-format.ts';

/**
 * Dialog for hibernating a VM, which saves its memory to a storage and stops it. The next start resumes from
 * the saved state.
 */
export default function HibernateDialog({ guest, onClose }: { guest: Guest; onClose: () => void }) {
  const t = useT();
  const format = useFormat();
  const { node, vmid } = guest;
  const { storages } = useTargetStorages(node, 'images');
  const [{ storage }, bind] = useFields({ storage: '' });
  const size = guest.maxmem ?? 0;
  return (
    <FormDialog
      title={t('hibernate.title', { name: guestDisplayName(guest) })}
      submit={t('guest.hibernate')}
      onClose={onClose}
      request={requestOf(qemuSuspend, { node, vmid, todisk: true, statestorage: storage || undefined })}
    >
      <p>{t('hibernate.body', { size: format.bytes(size) })}</p>
      <StorageSelect
        {...bind('storage', 'state-storage')}
        name="statestorage"
        size={size}
        label={t('hibernate.storage')}
        empty={t('form.automatic')}
        storages={storages}
      />
    </FormDialog>
  );
}
