import { ExpandableSection } from '@patternfly/react-core';
import { pciMappings } from '@ryokan/api/methods/cluster/cluster-mapping.ts';
import { hardwareMdev, hardwarePci } from '@ryokan/api/methods/node/node-hardware.ts';
import { formatPropertyString } from '@ryokan/api/schema/property-string.ts';
import { hostpciFields } from '@ryokan/api/schema/qemu-options.ts';
import { useState } from 'react';
import { useCall } from '../../../../api/query.ts';
import { useIsRoot } from '../../../../components/root-button.tsx';
import { RadioOptions } from '../../../../forms/core/radio-options.tsx';
import { CheckField } from '../../../../forms/fields.tsx';
import { type FieldValues, SchemaFields } from '../../../../forms/schema-field.tsx';
import { useT } from '../../../../i18n/index.ts';
import { ConfigDialog } from '../../config/config-dialog.tsx';
import { freeKey, valueAfterRestart } from '../../config/config-model.ts';
import { changeOf } from '../../config/device-change.ts';
import type { DeviceDialogProps } from './dialog-props.ts';
import { pciFieldTexts } from './field-texts.ts';
import { HostChoice, MappingChoice } from './host-choice.tsx';
import { readFields } from './property-dialog.tsx';
import { TextDialog } from './text-dialog.tsx';

type DeviceSource = 'device' | 'mapping';

/**
 * Normalizes a PCI address to the form used in the device list. `01:00`, `01:00.0` and `0000:01:00` all
 * become `0000:01:00.0`.
 */
function normalizePciAddress(host: string): string {
  const address = /^[a-f0-9]{4,}:/.test(host) ? host : `0000:${host}`;
  return /\.\w$/.test(address) || host === '' ? (host === '' ? '' : address) : `${address}.0`;
}

const usesAllFunctions = (host: string) => host !== '' && !/\.\w$/.test(host);

export function PciDialog(props: DeviceDialogProps) {
  const t = useT();
  const { row, target, entries } = props;
  const { node } = target;
  const isRoot = useIsRoot();
  const key = row?.id ?? freeKey('hostpci', new Set(entries.keys()));
  const text = row ? (row.next[row.id] ?? '') : '';
  const before = row && readFields(hostpciFields, text);
  const isQ35 = valueAfterRestart(entries.get('machine'))?.includes('q35') ?? false;
  const [values, setValues] = useState<FieldValues>(before ?? (isQ35 ? { pcie: true } : {}));
  const [source, setSource] = useState<DeviceSource>(
    values.mapping === undefined && (isRoot || row) ? 'device' : 'mapping',
  );
  const devices = useCall(hardwarePci, { node });
  const mappings = useCall(pciMappings.list, { 'check-node': node });
  if (row && !before) return <TextDialog {...props} row={row} />;
  const host = String(values.host ?? '');
  const mapping = String(values.mapping ?? '');
  const device = devices.data?.find((candidate) => candidate.id === normalizePciAddress(host));
  const supportsMdev =
    device?.mdev === 1 ||
    mappings.data?.some((candidate) => candidate.id === mapping && candidate.mdev === 1);
  const choose = (part: FieldValues) =>
    setValues({ ...values, host: undefined, mapping: undefined, mdev: undefined, ...part });
  const hasSelection = host !== '' || mapping !== '';
  return (
    <ConfigDialog
      title={t('hardware.pci')}
      submit={row ? t('action.save') : t('access.add')}
      target={target}
      change={
        key && hasSelection
          ? changeOf({ [key]: text }, { [key]: formatPropertyString(hostpciFields, values) })
          : undefined
      }
      onClose={props.onClose}
    >
      {key ? null : <p>{t('hardware.busFull')}</p>}
      <RadioOptions
        name="pci-way"
        value={source}
        onChange={(next) => {
          setSource(next);
          choose({});
        }}
        ways={[
          {
            key: 'device',
            disabled: !isRoot,
            label: t('pci.device'),
            help: t('pci.deviceHelp'),
            body: (
              <HostChoice
                id="pci-device"
                label={t('hardware.pci')}
                none={t('pci.none')}
                answer={devices}
                choice={(pciDevice) => ({
                  value: pciDevice.id,
                  label: [pciDevice.id, pciDevice.vendor_name, pciDevice.device_name]
                    .filter(Boolean)
                    .join(' '),
                })}
                value={normalizePciAddress(host)}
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
                id="pci-mapping"
                answer={mappings}
                value={mapping}
                onChange={(next) => choose({ mapping: next })}
              />
            ),
          },
        ]}
      />
      {device?.iommugroup === -1 ? <p className="ry-pending-note">{t('pci.noIommu')}</p> : null}
      {supportsMdev ? (
        <MdevTypeField
          node={node}
          device={host || mapping}
          value={String(values.mdev ?? '')}
          onChange={(mdev) => setValues({ ...values, mdev })}
        />
      ) : null}
      {host ? (
        <CheckField
          id="pci-whole"
          label={t('pci.whole')}
          help={t('pci.wholeHelp')}
          value={usesAllFunctions(host)}
          onChange={(allFunctions) =>
            setValues({
              ...values,
              host: allFunctions ? normalizePciAddress(host).replace(/\.\w$/, '') : normalizePciAddress(host),
            })
          }
        />
      ) : null}
      <SchemaFields
        fields={hostpciFields}
        words={
          isQ35 ? pciFieldTexts : { ...pciFieldTexts, pcie: { label: 'pci.pcie', help: 'pci.pcieNeedsQ35' } }
        }
        names={['pcie', 'x-vga', 'rombar']}
        values={values}
        onChange={setValues}
      />
      <ExpandableSection toggleText={t('word.advanced')}>
        <SchemaFields
          fields={hostpciFields}
          words={pciFieldTexts}
          names={['driver', 'romfile', 'vendor-id', 'device-id', 'legacy-igd', 'force']}
          values={values}
          onChange={setValues}
        />
      </ExpandableSection>
    </ConfigDialog>
  );
}

/** Dropdown of the mediated device (mdev) types that a PCI device offers. */
function MdevTypeField(props: {
  node: string;
  device: string;
  value: string;
  onChange: (mdev: string) => void;
}) {
  const t = useT();
  const answer = useCall(hardwareMdev, { node: props.node, 'pci-id-or-mapping': props.device });
  return (
    <HostChoice
      id="pci-mdev"
      optional
      label={t('pci.mdev')}
      none={t('pci.noMdev')}
      answer={answer}
      choice={(mdevType) => ({
        value: mdevType.type,
        label: t('pci.mdevText', { name: mdevType.name ?? mdevType.type, count: mdevType.available }),
        disabled: mdevType.available === 0,
      })}
      value={props.value}
      onChange={props.onChange}
    />
  );
}
