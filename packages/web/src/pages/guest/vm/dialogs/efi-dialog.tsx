import { useFields } from '../../../../forms/core/use-fields.ts';
import { CheckField } from '../../../../forms/fields.tsx';
import { StorageField } from '../../../../forms/wizard/storage-field.tsx';
import { useT } from '../../../../i18n/index.ts';
import { ConfigDialog } from '../../config/config-dialog.tsx';
import type { DeviceDialogProps } from './dialog-props.ts';

export function EfiDialog({ target, onClose }: DeviceDialogProps) {
  const t = useT();
  const [{ storage, keys }, bind] = useFields({ storage: '', keys: false });
  const change = storage
    ? { efidisk0: `${storage}:1,efitype=4m,pre-enrolled-keys=${keys ? 1 : 0}` }
    : undefined;
  return (
    <ConfigDialog
      asTask
      title={t('hardware.efidisk')}
      submit={t('access.add')}
      target={target}
      change={change}
      onClose={onClose}
    >
      <StorageField
        {...bind('storage')}
        label={t('wizard.efiStorage')}
        help={t('wizard.efiHelp')}
        node={target.node}
      />
      <CheckField {...bind('keys', 'efi-keys')} label={t('wizard.efiKeys')} help={t('wizard.efiKeysHelp')} />
    </ConfigDialog>
  );
}
