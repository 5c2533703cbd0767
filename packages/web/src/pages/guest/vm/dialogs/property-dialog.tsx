/** Generic dialog for devices whose form consists only of the fields of their property string. */
import {
  formatPropertyString,
  propertyStringFields,
  readPropertyString,
} from '@ryokan/api/schema/property-string.ts';
import { qemuConfigFields } from '@ryokan/api/schema/qemu-config.ts';
import type { TObject, TSchema } from '@ryokan/api/schema/types.ts';
import { useState } from 'react';
import { type FieldTexts, type FieldValues, SchemaFields } from '../../../../forms/schema-field.tsx';
import { type PlainKey, useT } from '../../../../i18n/index.ts';
import { ConfigDialog } from '../../config/config-dialog.tsx';
import { type DeviceGroup, freeKey } from '../../config/config-model.ts';
import { changeOf } from '../../config/device-change.ts';
import type { DeviceDialogProps } from './dialog-props.ts';
import {
  audioFieldTexts,
  numaFieldTexts,
  rngFieldTexts,
  sharedMemoryFieldTexts,
  vgaFieldTexts,
  watchdogFieldTexts,
} from './field-texts.ts';
import { TextDialog } from './text-dialog.tsx';

export interface PropertyDevice {
  /** Config key, or the key prefix if `numbered` is set. */
  readonly key: string;
  readonly numbered?: true;
  readonly fields: TObject;
  readonly title: PlainKey;
  readonly help?: PlainKey;
  readonly words: Readonly<Record<string, FieldTexts>>;
  /** Initial values for a new device. */
  readonly preset: FieldValues;
}

const fieldsOf = (key: string): TObject =>
  propertyStringFields((qemuConfigFields as Record<string, TSchema>)[key] as TSchema) as TObject;

export const propertyDevices = {
  display: {
    key: 'vga',
    fields: fieldsOf('vga'),
    title: 'hardware.display',
    words: vgaFieldTexts,
    preset: {},
  },
  rng: {
    key: 'rng0',
    fields: fieldsOf('rng0'),
    title: 'hardware.rng',
    help: 'rng.help',
    words: rngFieldTexts,
    preset: { source: '/dev/urandom', max_bytes: 1024, period: 1000 },
  },
  audio: {
    key: 'audio0',
    fields: fieldsOf('audio0'),
    title: 'hardware.audio',
    words: audioFieldTexts,
    preset: { device: 'ich9-intel-hda' },
  },
  watchdog: {
    key: 'watchdog',
    fields: fieldsOf('watchdog'),
    title: 'hardware.watchdog',
    help: 'watchdog.help',
    words: watchdogFieldTexts,
    preset: { model: 'i6300esb', action: 'reset' },
  },
  sharedmemory: {
    key: 'ivshmem',
    fields: fieldsOf('ivshmem'),
    title: 'hardware.sharedMemory',
    help: 'sharedMemory.help',
    words: sharedMemoryFieldTexts,
    preset: { size: 32 },
  },
  numanode: {
    key: 'numa',
    numbered: true,
    fields: fieldsOf('numa0'),
    title: 'hardware.numaNode',
    help: 'numaNode.help',
    words: numaFieldTexts,
    preset: {},
  },
} as const satisfies Partial<Record<DeviceGroup, PropertyDevice>>;

/** Parses a property string. Returns undefined if it is invalid. */
export function readFields(fields: TObject, text: string): FieldValues | undefined {
  return readPropertyString(fields, text).value as FieldValues | undefined;
}

export function PropertyDialog(props: DeviceDialogProps & { device: PropertyDevice }) {
  const t = useT();
  const { row, device } = props;
  const { fields } = device;
  // `row.id` equals the config key only for numbered devices. The display row, for example, always exists and
  // has an ID other than `vga`.
  const key = device.numbered ? (row?.id ?? freeKey(device.key, new Set(props.entries.keys()))) : device.key;
  const text = (key === undefined ? undefined : row?.next[key]) ?? '';
  const before = text === '' ? undefined : readFields(fields, text);
  const [values, setValues] = useState<FieldValues>(before ?? device.preset);
  // Fall back to editing the raw text if it does not match the schema.
  if (text !== '' && !before && row) return <TextDialog {...props} row={row} configKey={key} />;
  return (
    <ConfigDialog
      title={t(device.title)}
      submit={row ? t('action.save') : t('access.add')}
      target={props.target}
      change={
        key === undefined
          ? undefined
          : changeOf({ [key]: text }, { [key]: formatPropertyString(fields, values) })
      }
      onClose={props.onClose}
    >
      {device.help ? <p className="ry-subtle">{t(device.help)}</p> : null}
      <SchemaFields
        fields={fields}
        words={device.words}
        names={Object.keys(device.words)}
        values={values}
        onChange={setValues}
      />
    </ConfigDialog>
  );
}
