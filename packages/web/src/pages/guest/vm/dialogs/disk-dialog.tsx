import type { QemuDrive } from '@ryokan/api/schema/qemu-drive.ts';
import { useState } from 'react';
import { useStorages } from '../../../../api/volumes.ts';
import { useRecoveryKeyWarning } from '../../../../forms/core/recovery-key-warning.ts';
import { useChoice } from '../../../../forms/core/shown-state.ts';
import { useFields } from '../../../../forms/core/use-fields.ts';
import { newDiskFormats } from '../../../../forms/disk-formats.ts';
import { fittingDiskSize } from '../../../../forms/disk-size.ts';
import { NumberField, SelectField } from '../../../../forms/fields.tsx';
import { useIoThreadDefault } from '../../../../forms/io-thread-default.ts';
import type { FieldValues } from '../../../../forms/schema-field.tsx';
import { StorageField } from '../../../../forms/wizard/storage-field.tsx';
import { useT } from '../../../../i18n/index.ts';
import { useFormat } from '../../../../util/use-format.ts';
import { ConfigDialog } from '../../config/config-dialog.tsx';
import { freeKey, readDrive, valueAfterRestart } from '../../config/config-model.ts';
import { changeDrive, driveString } from '../../config/device-change.ts';
import type { HardwareRow } from '../hardware-model.ts';
import { BusField, type DiskBus } from './bus-field.tsx';
import type { DeviceDialogProps } from './dialog-props.ts';
import { DiskOptions } from './disk-options.tsx';

/** Adds a new disk. If `row` is given, reattaches that unused volume to a bus instead. */
export function AddDiskDialog({ target, entries, row, onClose }: DeviceDialogProps) {
  const t = useT();
  const volume = row ? row.next[row.id]?.split(',')[0] : undefined;
  const [{ bus, storage }, bind] = useFields({ bus: 'scsi' as DiskBus, storage: '' });
  const [enteredSize, setSize] = useState<string>();
  const units = useFormat();
  const iothread = useIoThreadDefault(target.node);
  const [edited, setOptions] = useState<FieldValues>();
  const options = edited ?? { discard: 'on', ssd: true, ...(iothread ? { iothread } : {}) };
  const { storages } = useStorages(target.node, 'images');
  const chosen = storages.find((candidate) => candidate.storage === storage);
  const formats = newDiskFormats(t, chosen?.formats);
  const [format, setFormat] = useChoice(formats.map(({ value }) => value));
  const keyWarning = useRecoveryKeyWarning(format === 'luks');
  const free = chosen?.avail ?? Number.POSITIVE_INFINITY;
  const size = enteredSize ?? fittingDiskSize('32', free);
  const key = freeKey(bus, new Set(entries.keys()));
  const file = volume ?? (storage && Number(size) > 0 ? `${storage}:${size.trim()}` : undefined);
  const drive = { ...options, ...(format && !volume ? { format } : {}) } as Partial<QemuDrive>;
  return (
    <ConfigDialog
      asTask
      title={volume ? t('hardware.attachTitle', { volume }) : t('hardware.addDisk')}
      submit={volume ? t('hardware.attach') : t('access.add')}
      target={target}
      change={key && file ? { [key]: driveString(key, { file, ...drive }) } : undefined}
      onClose={onClose}
    >
      <div className="ry-form-grid">
        <BusField bus={bus} freeKey={key} onChange={bind('bus').onChange} />
        {volume ? null : (
          <>
            <StorageField {...bind('storage')} label={t('column.storage')} node={target.node} />
            <NumberField
              id="size"
              check={(text) => (Number(text) > 0 ? undefined : t('form.positive'))}
              warning={
                Number(size) * 1024 ** 3 > free
                  ? t('wizard.doesNotFit', { free: units.bytes(free) })
                  : undefined
              }
              label={t('column.size')}
              unit="GiB"
              required
              min={0}
              value={size}
              onChange={setSize}
            />
            <SelectField
              id="format"
              label={t('column.format')}
              value={format}
              onChange={setFormat}
              choices={formats}
              warning={keyWarning}
            />
          </>
        )}
      </div>
      <DiskOptions driveKey={`${bus}0`} values={options} onChange={setOptions} />
    </ConfigDialog>
  );
}

/** Edits the options of an existing disk. */
export function EditDiskDialog({ target, entries, row, onClose }: DeviceDialogProps & { row: HardwareRow }) {
  const t = useT();
  const text = valueAfterRestart(entries.get(row.id)) ?? row.now[row.id] ?? '';
  const drive = readDrive(row.id, text);
  const [options, setOptions] = useState<FieldValues>((drive ?? {}) as FieldValues);
  const next = changeDrive(row.id, text, options as Partial<QemuDrive>);
  return (
    <ConfigDialog
      title={t('hardware.editDisk', { key: row.id })}
      target={target}
      change={next === changeDrive(row.id, text, {}) ? undefined : { [row.id]: next }}
      onClose={onClose}
    >
      <p className="ry-id">{drive?.file ?? text}</p>
      <DiskOptions driveKey={row.id} values={options} onChange={setOptions} />
    </ConfigDialog>
  );
}
