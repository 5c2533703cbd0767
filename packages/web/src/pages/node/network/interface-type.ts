import { type PlainKey, useT } from '../../../i18n/index.ts';

const types: Readonly<Record<string, PlainKey>> = {
  alias: 'hostNetwork.type.alias',
  bond: 'hostNetwork.type.bond',
  bridge: 'word.bridge',
  eth: 'hostNetwork.type.eth',
  vlan: 'hostNetwork.type.vlan',
  OVSBond: 'hostNetwork.type.ovsBond',
  OVSBridge: 'hostNetwork.type.ovsBridge',
  OVSIntPort: 'hostNetwork.type.ovsIntPort',
  OVSPort: 'hostNetwork.type.ovsPort',
  unknown: 'state.unknown',
};

/** Returns a function that translates an interface type for display. */
export function useInterfaceType(): (type: string) => string {
  const t = useT();
  return (type) => {
    const known = types[type];
    return known ? t(known) : type;
  };
}
