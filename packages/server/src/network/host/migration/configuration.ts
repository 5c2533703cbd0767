/**
 * Pure functions that convert the kernel's current network state, as set up by NetworkManager, netplan or
 * systemd-networkd, to an ifupdown2 config.
 */
import { InterfacesFile } from '../../interfaces-file.ts';
import { addInterface, type InterfaceFields } from '../edit.ts';

/** The fields used from the output of `ip -details -json address`. */
export interface KernelLink {
  readonly ifname: string;
  readonly link_type: string;
  readonly mtu: number;
  readonly flags: readonly string[];
  /** The bridge or bond that the interface belongs to. `link` is a VLAN's parent device. */
  readonly master?: string;
  readonly link?: string;
  readonly linkinfo?: {
    readonly info_kind?: string;
    readonly info_data?: {
      readonly id?: number;
      readonly vlan_filtering?: number;
      readonly mode?: string;
      readonly xmit_hash_policy?: string;
      readonly primary?: string;
      readonly ad_lacp_rate?: string;
    };
  };
  readonly addr_info?: readonly {
    readonly family: 'inet' | 'inet6';
    readonly local: string;
    readonly prefixlen: number;
    readonly scope: string;
    /** True if assigned by DHCP or a router advertisement. */
    readonly dynamic?: boolean;
  }[];
}

/** An entry in the output of `ip -json route`. */
export interface KernelRoute {
  readonly dst: string;
  readonly gateway?: string;
  readonly dev: string;
  readonly protocol?: string;
}

const loopbackConfig = 'auto lo\niface lo inet loopback\n';
const types: Readonly<Record<string, InterfaceFields['type']>> = {
  bridge: 'bridge',
  bond: 'bond',
  vlan: 'vlan',
};

/** Returns the text for /etc/network/interfaces. Existing definitions in `present` are preserved. */
export function configurationOf(
  present: string,
  links: readonly KernelLink[],
  routes: readonly KernelRoute[],
): string {
  const file = InterfacesFile.parse(present.trim() === '' ? loopbackConfig : present);
  const all = links.filter(isHostInterface);
  const chosen = all.filter((link) => !isExternallyManagedBridge(link, all));
  for (const link of chosen.filter(({ ifname }) => file.ifaces(ifname).length === 0)) {
    addInterface(file, link.ifname, fieldsOf(link, chosen, routes));
    const [stanza] = file.ifaces(link.ifname);
    if (stanza && link.linkinfo?.info_data?.ad_lacp_rate === 'fast')
      file.setValues(stanza, 'bond-lacp-rate', ['1']);
    const more = addressesOf(link, 'inet').slice(1);
    if (stanza && more.length > 0)
      file.setValues(stanza, 'address', [...file.values(stanza, 'address'), ...more.map(({ cidr }) => cidr)]);
    const staticRoutes = routes.filter(
      ({ dev, dst, gateway, protocol }) =>
        dev === link.ifname && dst !== 'default' && gateway && protocol !== 'dhcp' && protocol !== 'ra',
    );
    if (stanza && staticRoutes.length > 0)
      file.setValues(
        stanza,
        'up',
        staticRoutes.map(
          ({ dst, gateway = '' }) => `ip route replace ${dst} via ${gateway} dev ${link.ifname}`,
        ),
      );
  }
  return file.toString();
}

/**
 * Returns true for physical interfaces, bridges, bonds and VLANs. Guest devices, tunnels and loopback are
 * managed elsewhere.
 */
const isHostInterface = ({ link_type: type, linkinfo, ifname }: KernelLink): boolean =>
  type === 'ether' &&
  (linkinfo?.info_kind === undefined || linkinfo.info_kind in types || isNodeVeth(ifname, linkinfo));

/** Returns true for a veth that belongs to the node rather than a guest. */
const isNodeVeth = (name: string, linkinfo: KernelLink['linkinfo']): boolean =>
  linkinfo?.info_kind === 'veth' && !/^veth/.test(name);

/**
 * Returns true for a bridge without host ports. Docker, libvirt and the NAT network create such bridges
 * themselves.
 */
const isExternallyManagedBridge = ({ ifname, linkinfo }: KernelLink, all: readonly KernelLink[]): boolean =>
  linkinfo?.info_kind === 'bridge' && !all.some(({ master }) => master === ifname);

function addressesOf(
  { addr_info: addresses = [] }: KernelLink,
  family: 'inet' | 'inet6',
): { cidr: string; dynamic: boolean }[] {
  return addresses
    .filter((info) => info.family === family && info.scope === 'global')
    .map(({ local, prefixlen, dynamic = false }) => ({ cidr: `${local}/${prefixlen}`, dynamic }));
}

function fieldsOf(
  link: KernelLink,
  all: readonly KernelLink[],
  routes: readonly KernelRoute[],
): InterfaceFields {
  const { ifname, linkinfo, mtu } = link;
  const data = linkinfo?.info_data ?? {};
  // In a container, a VLAN's parent device may be in the host's namespace.
  const hasVisibleParent = linkinfo?.info_kind !== 'vlan' || link.link !== undefined;
  const type = (hasVisibleParent ? types[linkinfo?.info_kind ?? ''] : undefined) ?? 'eth';
  const ports = all.filter(({ master }) => master === ifname).map((port) => port.ifname);
  const [v4] = addressesOf(link, 'inet');
  const [v6] = addressesOf(link, 'inet6');
  const gateway = (six: boolean) =>
    routes.find(
      ({ dst, dev, gateway: via }) =>
        dst === 'default' && dev === ifname && via !== undefined && via.includes(':') === six,
    )?.gateway;
  const [gatewayV4, gatewayV6] = [gateway(false), gateway(true)];
  return {
    type,
    autostart: link.master === undefined || type !== 'eth',
    ...(mtu === 1500 ? {} : { mtu }),
    ...(v4?.dynamic
      ? { method: 'dhcp' }
      : v4
        ? { cidr: v4.cidr, ...(gatewayV4 ? { gateway: gatewayV4 } : {}) }
        : {}),
    ...(v6?.dynamic
      ? { method6: 'auto' }
      : v6
        ? { cidr6: v6.cidr, ...(gatewayV6 ? { gateway6: gatewayV6 } : {}) }
        : {}),
    ...(type === 'bridge'
      ? { bridge_ports: ports.join(' '), bridge_vlan_aware: data.vlan_filtering === 1 }
      : {}),
    ...(type === 'bond'
      ? {
          slaves: ports.join(' '),
          bond_mode: data.mode as NonNullable<InterfaceFields['bond_mode']>,
          ...(data.primary ? { 'bond-primary': data.primary } : {}),
          ...(/^layer(2|2\+3|3\+4)$/.test(data.xmit_hash_policy ?? '')
            ? { bond_xmit_hash_policy: data.xmit_hash_policy as 'layer2' }
            : {}),
        }
      : {}),
    ...(type === 'vlan' ? { 'vlan-raw-device': link.link ?? '', 'vlan-id': data.id ?? 0 } : {}),
  };
}
