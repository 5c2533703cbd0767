import type { ParamsOf } from '@ryokan/api/method.ts';
import { nodeNetworkCreate, nodeNetworkSet } from '@ryokan/api/methods/network/node-network.ts';
import { requestOf } from '../../../api/request.ts';
import { useEditForm } from '../../../forms/core/edit-form.ts';
import { rulesOf } from '../../../forms/core/rules.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField, NumberField, SelectField, TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { type Interface, refreshNetwork } from './calls.ts';
import { useInterfaceType } from './interface-type.ts';

export type InterfaceKind = 'bridge' | 'bond' | 'vlan' | 'eth' | 'OVSBridge';

const texts = [
  'cidr',
  'gateway',
  'cidr6',
  'gateway6',
  'mtu',
  'comments',
  'bridge_ports',
  'slaves',
  'ovs_ports',
  'bond_mode',
  'bond_xmit_hash_policy',
  'vlan-raw-device',
  'vlan-id',
] as const;
type TextKey = (typeof texts)[number];

const bondModes = [
  'active-backup',
  '802.3ad',
  'balance-xor',
  'balance-rr',
  'balance-tlb',
  'balance-alb',
  'broadcast',
];

/** Returns the first unused name for an interface type, such as `vmbr0` or `vmbr1`. */
function freeName(type: InterfaceKind, interfaces: readonly Interface[]): string {
  const stem = type === 'bond' ? 'bond' : type === 'vlan' ? 'vlan' : 'vmbr';
  let number = type === 'vlan' ? 1 : 0;
  while (interfaces.some(({ iface }) => iface === `${stem}${number}`)) number++;
  return `${stem}${number}`;
}

/**
 * Dialog for adding or editing an interface in the pending config. Nothing changes on the node until the user
 * clicks Apply.
 */
