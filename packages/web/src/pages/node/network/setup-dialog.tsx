import { nodeNetworkCreate, nodeNetworkSet } from '@ryokan/api/methods/network/node-network.ts';
import { requestOf } from '../../../api/request.ts';
import { rulesOf } from '../../../forms/core/rules.ts';
import { useShownState } from '../../../forms/core/shown-state.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { NumberField, SelectField, TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { type Interface, refreshNetwork, splitInterfaceNames } from './calls.ts';
import { hasIpv4, type InterfaceSetting, type Layout, settingsOf } from './setup-plan.ts';

/**
 * Dialog for setting up a common network layout: either one port with a bridge, or separate VLANs for
 * management, guests and storage.
 */
export function NetworkSetupDialog(props: {
  node: string;
  interfaces: readonly Interface[];
  onClose: () => void;
}) {
  const t = useT();
  const { node, interfaces } = props;
  const ports = interfaces.filter(({ type }) => type === 'eth' || type === 'bond');
  const bridge = interfaces.find(({ iface }) => iface === 'vmbr0');
  const addressed = [bridge, ...ports].find((candidate) => candidate?.cidr);
  const uplink = ports.find((candidate) => candidate.cidr) ?? ports.find(hasIpv4) ?? ports[0];
  const [{ pattern, port, cidr, gateway }, bind] = useFields({
    pattern: 'single' as Layout['pattern'],
    port: splitInterfaceNames(bridge?.bridge_ports)[0] ?? uplink?.iface ?? '',
    cidr: addressed?.cidr ?? '',
    gateway: addressed?.gateway ?? '',
  });
  const [management, setManagement] = useShownState(pattern === 'vlans', '10');
  const [storage, setStorage] = useShownState(pattern === 'vlans', '30');
  const [storageCidr, setStorageCidr] = useShownState(pattern === 'vlans', '');
  /**
   * Creates the interface, or updates it if the name exists. An existing address or gateway is removed unless
   * the setting includes one.
   */
  const upsertRequest = ({ iface, type, fields }: InterfaceSetting) => {
    const present = interfaces.find((candidate) => candidate.iface === iface);
    if (!present) return requestOf(nodeNetworkCreate, { node, iface, type, ...fields });
    const removed = (['cidr', 'gateway'] as const).filter((key) => present[key] && !fields[key]);
    const deleteParam = removed.length > 0 ? { delete: removed.join(',') } : {};
    return requestOf(nodeNetworkSet, { node, iface, type, ...fields, ...deleteParam });
  };
  const layout = { pattern, port, cidr, gateway, management, storage, storageCidr };
  const hasStorage = storageCidr !== '';
  const isSameVlan = hasStorage && storage !== '' && Number(storage) === Number(management);
  const hasVlanIds = management !== '' && (!hasStorage || storage !== '') && !isSameVlan;
  /** True if `vmbr0` exists but is not defined in the network config, as with the NAT bridge. */
  const isUnmanaged = bridge !== undefined && bridge.families === undefined;
  return (
    <FormDialog
      title={t('hostNetwork.start')}
      submit={t('hostNetwork.prepare')}
      ready={port !== '' && cidr !== '' && hasVlanIds && !isUnmanaged}
      rules={rulesOf(nodeNetworkCreate)}
      onClose={props.onClose}
      request={settingsOf(layout, interfaces).map(upsertRequest)}
      // After a failure, the next attempt must update the interfaces that were already created.
      onSubmit={(send) => send().finally(refreshNetwork)}
    >
      <p>{t(isUnmanaged ? 'hostNetwork.startForeign' : 'hostNetwork.startHelp')}</p>
      <SelectField
        {...bind('pattern')}
        label={t('hostNetwork.pattern')}
        choices={{ single: t('hostNetwork.patternSingle'), vlans: t('hostNetwork.patternVlans') }}
      />
      <SelectField
        {...bind('port')}
        label={t('word.port')}
        choices={ports.map(({ iface }) => ({ value: iface, label: iface }))}
      />
      <TextField {...bind('cidr')} label={t('hostNetwork.ipv4')} required mono />
      <TextField {...bind('gateway')} label={t('hostNetwork.gateway4')} mono />
      {pattern === 'vlans' ? (
        <>
          <NumberField
            id="management"
            label={t('hostNetwork.managementVlan')}
            required
            min={2}
            max={4094}
            value={management}
            onChange={setManagement}
          />
          <NumberField
            id="storage"
            label={t('hostNetwork.storageVlan')}
            required={hasStorage}
            problem={isSameVlan ? t('hostNetwork.sameVlan') : undefined}
            min={2}
            max={4094}
            value={storage}
            onChange={setStorage}
          />
          <TextField
            id="storage-cidr"
            label={t('hostNetwork.storageAddress')}
            mono
            value={storageCidr}
            onChange={setStorageCidr}
          />
        </>
      ) : null}
    </FormDialog>
  );
}
