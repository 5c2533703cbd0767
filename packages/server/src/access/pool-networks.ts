/**
 * Networks as members of pools. `vnet/ZONE/VNET` is the network without a tag, `vnet/ZONE/VNET/TAG` one of its VLANs,
 * and an asterisk as the tag means every VLAN. The zone of a node's own bridges is `localnetwork`.
 */
import type { Pool, UserConfigView, View } from './user-config.ts';

export const networkAclPath = (member: string): string => `/sdn/zones/${member.slice('vnet/'.length)}`;

/** Returns the path that represents all VLANs of the network, if `path` is that of one VLAN. */
export const anyVlanPath = (path: string): string | undefined =>
  /^\/sdn\/zones\/[^/]+\/[^/]+\/\d+$/.test(path) ? path.replace(/\/\d+$/, '/*') : undefined;

/** Returns the ACL path of a member, and those of the VLANs that it covers and that have rules of their own. */
export function coveredAclPaths(config: UserConfigView, member: string): string[] {
  const path = networkAclPath(member);
  return [path, ...[...config.acl.keys()].filter((other) => anyVlanPath(other) === path)];
}

/** Members of a kind that this version does not know grant nothing. */
export const networkPathsOf = ({ networks = [] }: View<Pool>): string[] =>
  networks.filter((member) => member.startsWith('vnet/')).map(networkAclPath);

export const pooledNetworkPaths = (config: UserConfigView): string[] =>
  [...config.pools.values()].flatMap(networkPathsOf);

/** Returns whether a pool at or below this ACL path has a network. */
export const hasPooledNetworks = (config: UserConfigView, path: string): boolean =>
  [...config.pools].some(
    ([id, { networks = [] }]) => networks.length > 0 && `/pool/${id}/`.startsWith(`${path}/`),
  );
