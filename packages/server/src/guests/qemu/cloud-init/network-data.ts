/**
 * Generates `openstack/latest/network_data.json`, the network config in a config drive for Linux. See
 * "Network data" in the documentation of the OpenStack metadata service. cloud-init prefers this file to the
 * interfaces(5) file. From the interfaces(5) file, cloud-init would not read DNS settings or a second address
 * on the same device.
 */

import { netmaskOf } from '@ryokan/api/ip-address.ts';
import { type CloudInitNetDevice, type CloudInitSettings, splitIpv4Cidr, splitIpv6Cidr } from './settings.ts';

interface Network {
  readonly type: string;
  readonly ip_address?: string;
  readonly netmask?: string;
  readonly gateway?: string;
  readonly routes?: readonly {
    readonly network: string;
    readonly netmask: string;
    readonly gateway: string;
  }[];
}

export function networkData({ netDevices, dns }: CloudInitSettings): string {
  const links = netDevices.map(({ index, mac, mtu }) => ({
    id: `net${index}`,
    // `name` is not part of the OpenStack format, but cloud-init uses it to name the network device.
    name: `eth${index}`,
    type: 'phy',
    ethernet_mac_address: mac,
    // An MTU of 1 means the MTU of the bridge, which the network device already reports to the guest.
    ...(mtu === undefined || mtu === 1 ? {} : { mtu }),
  }));
  const networks = netDevices.flatMap((netDevice) =>
    [...network4(netDevice), ...network6(netDevice)].map((network, number) => ({
      id: `net${netDevice.index}-${number}`,
      link: `net${netDevice.index}`,
      ...network,
    })),
  );
  return `${JSON.stringify({ links, networks, services: nameServers(dns) }, undefined, 2)}\n`;
}

/**
 * Returns the DNS service entries. Search domains are a cloud-init extension and must be in an entry with an
 * `address` key, even an empty one.
 */
function nameServers({ servers, search }: CloudInitSettings['dns']): object[] {
  const [first, ...others] = servers.map((address) => ({ type: 'dns', address }));
  if (search.length === 0) return first ? [first, ...others] : [];
  return [{ ...(first ?? { type: 'dns', address: [] }), search }, ...others];
}

function network4({ ip, gateway }: CloudInitNetDevice): Network[] {
  if (ip === undefined || ip === 'manual') return [];
  if (ip === 'dhcp') return [{ type: 'ipv4_dhcp' }];
  const { address, netmask } = splitIpv4Cidr(ip);
  return [{ type: 'ipv4', ip_address: address, netmask, ...defaultRoute('0.0.0.0', gateway) }];
}

function network6({ ip6, gateway6 }: CloudInitNetDevice): Network[] {
  if (ip6 === undefined || ip6 === 'manual') return [];
  if (ip6 === 'dhcp') return [{ type: 'ipv6_dhcp' }];
  if (ip6 === 'auto') return [{ type: 'ipv6_slaac' }];
  const { address, prefix } = splitIpv6Cidr(ip6);
  const netmask = netmask6(Number(prefix));
  return [{ type: 'ipv6', ip_address: address, netmask, ...defaultRoute('::', gateway6) }];
}

/**
 * Specifies the gateway both as an OpenStack route and with cloud-init's own `gateway` key. The route alone
 * is not enough: for ifupdown, cloud-init turns routes into commands, and minimal systems lack the program
 * that these commands run.
 */
const defaultRoute = (any: string, gateway: string | undefined): Pick<Network, 'gateway' | 'routes'> =>
  gateway === undefined ? { routes: [] } : { gateway, routes: [{ network: any, netmask: any, gateway }] };

/**
 * Converts a prefix length to an IPv6 netmask, for example 64 to `ffff:ffff:ffff:ffff::`. Even a single
 * trailing zero group is written as `::`. This spelling must not change, because any change to the network
 * data changes the instance ID.
 */
const netmask6 = (prefix: number): string => netmaskOf(6, prefix).replace(/:0$/, '::');
