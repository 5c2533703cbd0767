/** Reading and changing the network of a node: after each change all that is shown of it is asked again. */
import type { ResultOf } from '@ryokan/api/method.ts';
import { nodeNetwork } from '@ryokan/api/methods/network/node-network.ts';
import { nodeNetworkChange } from '@ryokan/api/methods/network/node-network-trial.ts';
import { invalidate } from '../../../api/query.ts';

export type Interface = ResultOf<typeof nodeNetwork>[number];
export type PendingChange = ResultOf<typeof nodeNetworkChange>;
export type Trial = NonNullable<PendingChange['trial']>;

export const refresh = (): Promise<void> => invalidate(nodeNetwork, nodeNetworkChange);

export async function changed<T>(call: Promise<T>): Promise<T> {
  const result = await call;
  await refresh();
  return result;
}

/** Names in an option that lists interfaces. */
export const namesIn = (list: string | undefined): string[] =>
  (list ?? '').split(/[\s,;]+/).filter((name) => name !== '' && name !== 'none');

/** What an interface is built on. */
export const lowerOf = (one: Interface): string[] => [
  ...namesIn(one.bridge_ports),
  ...namesIn(one.slaves),
  ...namesIn(one.ovs_ports),
  ...namesIn(one.ovs_bonds),
  ...namesIn(one['vlan-raw-device']),
];

/** `1 Gbit/s`, `2.5 Gbit/s`, `100 Mbit/s`. */
export const speedText = (speed: number | undefined): string =>
  speed === undefined ? '' : speed >= 1000 ? `${speed / 1000} Gbit/s` : `${speed} Mbit/s`;
