import { usbMappings } from '@ryokan/api/methods/cluster/cluster-mapping.ts';
import { hardwareUsb } from '@ryokan/api/methods/node/node-hardware.ts';
import { formatPropertyString } from '@ryokan/api/schema/property-string.ts';
import { usbFields } from '@ryokan/api/schema/qemu-options.ts';
import { useState } from 'react';
import { useCall } from '../../../../api/query.ts';
import { useIsRoot } from '../../../../components/root-button.tsx';
import { RadioOptions } from '../../../../forms/core/radio-options.tsx';
import { type FieldValues, SchemaFields } from '../../../../forms/schema-field.tsx';
import { useT } from '../../../../i18n/index.ts';
import { ConfigDialog } from '../../config/config-dialog.tsx';
import { freeKey } from '../../config/config-model.ts';
import { changeOf } from '../../config/device-change.ts';
import type { DeviceDialogProps } from './dialog-props.ts';
import { usbFieldTexts } from './field-texts.ts';
import { HostChoice, MappingChoice } from './host-choice.tsx';
import { readFields } from './property-dialog.tsx';
import { TextDialog } from './text-dialog.tsx';

type DeviceSource = 'device' | 'port' | 'mapping' | 'spice';

/**
 * USB class code for hubs (see usb.org). Hubs are filtered out, because only the devices connected to them
 * are useful to a guest.
 */
export const hubClass = 9;

function deviceSourceOf(values: FieldValues): DeviceSource {
  if (values.mapping !== undefined) return 'mapping';
  const host = String(values.host ?? '');
  if (/^spice$/i.test(host)) return 'spice';
  return /^\d+-/.test(host) ? 'port' : 'device';
}

export function UsbDialog(props: DeviceDialogProps) {
  const t = useT();
  const isRoot = useIsRoot();
  const { row, target, entries } = props;
  const key = row?.id ?? freeKey('usb', new Set(entries.keys()));
  const text = row ? (row.next[row.id] ?? '') : '';
  const before = readFields(usbFields, text);
  const [values, setValues] = useState<FieldValues>(before ?? {});
  const [source, setSource] = useState<DeviceSource>(isRoot || row ? deviceSourceOf(values) : 'mapping');
  const { node } = target;
  const devices = useCall(hardwareUsb, { node });
  const mappings = useCall(usbMappings.list, { 'check-node': node });
  if (row && !before) return <TextDialog {...props} row={row} />;
  const nonHubDevices = { ...devices, data: devices.data?.filter((device) => device.class !== hubClass) };
  const nameOf = (device: { manufacturer?: string; product?: string }) =>
    [device.manufacturer, device.product].filter(Boolean).join(' ');
  const choose = (part: FieldValues) =>
    setValues({ ...values, host: undefined, mapping: undefined, ...part });
  const hasSelection = values.host !== undefined || values.mapping !== undefined;
  const next = formatPropertyString(usbFields, values);
  const host = String(values.host ?? '');
  return (
    <ConfigDialog
      title={t('hardware.usb')}
      submit={row ? t('action.save') : t('access.add')}
      target={target}
      change={key && hasSelection ? changeOf({ [key]: text }, { [key]: next }) : undefined}
      onClose={props.onClose}
    >
      {key ? null : <p>{t('hardware.busFull')}</p>}
      <RadioOptions
        name="usb-way"
        value={source}
        onChange={(next) => {
          setSource(next);
          choose(next === 'spice' ? { host: 'spice' } : {});
        }}
        ways={[
          {
            key: 'device',
            disabled: !isRoot,
            label: t('usb.device'),
            help: t('usb.deviceHelp'),
            body: (
              <HostChoice
                id="usb-device"
                label={t('hardware.usb')}
                none={t('usb.none')}
                answer={nonHubDevices}
                choice={(device) => {
                  const id = `${device.vendid}:${device.prodid}`;
                  return { value: id, label: `${id} ${nameOf(device)}` };
                }}
                value={host}
                onChange={(next) => choose({ host: next })}
              />
            ),
          },
          {
            key: 'port',
            disabled: !isRoot,
            label: t('usb.port'),
            help: t('usb.portHelp'),
            body: (
              <HostChoice
                id="usb-port"
                label={t('usb.port')}
                none={t('usb.none')}
                answer={nonHubDevices}
                choice={(device) => {
                  const id = `${device.busnum}-${device.usbpath ?? device.port}`;
                  return { value: id, label: `${id} ${nameOf(device)}` };
                }}
                value={host}
                onChange={(next) => choose({ host: next })}
              />
            ),
          },
          {
            key: 'mapping',
            label: t('host.mapping'),
            help: t('host.mappingHelp'),
            body: (
              <MappingChoice
                id="usb-mapping"
                answer={mappings}
                value={String(values.mapping ?? '')}
                onChange={(next) => choose({ mapping: next })}
              />
            ),
          },
          { key: 'spice', label: t('usb.spice'), help: t('usb.spiceHelp') },
        ]}
      />
      <SchemaFields
        fields={usbFields}
        words={usbFieldTexts}
        names={['usb3']}
        values={values}
        onChange={setValues}
      />
    </ConfigDialog>
  );
}
