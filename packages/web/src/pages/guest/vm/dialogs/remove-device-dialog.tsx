import { ConfirmDialog } from '../../../../components/confirm-dialog.tsx';
import { useFields } from '../../../../forms/core/use-fields.ts';
import { CheckField } from '../../../../forms/fields.tsx';
import { useT } from '../../../../i18n/index.ts';
import { applyChange, type ConfigChange, changeRequest } from '../../config/apply-change.ts';
import { deviceName } from '../../config/device-text.tsx';
import { hasVolume, volumeOf } from '../hardware-model.ts';
import type { DiskDialogProps } from './dialog-props.ts';

/**
 * Confirms the removal of a device. A VM disk is kept as an unused disk unless the user chooses to delete its
 * volume. A container volume is always detached first.
 */
export function RemoveDeviceDialog({ target, row, onClose }: DiskDialogProps) {
  const t = useT();
  const unused = row.group === 'unused';
  const [{ destroy }, bind] = useFields({ destroy: unused });
  // The `unlink` call takes no digest, and by now the key may name another volume than the dialog shows.
  const force: ConfigChange = destroy && hasVolume(row) && target.type === 'qemu' ? { force: '1' } : {};
  const change = { delete: row.id, ...force };
  const confirm = destroy ? 'hardware.removeVolume' : hasVolume(row) ? 'hardware.detach' : 'action.remove';
  const explanation = hasVolume(row)
    ? 'hardware.volumeStays'
    : row.group === 'cloudinit'
      ? 'cloudinit.driveGoes'
      : 'hardware.deviceGoes';
  return (
    <ConfirmDialog
      title={t('hardware.removeTitle', { device: deviceName(row, t) })}
      confirm={t(confirm)}
      onClose={onClose}
      request={changeRequest(target, change)}
      preview={destroy}
      run={() => applyChange(target, change, false)}
    >
      {hasVolume(row) ? <p className="ry-id">{volumeOf(row)?.volid}</p> : null}
      {destroy ? null : <p>{t(explanation)}</p>}
      {hasVolume(row) && !unused && target.type === 'qemu' ? (
        <CheckField {...bind('destroy')} label={t('hardware.alsoVolume')} />
      ) : null}
    </ConfirmDialog>
  );
}
