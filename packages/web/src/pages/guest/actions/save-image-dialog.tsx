import { imageSave } from '@ryokan/api/methods/guests/launch.ts';
import { guestDisplayName } from '../../../api/guest-kinds.ts';
import { requestOf } from '../../../api/request.ts';
import type { Guest } from '../../../api/rows.ts';
import { trackTask } from '../../../api/run.ts';
import { useTargetStorages } from '../../../api/volumes.ts';
import { rulesOf } from '../../../forms/core/rules.ts';
import { useChoice } from '../../../forms/core/shown-state.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { SelectField, TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { usePoolField } from '../../../forms/pool-field.tsx';
import { useNewVmid } from '../../../forms/vmid-field.tsx';
import { useT } from '../../../i18n/index.ts';

/** Copies a guest into a template with a reset identity. */
export default function SaveImageDialog({ guest, onClose }: { guest: Guest; onClose: () => void }) {
  const t = useT();
  const { node, vmid, type } = guest;
  const [{ name }, bind] = useFields({ name: '' });
  const { storages } = useTargetStorages(node, type === 'lxc' ? 'rootdir' : 'images');
  const targets = ['', ...storages.map(({ storage }) => storage)];
  const [storage, setStorage] = useChoice(targets);
  const { newid, isFree, vmidField } = useNewVmid();
  const pool = usePoolField(vmid, newid);
  const mayFreeze = type === 'lxc' && guest.status === 'running';
  const params = { node, vmid, name, newid: Number(newid), ...pool.params, storage: storage || undefined };
  return (
    <FormDialog
      title={t('launch.saveTitle', { name: guestDisplayName(guest) })}
      submit={t('launch.save')}
      ready={name !== '' && isFree}
      rules={rulesOf(imageSave)}
      checks={mayFreeze ? [{ state: 'info', text: t('launch.saveFreezes') }] : []}
      onClose={onClose}
      request={requestOf(imageSave, params)}
      onSubmit={async (send) => trackTask(await send(), `/${type}/${newid}/summary`)}
    >
      <p>{t('launch.saveHelp')}</p>
      <div className="ry-form-grid">
        <TextField {...bind('name')} label={t('column.name')} required trim />
        {vmidField}
        <SelectField
          id="storage"
          label={t('column.storage')}
          value={storage}
          onChange={setStorage}
          choices={targets.map((value) => ({ value, label: value || t('launch.sameStorage') }))}
        />
        {pool.field}
      </div>
    </FormDialog>
  );
}
