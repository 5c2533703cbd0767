import { qemuSuspend } from '@ryokan/api/methods/qemu/qemu.ts';
import { useState } from 'react';
import { guestDisplayName } from '../../../api/guest-kinds.ts';
import { requestOf } from '../../../api/request.ts';
import type { Guest } from '../../../api/rows.ts';
import { useStorages } from '../../../api/volumes.ts';
import { SelectField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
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
  const { storages } = useStorages(node, 'images');
  const [storage, setStorage] = useState('');
  const size = guest.maxmem ?? 0;
  const free = storages.find((entry) => entry.storage === storage)?.avail ?? size;
  const where = storage ? { statestorage: storage } : {};
  return (
    <FormDialog
      title={t('hibernate.title', { name: guestDisplayName(guest) })}
      submit={t('guest.hibernate')}
      ready
      onClose={onClose}
      request={requestOf(qemuSuspend, { node, vmid, todisk: true, ...where })}
    >
      <p>{t('hibernate.body', { size: format.bytes(size) })}</p>
      <SelectField
        id="state-storage"
        name="statestorage"
        warning={
          size > free
            ? t('check.lowSpace', { free: format.bytes(free), size: format.bytes(size) })
            : undefined
        }
        label={t('hibernate.storage')}
        value={storage}
        onChange={setStorage}
        choices={[
          { value: '', label: t('form.automatic') },
          ...storages.map((entry) => ({
            value: entry.storage,
            label: t('wizard.storageFree', { storage: entry.storage, free: format.bytes(entry.avail ?? 0) }),
          })),
        ]}
      />
    </FormDialog>
  );
}
