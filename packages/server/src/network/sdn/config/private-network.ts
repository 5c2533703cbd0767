/** Derives the zone, VNet and subnet of a private network from its name. */
import { ParameterError } from '@ryokan/api/errors.ts';
import { formatIp, overlaps, parseNetwork, parseRange } from '@ryokan/api/ip-address.ts';
import { isIpv6 } from '@ryokan/api/ip-syntax.ts';
import type { ParamsOf, ResultOf } from '@ryokan/api/method.ts';
import type { sdnPrivateCreate } from '@ryokan/api/methods/sdn/overview.ts';
import { msg } from '@ryokan/api/text.ts';
import { tunnelOverheadBytes } from '../compiler/vxlan.ts';
import type { PendingConfig, SdnConfig } from '../model.ts';
import { withNewObject } from './objects.ts';

type Request = ParamsOf<typeof sdnPrivateCreate>;
type Proposal = ResultOf<typeof sdnPrivateCreate>;

export interface Site {
  /** Empty outside a cluster. */
  readonly members: readonly { readonly node: string; readonly address: string }[];
  /** The destinations of this node's routes. */
  readonly routes: readonly string[];
  /** MTU of the interface that leads to the other nodes. */
  readonly mtu: number;
  /** Its subnets and VNIs stay in use until their removal is applied. */
  readonly running: SdnConfig;
}

export const standardMtu = 1500;
const firstVni = 10000;
/** The later ranges are for sites that route all of 10.0.0.0/8. */
const subnetPrefixes = ['10.78', '172.29', '192.168'];

const subnetNeeded = () =>
  new ParameterError({
    subnet: msg('sdnConfig.privateSubnet')`specify an unused IPv4 subnet with a prefix length of 8 to 29`,
  });

function freeSubnet(config: SdnConfig, { members, routes, running }: Site): string {
  const used = [
    // Shorter prefixes, such as those of a VPN, stand in for the default route.
    ...routes.filter((route) => !/\/[0-7]$/.test(route)),
    ...members.map(({ address }) => address),
    ...[...config.subnets, ...running.subnets].map(({ cidr }) => cidr),
  ].flatMap((text) => parseRange(text) ?? []);
  for (const prefix of subnetPrefixes)
    for (let index = 0; index < 256; index++) {
      const cidr = `${prefix}.${index}.0/24`;
      const network = parseNetwork(cidr);
      if (network && !used.some((other) => overlaps(other, network))) return cidr;
    }
  throw subnetNeeded();
}

function freeVni(config: SdnConfig, { running }: Site): number {
  const used = [config, running].flatMap(({ vnets, zones }) => [
    ...vnets.map(({ tag }) => tag),
    ...zones.map((zone) => zone['vrf-vxlan']),
  ]);
  let vni = firstVni;
  while (used.includes(vni)) vni++;
  return vni;
}

export function proposeNetwork(config: SdnConfig, site: Site, request: Omit<Request, 'vnet'>): Proposal {
  const overheadBytes = tunnelOverheadBytes(site.members.some(({ address }) => isIpv6(address)));
  return {
    // A single node gets a tunnel too, so that the network extends to the nodes that join it.
    type: 'vxlan',
    subnet: request.subnet ?? freeSubnet(config, site),
    tag: request.tag ?? freeVni(config, site),
    mtu: request.mtu ?? Math.min(site.mtu, standardMtu) - overheadBytes,
    dhcp: 1,
  };
}

/** Each network gets its own zone, which separates it from the others. */
export function withPrivateNetwork(
  config: PendingConfig,
  { vnet: id, snat }: Request,
  { type, subnet, tag, mtu }: Proposal,
): PendingConfig {
  const network = parseNetwork(subnet);
  if (!network || network.prefix < 8 || network.prefix > 29) throw subnetNeeded();
  const zone = { mtu, ipam: 'pve', dhcp: 'dnsmasq', 'cluster-peers': true, 'anycast-gateway': true };
  const gateway = formatIp({ family: 4, value: network.first + 1n });
  let next = withNewObject(config, 'vnets', { id, type: 'vnet' }, { zone: id, tag });
  next = withNewObject(next, 'zones', { id, type }, zone);
  const header = { id: `${id}-${subnet.replace('/', '-')}`, type: 'subnet' };
  return withNewObject(next, 'subnets', header, { vnet: id, gateway, snat: snat || undefined });
}
