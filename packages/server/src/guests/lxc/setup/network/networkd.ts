/**
 * Writes systemd-networkd files (systemd.network(5)) for Arch, NixOS, newer Ubuntu, and systems that have no
 * other network manager.
 */
import { msg } from '@ryokan/api/text.ts';
import type { ContainerNet } from '../setup.ts';
import type { Step } from '../step.ts';
import { type AddressPlan, planFor } from './families.ts';
import { writeNetDeviceFiles } from './interface-files.ts';

const folder = '/etc/systemd/network';

export const networkd: Step = ({ files, config, ostype, first, log }) => {
  // On NixOS, these directories may be symlinks into the read-only Nix store.
  if (
    ostype === 'nixos' &&
    [folder, '/etc/systemd'].some((path) => files.tree.kind(path, false) === 'link')
  ) {
    log(
      msg(
        'lxc.nixosNetwork',
      )`the NixOS configuration of the container manages its network files; they are not changed`,
    );
    return;
  }
  const wanted = config.nets.map((net) => [`${net.name}.network`, networkText(net)] as const);
  writeNetDeviceFiles(files, folder, Object.fromEntries(wanted));
  if (files.has('/etc/netplan')) {
    // Netplan's generated files would take precedence, so mask them with files of the same name in /etc.
    for (const { name } of config.nets) files.tree.link(`${folder}/10-netplan-${name}.network`, '/dev/null');
  }
  const unit = '/usr/lib/systemd/system/systemd-networkd.service';
  const wants = '/etc/systemd/system/multi-user.target.wants/systemd-networkd.service';
  if (first && ostype !== 'nixos' && files.has(unit) && !files.has(wants)) files.tree.link(wants, unit);
};

export function networkText(net: ContainerNet): string {
  const [ip, ip6] = [planFor(net, 'inet'), planFor(net, 'inet6')];
  const fromRouters = ip6.method === 'auto' || ip6.method === 'dhcp';
  const lines = [
    ...['[Match]', `Name=${net.name}`, '', '[Network]'],
    `DHCP=${dhcp(ip, ip6)}`,
    `IPv6AcceptRA=${fromRouters ? 'yes' : 'no'}`,
    ...[ip, ip6].flatMap(addressLines),
    ...[ip, ip6].flatMap(outsideRoute),
    // Query the DHCPv6 server even if there is no router advertisement.
    ...(ip6.method === 'dhcp' ? ['', '[DHCPv6]', 'WithoutRA=solicit'] : []),
  ];
  return `${lines.join('\n')}\n`;
}

function dhcp(ip: AddressPlan, ip6: AddressPlan): string {
  if (ip.method === 'dhcp') return ip6.method === 'dhcp' ? 'yes' : 'ipv4';
  return ip6.method === 'dhcp' ? 'ipv6' : 'no';
}

function addressLines({ address, prefix, gateway, gatewayOutside }: AddressPlan): string[] {
  if (address === undefined) return [];
  return [`Address=${address}/${prefix}`, ...(gateway && !gatewayOutside ? [`Gateway=${gateway}`] : [])];
}

const outsideRoute = ({ gateway, gatewayOutside }: AddressPlan): string[] =>
  gateway && gatewayOutside ? ['', '[Route]', `Gateway=${gateway}`, 'GatewayOnLink=yes'] : [];
