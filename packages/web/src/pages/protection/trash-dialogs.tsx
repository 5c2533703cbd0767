/** The dialogs that restore and delete what is in the trash or set aside. */
import type { ResultOf } from '@ryokan/api/method.ts';
import { type setAsideList, setAsideRecover } from '@ryokan/api/methods/storage/set-aside.ts';
import { trashDelete, type trashList, trashRestore } from '@ryokan/api/methods/storage/trash.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useRef } from 'react';
import { useResources } from '../../api/hooks.ts';
import { requestOf } from '../../api/request.ts';
import { labelOf } from '../../api/rows.ts';
import { waitForTaskSuccess } from '../../api/run.ts';
import { api } from '../../api/session.ts';
import { volumeName } from '../../api/volumes.ts';
import { useFields } from '../../forms/core/use-fields.ts';
import { SelectField } from '../../forms/fields.tsx';
import { FormDialog } from '../../forms/form-dialog.tsx';
import { useT } from '../../i18n/index.ts';
import { localized } from '../../i18n/messages.ts';

export type TrashEntry = ResultOf<typeof trashList>[number];
export type KeptVolume = ResultOf<typeof setAsideList>[number];

export function RestoreDialog({ entry, onClose }: { entry: TrashEntry; onClose: () => void }) {
  const t = useT();
  const { node, id, kind, vmid, 'restore-vmid': free = vmid } = entry;
  return (
    <FormDialog
      title={t('trash.restoreTitle')}
      submit={t('trash.restore')}
      request={requestOf(trashRestore, { node, id })}
      preview
      onClose={onClose}
    >
      <p>{localized(textIn(entry, 'text') ?? '')}</p>
      {kind === 'guest' ? <p>{t('trash.restoresGuest', { vmid: String(free) })}</p> : null}
      {kind === 'disk' ? <p>{t('trash.restoresDisk')}</p> : null}
      {kind === 'rollback' || kind === 'restore' ? <p>{t('trash.restoresState')}</p> : null}
    </FormDialog>
  );
}

export function DeleteDialog({ entries, onClose }: { entries: readonly TrashEntry[]; onClose: () => void }) {
  const t = useT();
  const deleted = useRef(new Set<string>());
  async function deleteAll(): Promise<void> {
    // Deleting an entry also deletes the older ones that depend on it, such as the clones of a template.
    const oldestFirst = entries.toReversed().sort((a, b) => a.time - b.time);
    // After a failure, another attempt continues with the rest.
    for (const { node, id } of oldestFirst.filter((entry) => !deleted.current.has(entry.id))) {
      await waitForTaskSuccess(await api.call(trashDelete, { node, id }));
      deleted.current.add(id);
    }
  }
  return (
    <FormDialog
      danger
      title={t('trash.delete')}
      submit={t('trash.delete')}
      request={entries.map(({ node, id }) => requestOf(trashDelete, { node, id }))}
      onSubmit={deleteAll}
      onClose={onClose}
    >
      <p>{t('trash.deleteBody')}</p>
    </FormDialog>
  );
}

export function RecoverDialog(props: {
  node: string;
  storage: string;
  volume: KeptVolume;
  onClose: () => void;
}) {
  const t = useT();
  const { node, storage, volume } = props;
  const types = volume['guest-type'] ?? (volume.format === 'subvol' ? 'lxc' : 'qemu lxc');
  const guests = useResources().rows.filter(
    (row) => row.node === node && types.split(' ').includes(row.type),
  );
  const [{ vmid }, bind] = useFields({
    // Nothing is preselected, because another guest may have the volume's VMID by now.
    vmid: '',
  });
  return (
    <FormDialog
      title={t('setAside.recoverTitle', { name: volumeName(volume.volid) })}
      submit={t('setAside.recover')}
      ready={vmid !== ''}
      onClose={props.onClose}
      request={requestOf(setAsideRecover, { node, storage, volume: volume.volid, vmid: Number(vmid) })}
    >
      <p>{localized(textIn(volume, 'reason') ?? '')}</p>
      <SelectField
        {...bind('vmid', 'recover-guest')}
        name="vmid"
        required
        label={t('content.owner')}
        help={t('setAside.recoverHelp')}
        empty="–"
        choices={guests.map((guest) => ({
          value: String(guest.vmid),
          label: labelOf(guest),
        }))}
      />
    </FormDialog>
  );
}
