/** Dialogs for devices that need only a single dropdown or text field. */
import { capabilitiesMachines } from '@ryokan/api/methods/node/node-capabilities.ts';
import { formatPropertyString, readPropertyString } from '@ryokan/api/schema/property-string.ts';
import { machineFields } from '@ryokan/api/schema/qemu-options.ts';
import { useCall } from '../../../../api/query.ts';
import { useFields } from '../../../../forms/core/use-fields.ts';
import { SelectField, TextField } from '../../../../forms/fields.tsx';
import { scsiControllers } from '../../../../forms/scsi-controllers.ts';
import { useT } from '../../../../i18n/index.ts';
import { ConfigDialog } from '../../config/config-dialog.tsx';
import { freeKey } from '../../config/config-model.ts';
import { changeOf } from '../../config/device-change.ts';
import type { DeviceDialogProps } from './dialog-props.ts';

export function BiosDialog({ row, target, entries, onClose }: DeviceDialogProps) {
  const t = useT();
  const before = row?.next.bios ?? 'seabios';
  const [{ bios }, bind] = useFields({ bios: before });
  return (
    <ConfigDialog
      title={t('hardware.bios')}
      target={target}
      change={changeOf({ bios: before }, { bios })}
      onClose={onClose}
    >
      <SelectField
        {...bind('bios')}
        label={t('hardware.bios')}
        help={bios === 'ovmf' && !entries.has('efidisk0') ? t('hardware.needsEfidisk') : undefined}
        choices={{ seabios: 'SeaBIOS', ovmf: 'OVMF (UEFI)' }}
      />
    </ConfigDialog>
  );
}

export function MachineDialog({ row, target, onClose }: DeviceDialogProps) {
  const t = useT();
  const text = row?.next.machine;
  const before = readPropertyString(machineFields, text ?? '').value ?? {};
  const [{ type }, bind] = useFields({ type: before.type ?? 'pc' });
  const { data } = useCall(capabilitiesMachines, { node: target.node }, { staleTime: 600_000 });
  const versions = (data ?? []).map((entry) => entry.id);
  const listed = ['pc', 'q35', ...versions].includes(type);
  const machine = formatPropertyString(machineFields, { ...before, type });
  return (
    <ConfigDialog
      title={t('hardware.machine')}
      target={target}
      change={changeOf({ machine: text ?? 'pc' }, { machine })}
      onClose={onClose}
    >
      <SelectField
        {...bind('type', 'machine')}
        label={t('hardware.machine')}
        help={t('hardware.machineHelp')}
        choices={[
          { value: 'pc', label: t('hardware.newest', { machine: 'i440fx' }) },
          { value: 'q35', label: t('hardware.newest', { machine: 'q35' }) },
          ...[...versions, ...(listed ? [] : [type])].map((version) => ({ value: version, label: version })),
        ]}
      />
    </ConfigDialog>
  );
}

export function ScsiDialog({ row, target, onClose }: DeviceDialogProps) {
  const t = useT();
  const before = row?.next.scsihw ?? 'lsi';
  const [{ scsihw }, bind] = useFields({ scsihw: before });
  return (
    <ConfigDialog
      title={t('hardware.scsihw')}
      target={target}
      change={changeOf({ scsihw: before }, { scsihw })}
      onClose={onClose}
    >
      <SelectField {...bind('scsihw')} label={t('hardware.scsihw')} choices={scsiControllers} />
    </ConfigDialog>
  );
}

const ports = {
  serial: { title: 'hardware.serial', help: 'hardware.serialHelp', preset: 'socket' },
  parallel: { title: 'hardware.parallel', help: 'hardware.parallelHelp', preset: '/dev/parport0' },
} as const;

/** Dialog for a serial or parallel port. */
export function PortDialog(props: DeviceDialogProps & { family: keyof typeof ports }) {
  const t = useT();
  const { row, target, entries, onClose, family } = props;
  const { title, help, preset } = ports[family];
  const key = row?.id ?? freeKey(family, new Set(entries.keys()));
  const before = row ? (row.next[row.id] ?? '') : '';
  const [{ value }, bind] = useFields({ value: before || preset });
  return (
    <ConfigDialog
      title={t(title)}
      submit={row ? t('action.save') : t('access.add')}
      target={target}
      change={key ? changeOf({ [key]: before }, { [key]: value }) : undefined}
      onClose={onClose}
    >
      <TextField
        {...bind('value', 'port')}
        name={key ?? family}
        label={key ?? t(title)}
        help={t(help)}
        problem={key ? undefined : t('hardware.busFull')}
        mono
      />
    </ConfigDialog>
  );
}
