/** Checks permissions for the bridge and VLANs that a network device can reach. */

import { readUserConfig } from '../access/access-documents.ts';
import type { Caller } from '../access/caller.ts';
import { pooledNetworkPaths } from '../access/pool-networks.ts';
import type { StoreView } from '../config-store/hooks/transaction-hooks.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { readRunningOrPending } from './sdn/config/documents.ts';
import { findById, type Vnet, type Zone } from './sdn/model.ts';

export interface BridgePort {
  readonly bridge?: string | undefined;
  /** VLAN ID for the device's untagged packets. */
  readonly tag?: number | undefined;
  /** VLANs that are passed through tagged, such as `2;5-10`. */
  readonly trunks?: string | undefined;
}

/** Returns the applied VNet of this name, or undefined for any other bridge. */
export function resolveBridge(store: StoreView, bridge: string): { zone: Zone; vnet: Vnet } | undefined {
  const { zones, vnets } = readRunningOrPending(store);
  const vnet = findById(vnets, bridge);
  const zone = findById(zones, vnet?.zone);
  return vnet && zone && { zone, vnet };
}

export const bridgeAclPath = (store: StoreView, bridge: string): string =>
  `/sdn/zones/${resolveBridge(store, bridge)?.zone.id ?? 'localnetwork'}/${bridge}`;

/** Requires SDN.Use on the bridge, or on each VLAN that the port specifies. Throws 403 otherwise. */
export function authorizeBridgeUse(
  store: StoreView,
  caller: Pick<Caller, 'authorize'>,
  { bridge, tag, trunks }: BridgePort,
): void {
  if (bridge === undefined) return;
  const path = bridgeAclPath(store, bridge);
  caller.authorize(tag === undefined ? path : `${path}/${tag}`, ['SDN.Use']);
  for (const range of (trunks ?? '').split(';').filter(Boolean)) {
    const [first = 0, last = first] = range.split('-').map(Number);
    for (let vlan = first; vlan <= Math.min(last, 4094); vlan++)
      caller.authorize(`${path}/${vlan}`, ['SDN.Use']);
  }
}

/**
 * Returns whether the caller may see a bridge, which requires a permission on the bridge or on any one of its
 * VLANs.
 */
export function seesBridge(store: ConfigStore, caller: Caller, bridge: string): boolean {
  const path = bridgeAclPath(store, bridge);
  const sees = (aclPath: string) => caller.can(aclPath, ['SDN.Audit', 'SDN.Use'], true);
  if (sees(path)) return true;
  const config = readUserConfig(store);
  return [...config.acl.keys(), ...pooledNetworkPaths(config)].some(
    (aclPath) => aclPath.startsWith(`${path}/`) && sees(aclPath),
  );
}
