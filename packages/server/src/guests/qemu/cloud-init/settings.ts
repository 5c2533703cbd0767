/**
 * Extracts format-independent cloud-init settings from a VM config. A separate module renders them in each
 * format.
 */

import { netmaskOf } from '@ryokan/api/ip-address.ts';
import { hasCreationDefault } from '@ryokan/api/methods/guests/creation-defaults.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { parsePropertyString } from '@ryokan/api/schema/property-string.ts';
import { type QemuConfig, qemuNetKeys } from '@ryokan/api/schema/qemu-config.ts';
import { ipconfigFields, qemuNetFields } from '@ryokan/api/schema/qemu-net.ts';
import type { NameService } from '../../../host/net/resolv-conf.ts';
import { invalidConfigError } from '../command-line/context.ts';

export const cloudInitTypes = ['nocloud', 'configdrive2', 'opennebula'] as const;
export type CloudInitType = (typeof cloudInitTypes)[number];

/** A network device and its IP configuration. */
export interface CloudInitNetDevice {
  /** Device number. Index 0 is net0, which the guest sees as eth0. */
  readonly index: number;
  /** MAC address in lowercase. */
  readonly mac: string;
  readonly mtu?: number;
  /** `192.0.2.5/24`, `dhcp` or `manual`. */
  readonly ip?: string;
  readonly gateway?: string;
  /** `2001:db8::5/64`, `auto`, `dhcp` or `manual`. */
  readonly ip6?: string;
  readonly gateway6?: string;
}

export interface CloudInitSettings {
  readonly type: CloudInitType;
  /** Windows guests use cloudbase-init, which expects some of the data in different places. */
  readonly windows: boolean;
  readonly hostname: string;
  readonly fqdn: string;
  readonly user?: string;
  /** A crypt(3) hash, or the plaintext password for Windows. */
  readonly password?: string;
  /** Lets the SSH server accept that password, which most cloud images refuse. */
  readonly allowsSshPassword?: true;
  readonly sshKeys: readonly string[];
  readonly upgrade: boolean;
  readonly dns: NameService;
  /**
   * The DNS settings that are hashed into the instance ID. The servers behind the node's local resolver do not count,
   * because a new ID makes the guest replace its SSH host keys.
   */
  readonly instanceDns: NameService;
  /** The option `ci-instance`: the guest receives `id` instead of the computed instance ID `replaces`. */
  readonly keptInstance?: { readonly id: string; readonly replaces: string };
  /** Network devices that have a matching ipconfigN key. */
  readonly netDevices: readonly CloudInitNetDevice[];
}

/**
 * Builds the settings from a VM config. `node` holds the node's DNS settings, which apply unless the config
 * or DHCP overrides them. `listed` holds those in its /etc/resolv.conf.
 */
export function cloudInitSettings(
  vmid: number,
  config: QemuConfig,
  node: NameService,
  listed = node,
): CloudInitSettings {
  const withOverrides = ({ servers, search }: NameService): NameService => ({
    servers: config.nameserver === undefined ? servers : splitList(config.nameserver),
    search: config.searchdomain === undefined ? search : splitList(config.searchdomain),
  });
  const windows = /^w/.test(config.ostype ?? '');
  const { ciuser, cipassword } = config;
  const [id, replaces] = config['ci-instance']?.split(':') ?? [];
  const devices = netDevices(config);
  // With Red Hat's renderers, any listed server takes precedence over those of DHCP. Windows lists them per static address.
  const usesDhcp = !windows && config.nameserver === undefined && getsDnsByDhcp(devices);
  return {
    type: config.citype ?? (windows ? 'configdrive2' : 'nocloud'),
    windows,
    ...hostNames(config.name ?? `VM${vmid}`, config.searchdomain),
    ...(ciuser ? { user: ciuser } : {}),
    ...(cipassword ? { password: cipassword } : {}),
    ...(cipassword && !windows && hasCreationDefault(config.meta, 'pwauth')
      ? { allowsSshPassword: true }
      : {}),
    sshKeys: sshKeys(config.sshkeys),
    upgrade: config.ciupgrade ?? true,
    dns: withOverrides(usesDhcp ? { servers: [], search: [] } : node),
    instanceDns: withOverrides(listed),
    ...(id && replaces ? { keptInstance: { id, replaces } } : {}),
    netDevices: devices,
  };
}

/** A device with a static gateway is the guest's way out, and a DHCP server on another network may name no DNS server. */
function getsDnsByDhcp(devices: readonly CloudInitNetDevice[]): boolean {
  if (devices.some(({ gateway }) => gateway !== undefined)) return false;
  if (devices.some(({ ip }) => ip === 'dhcp')) return true;
  return devices.some(({ ip6 }) => ip6 === 'dhcp') && !devices.some(({ gateway6 }) => gateway6 !== undefined);
}

function hostNames(name: string, searchdomain: string | undefined): { hostname: string; fqdn: string } {
  if (name.includes('.')) return { hostname: name.slice(0, name.indexOf('.')), fqdn: name };
  const [domain] = splitList(searchdomain ?? '');
  return { hostname: name, fqdn: domain ? `${name}.${domain}` : name };
}

function sshKeys(encoded: string | undefined): string[] {
  if (encoded === undefined) return [];
  let text: string;
  try {
    text = decodeURIComponent(encoded);
  } catch {
    throw invalidConfigError('sshkeys', 'the keys are not URL-encoded UTF-8');
  }
  const lines = text.split('\n').map((line) => line.trim());
  return lines.filter((line) => line !== '');
}

/**
 * Returns the devices sorted lexically by key (net10 before net2). Proxmox VE uses the same order, so
 * imported guests keep their instance ID.
 */
function netDevices(config: QemuConfig): CloudInitNetDevice[] {
  const found: CloudInitNetDevice[] = [];
  for (const key of [...qemuNetKeys].sort()) {
    const index = Number(key.slice('net'.length));
    const addresses = config[`ipconfig${index}` as 'ipconfig0'];
    if (config[key] === undefined || !addresses) continue;
    const { macaddr, mtu } = parsePropertyString(qemuNetFields, config[key]);
    if (macaddr === undefined) throw invalidConfigError(key, 'the network device has no MAC address');
    const { ip, gw, ip6, gw6 } = parsePropertyString(ipconfigFields, addresses);
    found.push({
      index,
      mac: macaddr.toLowerCase(),
      ...(mtu ? { mtu } : {}),
      ...(ip ? { ip } : {}),
      ...(gw ? { gateway: gw } : {}),
      ...(ip6 ? { ip6 } : {}),
      ...(gw6 ? { gateway6: gw6 } : {}),
    });
  }
  return found;
}

/** Splits an IPv4 CIDR such as `192.0.2.5/24` into address and netmask. */
export function splitIpv4Cidr(cidr: string): { address: string; netmask: string } {
  const [address = '', prefix = '32'] = cidr.split('/');
  return { address, netmask: netmaskOf(4, Number(prefix)) };
}

/** Splits an IPv6 CIDR such as `2001:db8::5/64` into address and prefix length. */
export function splitIpv6Cidr(cidr: string): { address: string; prefix: string } {
  const [address = '', prefix = ''] = cidr.split('/');
  return { address, prefix };
}
