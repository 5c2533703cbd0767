/** Tells which networks are not for everyone, so that no default connects a guest to the network of someone else. */
import { readUserConfig } from '../access/access-documents.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { readRunningOrPending } from './sdn/config/documents.ts';
import { hasLocalGateways } from './sdn/model.ts';

/** Returns the pools that contain each VNet, by `ZONE/VNET`. A pool with only some of its VLANs does not own it. */
export function poolsByVnet(store: ConfigStore): Map<string, string[]> {
  const members = [...readUserConfig(store).pools].flatMap(([pool, { networks = [] }]) =>
    networks.map((member) => ({ pool, vnet: member.slice('vnet/'.length) })),
  );
  return new Map(
    [...Map.groupBy(members, ({ vnet }) => vnet)].map(([vnet, group]) => [
      vnet,
      group.map(({ pool }) => pool),
    ]),
  );
}

/** Returns the pools of each VNet that is private or in a pool, by bridge. */
export function bridgeOwners(store: ConfigStore): Map<string, readonly string[]> {
  const { zones, vnets } = readRunningOrPending(store);
  const privateZones = new Set(zones.filter(hasLocalGateways).map(({ id }) => id));
  const pools = poolsByVnet(store);
  return new Map(
    vnets.flatMap(({ id, zone }) => {
      const owners = pools.get(`${zone}/${id}`) ?? (privateZones.has(zone) ? [] : undefined);
      return owners ? [[id, owners] as const] : [];
    }),
  );
}
