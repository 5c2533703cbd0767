/** Generates cloud-init's version 1 network config for the NoCloud data source. */
import { type CloudInitNetDevice, type CloudInitSettings, splitIpv4Cidr } from './settings.ts';

/** Wraps a string in YAML single quotes. Addresses and domains never contain a quote themselves. */
const quoted = (text: string): string => `'${text.replaceAll("'", "''")}'`;

/** Renders the config exactly as Proxmox VE does. See `userData` for the reason. */
export function networkV1({ netDevices, dns }: CloudInitSettings): string {
  const lines = ['version: 1', 'config:', ...netDevices.flatMap(netDeviceLines)];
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

function netDeviceLines(netDevice: CloudInitNetDevice): string[] {
  const subnets = [...subnet4(netDevice), ...subnet6(netDevice)];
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
