/** Reads the host's network interfaces and bridges from iproute2's JSON output and /sys/class/net. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { errorCode, readTextIfPresent } from '../host/files.ts';
import { run } from '../host/process/exec.ts';

export interface Address {
  readonly family: 'inet' | 'inet6';
  readonly address: string;
  readonly prefix: number;
  /** Address scope. `global` addresses are routable, while `link` and `host` addresses are not. */
  readonly scope: string;
}

/** What a VLAN device carries. Its name says nothing about that. */
export interface VlanIdentity {
  readonly parent: string;
  readonly tag: number;
  readonly protocol: '802.1q' | '802.1ad';
}

export interface NetworkInterface {
  readonly name: string;
  /**
   * Link type, such as `bridge`, `tun`, `veth`, `vlan` or `bond`. Undefined for physical and loopback
   * interfaces.
   */
  readonly kind?: string;
  readonly loopback: boolean;
  readonly mac?: string;
  readonly mtu: number;
  /** Administrative state. `carrier` is the physical link state. */
  readonly up: boolean;
  readonly carrier: boolean;
  /** The bridge or bond this interface is part of. */
  readonly master?: string;
  readonly vlan?: VlanIdentity | undefined;
  readonly addresses: readonly Address[];
}

export interface Bridge extends NetworkInterface {
  /** Bridge ports, including the tap devices of running guests. */
  readonly ports: readonly string[];
  readonly vlanAware: boolean;
}

/** The fields used from the output of `ip -json -details address show`. */
interface IpLink {
  ifname: string;
  flags: string[];
  mtu: number;
  operstate: string;
  address?: string;
  master?: string;
  link?: string;
  linkinfo?: { info_kind?: string; info_data?: { vlan_filtering?: number; id?: number; protocol?: string } };
  addr_info?: Array<{ family: string; local: string; prefixlen: number; scope: string }>;
}

/** Returns all interfaces in this network namespace, in kernel order. */
export async function interfaces(): Promise<NetworkInterface[]> {
  return (await readLinks()).map(toInterface);
}

/** Returns all Linux bridges with their ports. */
export async function bridges(): Promise<Bridge[]> {
  const links = await readLinks();
  return links
    .filter((link) => link.linkinfo?.info_kind === 'bridge')
    .map((link) => ({
      ...toInterface(link),
      ports: links.filter((other) => other.master === link.ifname).map((other) => other.ifname),
      vlanAware: link.linkinfo?.info_data?.vlan_filtering === 1,
    }));
}

/** Returns true if a bridge with this name exists. Does not spawn a process. */
export function isBridge(name: string): boolean {
  return existsSync(`/sys/class/net/${name}/bridge`);
}

export function interfaceExists(name: string): boolean {
  return existsSync(`/sys/class/net/${name}`);
}

/**
 * Reads a sysfs attribute. Returns undefined if the device is gone or being deleted, which happens to the device of
 * another guest at any time. During the deletion, the kernel fails the read with EINVAL.
 */
export function deviceAttribute(device: string, name: string): string | undefined {
  try {
    return readTextIfPresent(`/sys/class/net/${device}/${name}`)?.trim();
  } catch (error) {
    if (errorCode(error) === 'EINVAL') return undefined;
    throw error;
  }
}

export function deviceMtu(device: string): number {
  return Number(readFileSync(`/sys/class/net/${device}/mtu`, 'utf8'));
}

/** Returns the names of a bridge's ports. Does not spawn a process. */
export function bridgePorts(name: string): string[] {
  return isBridge(name) ? readdirSync(`/sys/class/net/${name}/brif`) : [];
}

/** An entry of the ARP or NDP table. `lladdr` is missing while the address does not respond. */
export interface Neighbor {
  readonly dst: string;
  readonly dev: string;
  readonly lladdr?: string;
  readonly state?: readonly string[];
}

export const neighbors = (): Promise<Neighbor[]> => ipJson<Neighbor>(['neighbor', 'show']);

export interface Route {
  /** `default`, an address or `address/prefix`. */
  readonly destination: string;
  readonly device?: string;
  readonly gateway?: string;
}

/**
 * Returns the IPv4 unicast routes of all routing tables. The entries of the `local` table are not unicast
 * routes and are omitted.
 */
export async function routes(): Promise<Route[]> {
  const found = await ipJson<{ dst: string; dev?: string; gateway?: string; type?: string }>([
    '-4',
    'route',
    'show',
    'table',
    'all',
  ]);
  return found
    .filter((route) => route.type === undefined || route.type === 'unicast')
    .map((route) => ({ destination: route.dst, device: route.dev, gateway: route.gateway }));
}

/** Returns the addresses of the enabled interfaces. `os.networkInterfaces` omits them while their switch reboots. */
export async function interfaceAddresses(): Promise<{ device: string; address: string; prefix: number }[]> {
  return (await ipJson<IpLink>(['address', 'show', 'up'])).flatMap(({ ifname, addr_info: addresses = [] }) =>
    addresses.map(({ local, prefixlen }) => ({ device: ifname, address: local, prefix: prefixlen })),
  );
}

function readLinks(): Promise<IpLink[]> {
  return ipJson<IpLink>(['-details', 'address', 'show']);
}

/** Runs `ip -json`. For some empty lists iproute2 prints nothing instead of `[]`. */
async function ipJson<T>(args: readonly string[]): Promise<T[]> {
  const { stdout } = await run('ip', ['-json', ...args]);
  return stdout.trim() === '' ? [] : (JSON.parse(stdout) as T[]);
}

function vlanOf({ link: parent, linkinfo }: IpLink): { vlan?: VlanIdentity } {
  const { id: tag, protocol } = linkinfo?.info_data ?? {};
  if (linkinfo?.info_kind !== 'vlan' || parent === undefined || tag === undefined) return {};
  return { vlan: { parent, tag, protocol: protocol === '802.1ad' ? protocol : '802.1q' } };
}

function toInterface(link: IpLink): NetworkInterface {
  return {
    name: link.ifname,
    kind: link.linkinfo?.info_kind,
    loopback: link.flags.includes('LOOPBACK'),
    mac: link.address,
    mtu: link.mtu,
    ...vlanOf(link),
    up: link.flags.includes('UP'),
    carrier: link.flags.includes('LOWER_UP'),
    master: link.master,
    addresses: (link.addr_info ?? [])
      .filter((info) => info.family === 'inet' || info.family === 'inet6')
      .map((info) => ({
        family: info.family as Address['family'],
        address: info.local,
        prefix: info.prefixlen,
        scope: info.scope,
      })),
  };
}
