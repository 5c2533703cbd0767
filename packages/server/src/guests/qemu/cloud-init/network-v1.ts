/** Generates cloud-init's version 1 network config for the NoCloud data source. */
import { type CloudInitNetDevice, type CloudInitSettings, splitIpv4Cidr } from './settings.ts';

/** Wraps a string in YAML single quotes. Addresses and domains never contain a quote themselves. */
const quoted = (text: string): string => `'${text.replaceAll("'", "''")}'`;

/**
 * Renders the config exactly as Proxmox VE does. See `userData` for the reason.
 *
 * `withSubnetDns` repeats the DNS settings in the subnets, because the NetworkManager renderer of cloud-init 22 ignores
 * the global ones. The netplan renderer applies neither to a device with DHCP. Version 2 of the format would solve that, but
 * loses them with NetworkManager in cloud-init 23.4 and with ifupdown in 26.2.
 */
export function networkV1({ netDevices, dns }: CloudInitSettings, withSubnetDns = false): string {
  const isStatic = ({ ip, ip6 }: CloudInitNetDevice) => `${ip}${ip6}`.includes('/');
  const getsDns = (device: CloudInitNetDevice) =>
    withSubnetDns && (isStatic(device) || !netDevices.some(isStatic));
  const devices = netDevices.flatMap((device) =>
    netDeviceLines(device, getsDns(device) ? subnetDns(dns) : []),
  );
  const lines = ['version: 1', 'config:', ...devices];
  if (dns.servers.length > 0 || dns.search.length > 0) {
    lines.push('    - type: nameserver');
    // cloud-init ignores the whole entry if the `address` key is missing.
    lines.push(dns.servers.length > 0 ? '      address:' : '      address: []');
    lines.push(...dns.servers.map((server) => `      - ${quoted(server)}`));
    if (dns.search.length > 0) lines.push('      search:');
    lines.push(...dns.search.map((domain) => `      - ${quoted(domain)}`));
  }
  return `${lines.join('\n')}\n`;
}

const subnetDns = ({ servers, search }: CloudInitSettings['dns']): string[] =>
  Object.entries({ dns_nameservers: servers, dns_search: search })
    .filter(([, values]) => values.length > 0)
    .map(([key, values]) => `  ${key}: [${values.map(quoted).join(', ')}]`);

function netDeviceLines(netDevice: CloudInitNetDevice, dns: readonly string[]): string[] {
  const families = [subnet4(netDevice), subnet6(netDevice)];
  families.find(([type]) => type !== undefined && type !== '- type: manual')?.push(...dns);
  const subnets = families.flat();
  return [
    '    - type: physical',
    `      name: eth${netDevice.index}`,
    `      mac_address: ${quoted(netDevice.mac)}`,
    ...(subnets.length > 0 ? ['      subnets:'] : []),
    ...subnets.map((line) => `      ${line}`),
  ];
}

function subnet4({ ip, gateway }: CloudInitNetDevice): string[] {
  if (ip === undefined) return [];
  if (ip === 'dhcp') return ['- type: dhcp4'];
  if (ip === 'manual') return ['- type: manual'];
  const { address, netmask } = splitIpv4Cidr(ip);
  return [
    '- type: static',
    `  address: ${quoted(address)}`,
    `  netmask: ${quoted(netmask)}`,
    ...(gateway === undefined ? [] : [`  gateway: ${quoted(gateway)}`]),
  ];
}

function subnet6({ ip6, gateway6 }: CloudInitNetDevice): string[] {
  if (ip6 === undefined) return [];
  if (ip6 === 'dhcp') return ['- type: dhcp6'];
  if (ip6 === 'auto') return ['- type: ipv6_slaac'];
  if (ip6 === 'manual') return ['- type: manual'];
  return [
    '- type: static6',
    `  address: ${quoted(ip6)}`,
    ...(gateway6 === undefined ? [] : [`  gateway: ${quoted(gateway6)}`]),
  ];
}
