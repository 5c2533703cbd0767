import { lxcConfigFields } from '@ryokan/api/schema/lxc-config.ts';
import { kindOf } from '../../../../api/guest-kinds.ts';
import { useResources } from '../../../../api/hooks.ts';
import { canOnGuest, useCan } from '../../../../api/privileges.ts';
import { useCall } from '../../../../api/query.ts';
import { isGuest, labelOf } from '../../../../api/rows.ts';
import { useUnseen } from '../../../../api/visibility.ts';
import { useFields } from '../../../../forms/core/use-fields.ts';
import { SelectField } from '../../../../forms/fields.tsx';
import { FormDialog } from '../../../../forms/form-dialog.tsx';
import { useT } from '../../../../i18n/index.ts';
import { moveRequest } from '../../actions/copy-calls.ts';
import { freeKey } from '../../config/config-model.ts';
import { volumeOf } from '../hardware-model.ts';
import { BusField, type DiskBus, diskBuses } from './bus-field.tsx';
import type { DiskDialogProps } from './dialog-props.ts';

/** Dialog for reassigning a disk and its data to another guest on the same node. */
export function ReassignDialog({ row, target, onClose }: DiskDialogProps) {
  const t = useT();
  const unseenGuests = useUnseen('guests');
  const { type, node, vmid } = target;
  const { rows } = useResources();
  const can = useCan();
  const guests = rows.filter(
    (resource) =>
      isGuest(resource) &&
      resource.type === type &&
      resource.node === node &&
      resource.vmid !== vmid &&
      !resource.template &&
      canOnGuest(can, resource, 'VM.Config.Disk'),
  );
  const [{ chosen, bus }, bind] = useFields({
    chosen: '',
    bus: (diskBuses.find((candidate) => row.id.startsWith(candidate)) ?? 'scsi') as DiskBus,
  });
  const other = useCall(kindOf(target).config, { node, vmid: Number(chosen) }, { enabled: chosen !== '' });
  const taken = new Set(Object.keys(other.data ?? {}));
  const family = row.id.replace(/\d+$/, '');
  const free = type === 'lxc' ? freeKey(family, taken, lxcConfigFields) : freeKey(bus, taken);
  const key = other.data && free;
  return (
    <FormDialog
      title={t('disk.reassignTitle', { key: row.id })}
      submit={t('disk.reassign')}
      ready={key !== undefined}
      onClose={onClose}
      request={moveRequest(target, row.id, {
        'target-vmid': Number(chosen),
        ...(key ? { to: key } : {}),
        ...(other.data?.digest ? { 'target-digest': other.data.digest } : {}),
      })}
    >
      <p className="ry-id">{volumeOf(row)?.volid}</p>
      <div className="ry-form-grid">
        <SelectField
          {...bind('chosen', 'target-guest')}
          name="target-vmid"
          required
          label={t('disk.reassignTo')}
          problem={guests.length === 0 ? (unseenGuests?.text ?? t('disk.reassignNobody')) : undefined}
          choices={[
            { value: '', label: t('disk.chooseGuest'), disabled: true },
            ...guests.map((guest) => ({ value: String(guest.vmid), label: labelOf(guest) })),
          ]}
        />
        {other.data && type === 'qemu' ? (
          <BusField bus={bus} freeKey={key} onChange={bind('bus').onChange} />
        ) : null}
      </div>
      <p className="ry-subtle">{t('disk.reassignHelp')}</p>
    </FormDialog>
  );
}
