import { withoutLaterMembers } from '@ryokan/api/later-members.ts';
import { type LxcNet, lxcConfigFields, lxcNetFields } from '@ryokan/api/schema/lxc-config.ts';
import { formatPropertyString, readPropertyString } from '@ryokan/api/schema/property-string.ts';
import { useEffect, useState } from 'react';
import { BridgeField, useBridgeOfGuest } from '../../../forms/bridge-field.tsx';
import { type AddressPlace, useAddressWarning } from '../../../forms/core/address-warning.ts';
import { Advanced } from '../../../forms/core/advanced.tsx';
import { schemaProblem } from '../../../forms/core/rules.ts';
import { SelectField, TextField } from '../../../forms/fields.tsx';
import { type FieldValues, SchemaFields } from '../../../forms/schema-field.tsx';
import { useT } from '../../../i18n/index.ts';
import { ConfigDialog } from '../config/config-dialog.tsx';
import { freeKey, valueAfterRestart } from '../config/config-model.ts';
import type { Entries } from '../config/use-entries.ts';
import type { DeviceDialogProps } from '../vm/dialogs/dialog-props.ts';
import { TextDialog } from '../vm/dialogs/text-dialog.tsx';
import { type AddressMode, addressMode, freeInterfaceName } from './container-model.ts';
import { containerNetFieldTexts } from './field-texts.ts';

const serializeNet = (net: LxcNet) => formatPropertyString(lxcNetFields, withoutLaterMembers(net));

/** Returns the interface names that the container will have once its pending changes are applied. */
function interfaceNames(entries: Entries): Set<string> {
  const texts = [...entries.values()].filter(({ key }) => /^net\d+$/.test(key)).map(valueAfterRestart);
  return new Set(texts.flatMap((text) => readPropertyString(lxcNetFields, text ?? '').value?.name ?? []));
}

/**
 * Dialog for the bridge, addresses and limits of a network device. Changes are hotplugged into a running
 * container.
 */
export function NetDeviceDialog(props: DeviceDialogProps) {
  const t = useT();
  const { target, entries, row, onClose } = props;
  const text = row ? (row.next[row.id] ?? row.now[row.id] ?? '') : '';
  const before = row ? readPropertyString(lxcNetFields, text).value : undefined;
  const [net, setNet] = useState<LxcNet>(
    () => before ?? { name: freeInterfaceName(interfaceNames(entries)), ip: 'dhcp' },
  );
  const [touched, setTouched] = useState(row !== undefined);
  const first = useBridgeOfGuest(target);
  useEffect(() => {
    if (!touched && first) setNet((netDevice) => ({ ...netDevice, bridge: first }));
  }, [touched, first]);
  // Fall back to editing the raw text if it does not match the schema.
  if (row && !before) return <TextDialog {...props} row={row} />;
  const set = (part: Partial<LxcNet>) => {
    setTouched(true);
    setNet({ ...net, ...part });
  };
  const key = row?.id ?? freeKey('net', new Set(entries.keys()), lxcConfigFields);
  const next = serializeNet({ ...net, name: net.name.trim() });
  const changed = !before || next !== serializeNet(before);
  const complete = net.name.trim() !== '' && net.ip !== '' && net.ip6 !== '';
  const place = { node: target.node, vmid: target.vmid, bridge: net.bridge, tag: net.tag };
  const fields = {
    fields: lxcNetFields,
    words: containerNetFieldTexts,
    values: net as FieldValues,
    onChange: (values: FieldValues) => set(values as Partial<LxcNet>),
  };
  return (
    <ConfigDialog
      title={row ? t('hardware.editNet', { key: row.id }) : t('hardware.addNet')}
      submit={row ? t('action.save') : t('access.add')}
      target={target}
      change={key && changed && complete ? { [key]: next } : undefined}
      onClose={onClose}
    >
      <div className="ry-form-grid">
        <TextField
          id="name"
          label={t('container.interfaceName')}
          mono
          required
          value={net.name}
          onChange={(name) => set({ name })}
        />
        <BridgeField
          id="bridge"
          node={target.node}
          bridgesOnly
          value={net.bridge ?? ''}
          onChange={(bridge) => set({ bridge: bridge || undefined })}
        />
      </div>
      <AddressFields
        id="ip"
        label="IPv4"
        ways={['dhcp', 'static', 'none']}
        placeholder="192.168.1.10/24"
        place={place}
        address={net.ip}
        gateway={net.gw}
        onChange={(ip, gw) => set({ ip, gw })}
      />
      <AddressFields
        id="ip6"
        label="IPv6"
        ways={['none', 'auto', 'dhcp', 'static']}
        placeholder="2001:db8::10/64"
        place={place}
        address={net.ip6}
        gateway={net.gw6}
        onChange={(ip6, gw6) => set({ ip6, gw6 })}
      />
      <SchemaFields {...fields} names={['tag', 'firewall', 'link_down']} />
      <Advanced title={t('word.advanced')}>
        <TextField
          id="mac"
          name="hwaddr"
          check={(mac) => schemaProblem(lxcNetFields.properties.hwaddr, mac)}
          label={t('column.mac')}
          mono
          placeholder={t('hardware.macAuto')}
          value={net.hwaddr ?? ''}
          onChange={(mac) => set({ hwaddr: mac.trim() || undefined })}
        />
        <SchemaFields {...fields} names={['rate', 'mtu', 'trunks', 'host-managed']} />
      </Advanced>
    </ConfigDialog>
  );
}

/** Fields for the IPv4 or IPv6 address mode, plus the address and gateway in static mode. */
function AddressFields(props: {
  id: string;
  label: string;
  ways: readonly AddressMode[];
  placeholder: string;
  place: AddressPlace;
  address: string | undefined;
  gateway: string | undefined;
  onChange: (address: string | undefined, gateway: string | undefined) => void;
}) {
  const t = useT();
  const { id, label, gateway, onChange } = props;
  const warning = useAddressWarning(props.place, props.address);
  const mode = addressMode(props.address);
  const [addressKey, gatewayKey] = id === 'ip6' ? (['ip6', 'gw6'] as const) : (['ip', 'gw'] as const);
  const labels: Readonly<Record<AddressMode, string>> = {
    none: t('container.noAddress'),
    dhcp: id === 'ip6' ? 'DHCPv6' : 'DHCP',
    auto: t('container.slaac'),
    static: t('container.static'),
  };
  const choose = (next: AddressMode) =>
    onChange(next === 'none' ? undefined : next === 'static' ? '' : next, undefined);
  return (
    <div className="ry-form-grid">
      <SelectField
        id={`${id}-way`}
        label={label}
        value={mode}
        onChange={(next) => choose(next as AddressMode)}
        choices={props.ways.map((option) => ({ value: option, label: labels[option] }))}
      />
      {mode === 'static' ? (
        <>
          <TextField
            id={id}
            check={(text) => schemaProblem(lxcNetFields.properties[addressKey], text)}
            label={t('container.address')}
            placeholder={props.placeholder}
            warning={warning}
            required
            mono
            value={props.address ?? ''}
            onChange={(address) => onChange(address.trim(), gateway)}
          />
          <TextField
            id={`${id}-gateway`}
            name={gatewayKey}
            check={(text) => schemaProblem(lxcNetFields.properties[gatewayKey], text)}
            label={t('word.gateway')}
            mono
            value={gateway ?? ''}
            onChange={(next) => onChange(props.address, next.trim() || undefined)}
          />
        </>
      ) : null}
    </div>
  );
}
