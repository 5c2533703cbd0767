import { useFields } from '../../../../forms/core/use-fields.ts';
import { StorageField } from '../../../../forms/wizard/storage-field.tsx';
import { useT } from '../../../../i18n/index.ts';
import { ConfigDialog } from '../../config/config-dialog.tsx';
import { freeKey } from '../../config/config-model.ts';
import { BusField, cdromBuses } from './bus-field.tsx';
import type { DeviceDialogProps } from './dialog-props.ts';

/** Dialog for adding a cloud-init drive. The node generates and updates its image. */
export default function CloudInitDriveDialog({ target, entries, onClose }: DeviceDialogProps) {
  const t = useT();
  const [{ bus, storage }, bind] = useFields({ bus: 'ide' as (typeof cdromBuses)[number], storage: '' });
  const key = freeKey(bus, new Set(entries.keys()));
  return (
    <ConfigDialog
      asTask
      title={t('cloudinit.addDrive')}
      submit={t('access.add')}
      target={target}
      change={key && storage ? { [key]: `${storage}:cloudinit,media=cdrom` } : undefined}
      onClose={onClose}
    >
      <div className="ry-form-grid">
        <BusField bus={bus} buses={cdromBuses} freeKey={key} onChange={bind('bus').onChange} />
        <StorageField {...bind('storage')} label={t('column.storage')} node={target.node} />
      </div>
    </ConfigDialog>
  );
}
