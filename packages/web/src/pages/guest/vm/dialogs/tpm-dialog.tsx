import { formatPropertyString } from '@ryokan/api/schema/property-string.ts';
import { tpmstateFields } from '@ryokan/api/schema/qemu-drive.ts';
import { useFields } from '../../../../forms/core/use-fields.ts';
import { SelectField } from '../../../../forms/fields.tsx';
import { StorageField } from '../../../../forms/wizard/storage-field.tsx';
import { useT } from '../../../../i18n/index.ts';
import { ConfigDialog } from '../../config/config-dialog.tsx';
import type { DeviceDialogProps } from './dialog-props.ts';

type Version = 'v2.0' | 'v1.2';

export function TpmDialog({ target, onClose }: DeviceDialogProps) {
  const t = useT();
  const [{ storage, version }, bind] = useFields({ storage: '', version: 'v2.0' as Version });
  return (
    <ConfigDialog
      asTask
      title={t('tpm.add')}
      submit={t('access.add')}
      target={target}
      change={
        storage
          ? { tpmstate0: formatPropertyString(tpmstateFields, { file: `${storage}:1`, version }) }
          : undefined
      }
      onClose={onClose}
    >
      <StorageField {...bind('storage')} label={t('tpm.storage')} help={t('tpm.help')} node={target.node} />
      <SelectField
        {...bind('version', 'tpm-version')}
        label={t('word.version')}
        choices={{ 'v2.0': 'TPM 2.0', 'v1.2': 'TPM 1.2' }}
      />
    </ConfigDialog>
  );
}
