/**
 * Helpers for reading and changing the network config of a node. All network queries are refetched after each
 * change.
 */
import type { ResultOf } from '@ryokan/api/method.ts';
import { nodeNetwork } from '@ryokan/api/methods/network/node-network.ts';
import { nodeNetworkChange } from '@ryokan/api/methods/network/node-network-trial.ts';
import { invalidate } from '../../../api/query.ts';

export type Interface = ResultOf<typeof nodeNetwork>[number];
export type PendingChange = ResultOf<typeof nodeNetworkChange>;
export type Trial = NonNullable<PendingChange['trial']>;

export const refreshNetwork = (): Promise<void> => invalidate(nodeNetwork, nodeNetworkChange);

export async function commitNetworkChange<T>(call: Promise<T>): Promise<T> {
  const result = await call;
  await refreshNetwork();
  return result;
}

/** Splits the value of an option that lists interface names. */
export const splitInterfaceNames = (list: string | undefined): string[] =>
  (list ?? '').split(/[\s,;]+/).filter((name) => name !== '' && name !== 'none');

/** Returns the names of an interface's lower devices: its bridge ports, bond members or VLAN parent. */
export const lowerDevicesOf = (iface: Interface): string[] => [
  ...splitInterfaceNames(iface.bridge_ports),
  ...splitInterfaceNames(iface.slaves),
  ...splitInterfaceNames(iface.ovs_ports),
  ...splitInterfaceNames(iface.ovs_bonds),
  ...splitInterfaceNames(iface['vlan-raw-device']),
];

/** Formats a link speed given in Mbit/s, as in `100 Mbit/s` or `2.5 Gbit/s`. */
export const speedText = (speed: number | undefined): string =>
  speed === undefined ? '' : speed >= 1000 ? `${speed / 1000} Gbit/s` : `${speed} Mbit/s`;
