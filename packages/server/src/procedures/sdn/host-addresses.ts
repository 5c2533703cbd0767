/**
 * Shares the addresses of each node's own interfaces. Routed guests must not reach another node through any of them,
 * and the management address is not a cluster address if the cluster has its own network.
 */
import { isDeepStrictEqual } from 'node:util';
import { parseIp } from '@ryokan/api/ip-address.ts';
import { quorumLoss } from '../../cluster/quorum.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { interfaces } from '../../network/bridge.ts';
import { readRunningOrPending } from '../../network/sdn/config/documents.ts';
import { findById } from '../../network/sdn/model.ts';
import { hostInterfaceNames } from '../../network/sdn/runtime/host-facts.ts';
import type { Services } from '../../node/services.ts';

export async function publishHostAddresses({ store, paths, settings, membership }: Services): Promise<void> {
  const { vnets, subnets } = readRunningOrPending(store);
  if (!membership.members || quorumLoss(paths) || !subnets.some(({ gateway }) => gateway)) return;
  const names = hostInterfaceNames();
  const own = (await interfaces())
    .filter(({ name }) => names.includes(name) && !findById(vnets, name))
    .flatMap(({ addresses }) => addresses.filter(({ scope }) => scope === 'global'))
    .map(({ address }) => address)
    .sort();
  if (!isDeepStrictEqual(catalog.sdnHostAddresses.read(store)?.[settings.node], own))
    await catalog.sdnHostAddresses.update(store, [], (all) => ({ ...all, [settings.node]: own }));
}

/** Ignores nodes that have left, whose addresses may belong to other machines by now. */
export function readHostAddresses(store: ConfigStore, members: object = {}): string[] {
  const all = catalog.sdnHostAddresses.read(store);
  return Object.keys(members)
    .flatMap((node) => all?.[node] ?? [])
    .filter((address) => parseIp(address));
}
