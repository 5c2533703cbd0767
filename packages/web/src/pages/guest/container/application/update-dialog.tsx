import { changedFilesPolicies, lxcUpdateImage } from '@ryokan/api/methods/lxc/lxc-application.ts';
import { isTemplateName } from '@ryokan/api/schema/images/template-name.ts';
import { requestOf } from '../../../../api/request.ts';
import type { Guest } from '../../../../api/rows.ts';
import { useTargetStorages, useVolumes } from '../../../../api/volumes.ts';
import { useChoice } from '../../../../forms/core/shown-state.ts';
import { useFields } from '../../../../forms/core/use-fields.ts';
import { NumberField, SelectField, TextField } from '../../../../forms/fields.tsx';
import { FormDialog } from '../../../../forms/form-dialog.tsx';
import { useT } from '../../../../i18n/index.ts';

interface Props {
  readonly guest: Guest;
  /** Reference of the present image, if it came from a registry. */
  readonly reference: string | undefined;
  readonly onClose: () => void;
}

const policyLabels = {
  merge: 'app.filesMerge',
  'prefer-mine': 'app.filesMine',
  'prefer-image': 'app.filesImage',
  discard: 'app.filesDiscard',
} as const;

export function UpdateDialog({ guest: { node, vmid }, reference = '', onClose }: Props) {
  const t = useT();
  const [{ image, wait }, bind] = useFields({ image: reference, wait: '20' });
  const { storages } = useTargetStorages(node, 'backup');
  const choices = [
    { value: '', label: t('app.restorePointAuto') },
    ...storages.map(({ storage }) => ({ value: storage, label: t('app.restorePointBackup', { storage }) })),
  ];
  const [backupStorage, setBackupStorage] = useChoice(choices.map(({ value }) => value));
  const [policy, setPolicy] = useChoice(changedFilesPolicies);
  const templates = useVolumes(node, 'vztmpl').volumes.map(({ volid }) => volid);
  const parameter = isTemplateName(image) ? 'ostemplate' : 'reference';
  return (
    <FormDialog
      title={t('app.update')}
      submit={t('app.updateSubmit')}
      ready={image !== '' && wait !== ''}
      onClose={onClose}
      request={requestOf(lxcUpdateImage, {
        node,
        vmid,
        // Without a reference, the node changes nothing if the tag has no newer image.
        [parameter]: image === reference ? undefined : image,
        'backup-storage': backupStorage || undefined,
        'changed-files': changedFilesPolicies.find((known) => known === policy && known !== 'merge'),
        wait: Number(wait),
      })}
    >
      <p>{t('app.updateHelp')}</p>
      <TextField
        {...bind('image')}
        name={parameter}
        label={t('app.newImage')}
        help={t('app.newImageHelp')}
        placeholder="docker.io/library/postgres:17"
        suggestions={templates.filter((volid) => volid.endsWith('.tar'))}
        required
        mono
        trim
      />
      <SelectField
        id="backup-storage"
        label={t('app.restorePoint')}
        value={backupStorage}
        onChange={setBackupStorage}
        choices={choices}
      />
      <SelectField
        id="changed-files"
        label={t('app.changedFiles')}
        value={policy}
        onChange={setPolicy}
        choices={changedFilesPolicies.map((value) => ({ value, label: t(policyLabels[value]) }))}
      />
      <NumberField {...bind('wait')} label={t('app.wait')} min={0} max={3600} required />
    </FormDialog>
  );
}