export function InterfaceDialog(props: {
  node: string;
  type: InterfaceKind;
  /** The interface being edited, or undefined when adding an interface. */
  entry?: Interface;
  interfaces: readonly Interface[];
  onClose: () => void;
}) {
  const t = useT();
  const typeText = useInterfaceType();
  const { node, type, entry, interfaces } = props;
  const [{ iface, dhcp, auto6 }, bind] = useFields({
    iface: entry?.iface ?? freeName(type, interfaces),
    dhcp: entry?.method === 'dhcp',
    auto6: entry?.method6 === 'auto',
  });
  const form = useEditForm(nodeNetworkSet, entry && { ...entry, comments: entry.comments?.trim() }, {
    autostart: !entry,
  });
  const entered = Object.fromEntries(texts.map((key) => [key, form.text(key).value])) as Record<
    TextKey,
    string
  >;
  // A name such as `eno1.20` implies the VLAN ID, and the server refuses any other.
  const idInName = type === 'vlan' ? /\.(\d+)$/.exec(iface)?.[1] : undefined;
  const values = idInName && !entry ? { ...entered, 'vlan-id': idInName } : entered;
  const others = interfaces.map((other) => other.iface).filter((name) => name !== iface);
  const text = (key: TextKey) => ({
    id: key,
    ...form.text(key),
    value: isAutomatic(key) ? '' : values[key],
  });
  const isAutomatic = (key: TextKey) =>
    (dhcp && /^(cidr|gateway)$/.test(key)) || (auto6 && /^(cidr|gateway)6$/.test(key));
  const filledKeys = texts.filter((key) => values[key].trim() !== '' && !isAutomatic(key));
  const removed = texts.filter((key) => entry?.[key] !== undefined && values[key].trim() === '');
  const fields = {
    ...Object.fromEntries(filledKeys.map((key) => [key, values[key].trim()])),
    ...(dhcp ? { method: 'dhcp' } : entry?.method === 'dhcp' && !values.cidr ? { method: 'manual' } : {}),
    ...(auto6
      ? { method6: 'auto' }
      : entry?.method6 === 'auto' && !values.cidr6
        ? { method6: 'manual' }
        : {}),
    ...(type === 'bridge' ? { bridge_vlan_aware: form.flag('bridge_vlan_aware').value } : {}),
    autostart: form.flag('autostart').value,
  };
  const params = { node, iface, type, ...fields } as unknown as ParamsOf<typeof nodeNetworkCreate>;
  const more = removed.length > 0 ? { delete: removed.join(',') } : {};
  return (
    <FormDialog
      wide
      title={
        entry ? t('hostNetwork.editTitle', { iface }) : t('hostNetwork.addTitle', { type: typeText(type) })
      }
      rules={rulesOf(nodeNetworkCreate)}
      ready={iface !== ''}
      onClose={props.onClose}
      request={
        entry ? requestOf(nodeNetworkSet, { ...params, ...more }) : requestOf(nodeNetworkCreate, params)
      }
      refresh={refreshNetwork}
    >
      {entry ? null : <TextField {...bind('iface')} label={t('column.name')} required mono trim />}
      {type === 'bridge' ? (
        <>
          <TextField
            {...text('bridge_ports')}
            label={t('hostNetwork.bridgePorts')}
            mono
            suggestions={others}
          />
          <CheckField
            id="aware"
            label={t('hostNetwork.vlanAware')}
            help={t('hostNetwork.vlanAwareHelp')}
            {...form.flag('bridge_vlan_aware')}
          />
        </>
      ) : null}
      {type === 'OVSBridge' ? (
        <TextField {...text('ovs_ports')} label={t('hostNetwork.bridgePorts')} mono suggestions={others} />
      ) : null}
      {type === 'bond' ? (
        <>
          <TextField {...text('slaves')} label={t('hostNetwork.bondPorts')} required mono />
          <SelectField
            {...text('bond_mode')}
            label={t('hostNetwork.mode')}
            empty={t('hostNetwork.defaultMode')}
            choices={bondModes.map((mode) => ({
              value: mode,
              label: mode === '802.3ad' ? 'LACP (802.3ad)' : mode,
            }))}
          />
          <SelectField
            {...text('bond_xmit_hash_policy')}
            label={t('hostNetwork.hashPolicy')}
            choices={['', 'layer2', 'layer2+3', 'layer3+4'].map((value) => ({ value, label: value || '–' }))}
          />
        </>
      ) : null}
      {type === 'vlan' ? (
        <>
          <TextField
            {...text('vlan-raw-device')}
            label={t('hostNetwork.rawDevice')}
            required
            mono
            suggestions={others}
          />
          <NumberField
            {...text('vlan-id')}
            label={t('hostNetwork.vlanId')}
            help={idInName && t('hostNetwork.vlanIdInName')}
            disabled={idInName !== undefined}
            required
            min={1}
            max={4094}
          />
        </>
      ) : null}
      <CheckField {...bind('dhcp')} label={t('hostNetwork.dhcp')} />
      <TextField
        {...text('cidr')}
        label={t('hostNetwork.ipv4')}
        placeholder="192.0.2.10/24"
        mono
        disabled={dhcp}
      />
      <TextField {...text('gateway')} label={t('hostNetwork.gateway4')} mono disabled={dhcp} />
      <CheckField {...bind('auto6')} label={t('hostNetwork.auto6')} />
      <TextField
        {...text('cidr6')}
        label={t('hostNetwork.ipv6')}
        placeholder="2001:db8::10/64"
        mono
        disabled={auto6}
      />
      <TextField {...text('gateway6')} label={t('hostNetwork.gateway6')} mono disabled={auto6} />
      <NumberField {...text('mtu')} label="MTU" placeholder="1500" min={1280} max={65_520} />
      <TextField {...text('comments')} label={t('access.comment')} />
      <CheckField id="autostart" label={t('hostNetwork.autostart')} {...form.flag('autostart')} />
    </FormDialog>
  );
}
