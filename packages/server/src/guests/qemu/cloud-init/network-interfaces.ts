/**
 * Generates the network config of a config drive in interfaces(5) format, which both cloud-init and
 * cloudbase-init read.
 */
import { type CloudInitNetDevice, type CloudInitSettings, splitIpv4Cidr, splitIpv6Cidr } from './settings.ts';

/**
 * Renders the file as Proxmox VE does (see `userData` for the reason). For Linux, name servers go on the
 * loopback interface. cloudbase-init expects them on each device that has a static address.
 *
 * With `includeMacs`, cloud-init identifies each device by its MAC address and renames it. Without it, the
 * guest itself must name its devices eth0, eth1 and so on.
 */
export function networkInterfaces(settings: CloudInitSettings, includeMacs = false): string {
  const { servers, search } = settings.dns;
  const lines: string[] = [];
  if (!settings.windows) {
    lines.push('auto lo', 'iface lo inet loopback', '');
    if (servers.length > 0) lines.push(`        dns_nameservers ${servers.join(' ')}`);
    if (search.length > 0) lines.push(`        dns_search ${search.join(' ')}`);
  }
  const perNetDevice =
    settings.windows && servers.length > 0 ? [`        dns-nameservers ${servers.join(' ')}`] : [];
  for (const netDevice of settings.netDevices) {
    const mac = includeMacs && !settings.windows ? [`        hwaddress ether ${netDevice.mac}`] : [];
    lines.push(...netDeviceLines(netDevice, mac, perNetDevice));
  }
  return lines.map((line) => `${line}\n`).join('');
}

function netDeviceLines(
  netDevice: CloudInitNetDevice,
  mac: readonly string[],
  dns: readonly string[],
): string[] {
  const name = `eth${netDevice.index}`;
  const { ip, ip6 } = netDevice;
  const lines = [`auto ${name}`];
  if (ip !== undefined)
    lines.push(...stanza(`iface ${name} inet`, ip, netDevice.gateway, splitIpv4Cidr, mac, dns));
  if (ip6 !== undefined) {
    const split = (cidr: string) => {
      const { address, prefix } = splitIpv6Cidr(cidr);
      return { address, netmask: prefix };
    };
    lines.push(...stanza(`iface ${name} inet6`, ip6, netDevice.gateway6, split, mac, dns));
  }
  return lines;
}

function stanza(
  head: string,
  value: string,
  gateway: string | undefined,
  split: (cidr: string) => { address: string; netmask: string },
  mac: readonly string[],
  dns: readonly string[],
): string[] {
  if (!value.includes('/')) return [`${head} ${value}`, ...mac];
  const { address, netmask } = split(value);
  return [
    `${head} static`,
    ...mac,
    `        address ${address}`,
    `        netmask ${netmask}`,
    ...(gateway === undefined ? [] : [`        gateway ${gateway}`]),
    ...dns,
  ];
}
