/** The pools, storages and bridges that a caller can use for a new guest. The best one comes first. */

import { chooseBridge, internalBridge, sortBridges } from '@ryokan/api/methods/network/bridge-order.ts';
import type { Privilege } from '@ryokan/api/privileges.ts';
import { backupTargetsLast } from '@ryokan/api/util/storage-ranking.ts';
import { readUserConfig } from '../access/access-documents.ts';
import type { Caller } from '../access/caller.ts';
import { backupTargets } from '../backup/check/health/job-storages.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { bridges } from '../network/bridge.ts';
import { bridgeAclPath } from '../network/bridge-access.ts';
import { bridgeOwners } from '../network/bridge-owners.ts';
import { natBridge } from '../network/nat-bridge.ts';
import { contentOf, isForNode, isOn } from '../storage/core/config/storage-config.ts';
import type { ContentType } from '../storage/core/driver.ts';

export const diskContent = { qemu: 'images', lxc: 'rootdir' } as const;

/** The empty name means no pool. */
export function usablePools({ store }: GuestServices, caller: Caller): string[] {
  const pools = [...readUserConfig(store).pools.keys()].filter((pool) =>
    caller.can(`/pool/${pool}`, ['VM.Allocate']),
  );
  return caller.can('/vms', ['VM.Allocate']) ? ['', ...pools] : pools;
}

/** Returns the enabled storages of this node for a content type, without contacting them. */
export const storagesFor = ({ storage, settings }: GuestServices, content: ContentType): string[] =>
  storage
    .configs()
    .filter((config) => isForNode(config, settings.node) && !isOn(config.properties.disable))
    .filter((config) => contentOf(config, ['images', 'rootdir']).includes(content))
    .map((config) => config.storage);

export const mayAllocate = (caller: Caller, storage: string): boolean =>
  caller.can(`/storage/${storage}`, ['Datastore.AllocateSpace']);

export async function usableStorages(
  services: GuestServices,
  caller: Caller,
  content: ContentType,
  {
    privilege = 'Datastore.AllocateSpace',
    neededBytes,
  }: { privilege?: Privilege; neededBytes?: number } = {},
): Promise<string[]> {
  const permitted = storagesFor(services, content).filter((storage) =>
    caller.can(`/storage/${storage}`, [privilege]),
  );
  const summaries = await Promise.all(permitted.map((storage) => services.storage.summary(storage)));
  const targets = content === 'images' || content === 'rootdir' ? backupTargets(services.store) : undefined;
  const usable = summaries
    .filter((summary) => summary.active && summary.available > 0 && summary.content.includes(content))
    .sort((a, b) => b.available - a.available)
    .map(({ config: { storage }, available }) => ({
      storage,
      avail: available,
      'backup-target': Number(targets?.has(storage) ?? 0),
    }));
  return backupTargetsLast(usable, neededBytes).map(({ storage }) => storage);
}

/** The NAT bridge comes first, because it is the only one that is known to have DHCP. Private networks come last. */
export async function usableBridges(services: GuestServices, caller: Caller): Promise<string[]> {
  const nat = natBridge(services)?.name;
  const others = (await bridges())
    .map(({ name }) => name)
    .filter((name) => name !== nat && !internalBridge.test(name));
  const owners = bridgeOwners(services.store);
  const rank = (name: string) => Number(owners.has(name));
  return [...(nat ? [nat] : []), ...sortBridges(others).sort((a, b) => rank(a) - rank(b))].filter((name) =>
    caller.can(bridgeAclPath(services.store, name), ['SDN.Use']),
  );
}

export function defaultBridge(
  { store }: GuestServices,
  caller: Caller,
  usable: readonly string[],
  pool: string | undefined,
): string | undefined {
  const owners = bridgeOwners(store);
  const bridges = usable.map((name) => ({ name, pools: owners.get(name) }));
  return chooseBridge(bridges, pool, caller.can('/sdn/zones', ['SDN.Use']));
}
