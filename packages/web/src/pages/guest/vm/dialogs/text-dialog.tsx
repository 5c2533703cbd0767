import { useFields } from '../../../../forms/core/use-fields.ts';
import { TextField } from '../../../../forms/fields.tsx';
import { useT } from '../../../../i18n/index.ts';
import { ConfigDialog } from '../../config/config-dialog.tsx';
import { changeOf } from '../../config/device-change.ts';
import type { HardwareRow } from '../hardware-model.ts';
import type { DeviceDialogProps } from './dialog-props.ts';

/**
 * Fallback dialog for devices without a dedicated form. Edits the raw config value, which is validated
 * against the API schema.
 */
export function TextDialog(props: DeviceDialogProps & { row: HardwareRow; configKey?: string }) {
  const t = useT();
  const { row, configKey: key = row.id } = props;
  const before = row.next[key] ?? '';
  const [{ value }, bind] = useFields({ value: before });
  const change = value.trim() === '' ? undefined : changeOf({ [key]: before }, { [key]: value });
  return (
    <ConfigDialog title={key} target={props.target} change={change} onClose={props.onClose}>
      <TextField {...bind('value', 'text')} label={key} help={t('hardware.textHelp')} mono />
    </ConfigDialog>
  );
}
