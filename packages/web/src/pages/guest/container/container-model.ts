/** Pure functions that prepare container API responses for display. */
import type { ResultOf } from '@ryokan/api/method.ts';
import type { lxcInterfaces } from '@ryokan/api/methods/lxc/lxc.ts';
import { reachableAddresses } from '../vm/agent/agent-model.ts';

/** Display names of distributions by `ostype`. Other values are displayed unchanged. */
export const distributions: Readonly<Record<string, string>> = {
  alpine: 'Alpine Linux',
  archlinux: 'Arch Linux',
  centos: 'CentOS, Rocky Linux, AlmaLinux',
  debian: 'Debian',
  devuan: 'Devuan',
  fedora: 'Fedora',
  gentoo: 'Gentoo',
  nixos: 'NixOS',
  opensuse: 'openSUSE',
  ubuntu: 'Ubuntu',
};

/** Returns the addresses at which other hosts can reach the container, each with its interface name. */
export function addressesOf(interfaces: ResultOf<typeof lxcInterfaces>): { name: string; address: string }[] {
  return reachableAddresses(
    interfaces.flatMap((iface) =>
      iface['ip-addresses'].map((entry) => ({ name: iface.name, address: entry['ip-address'] })),
    ),
  );
}

/** Returns the enabled features, such as `nesting` or `mount=nfs;cifs`. */
export function featureNames(features: Readonly<Record<string, unknown>>): string[] {
  return Object.entries(features)
    .filter(([, value]) => value === true || (typeof value === 'string' && value !== ''))
    .map(([name, value]) => (value === true ? name : `${name}=${value}`));
}

export const isAbsolute = (path: string): boolean => /^\/./.test(path);

/** Adds an option to a list such as `noatime;nosuid`, or removes the option if it is already present. */
export function toggleOption(text: string, option: string): string {
  const options = text.split(';').filter(Boolean);
  return (options.includes(option) ? options.filter((other) => other !== option) : [...options, option]).join(
    ';',
  );
}

/** How a network device obtains its IPv4 or IPv6 address. */
export type AddressMode = 'none' | 'dhcp' | 'auto' | 'static';

/**
 * Returns the mode of an `ip` or `ip6` value. Any value other than `dhcp`, `auto`, `manual` or undefined is a
 * static address.
 */
export function addressMode(ip: string | undefined): AddressMode {
  if (ip === undefined || ip === 'manual') return 'none';
  return ip === 'dhcp' || ip === 'auto' ? ip : 'static';
}

/** Returns the first unused interface name (`eth0`, `eth1`, …). */
export function freeInterfaceName(taken: ReadonlySet<string>): string {
  let index = 0;
  while (taken.has(`eth${index}`)) index++;
  return `eth${index}`;
}
