/**
 * The input and output of the SDN compiler. A plan is the complete SDN state of one node. It is stored as JSON, so
 * that the node can restore it without the cluster, and must therefore stay readable by later versions.
 */
import type { AnyText } from '@ryokan/api/text.ts';
import type { VlanIdentity } from '../../bridge.ts';

/** An interface of the node that the SDN configuration does not create. */
export interface HostLink {
  readonly name: string;
  readonly kind: 'bridge' | 'vlan-aware-bridge' | 'ovs-bridge' | 'other';
  readonly mtu: number;
  /** In CIDR notation, without link-local addresses. */
  readonly addresses: readonly string[];
  /** The ports of a bridge that lead to the physical network. */
  readonly uplinks: readonly string[];
  /** The VLANs in which a VLAN-aware bridge itself is untagged. */
  readonly untaggedVlans?: readonly number[] | undefined;
  /** The ranges of VLANs that the uplinks of a VLAN-aware bridge carry. */
  readonly uplinkVlans?: readonly (readonly [first: number, last: number])[] | undefined;
  readonly vlan?: VlanIdentity | undefined;
}

export interface HostFacts {
  readonly node: string;
  readonly links: readonly HostLink[];
  /** The kernel's route to each peer of a zone or controller. A peer without a route is missing. */
  readonly routes: Readonly<Record<string, { readonly device: string; readonly source: string }>>;
  /** A cluster address of each node. All have the same IP version. */
  readonly clusterPeers?: Readonly<Record<string, string>>;
  /** The text of /etc/frr/frr.conf.local. */
  readonly localFrrConfig?: string | undefined;
  /** Private keys by public key. */
  readonly wireguardKeys?: Readonly<Record<string, string>>;
}

/** An `iface` stanza. Stanzas with the same name are merged. */
export interface PlannedInterface {
  readonly name: string;
  /** Follows the name, as in `inet static`. Stanzas with different methods stay separate. */
  readonly method?: string;
  /** Lines such as `bridge_stp off`. */
  readonly options: readonly string[];
  /** Set if the stanza only adds options to an interface of the host. */
  readonly extendsHost?: boolean;
  /**
   * Set for the bridge of a VLAN, which guests with that tag share. vlan-bridge.ts creates and removes it. It is not
   * in the interfaces file, because ifupdown2 would delete it together with the VNet.
   */
  readonly sharedVlan?: { readonly bridge: string; readonly tag: number };
}

/** A subnet that this node routes. */
export interface PlannedSubnet {
  readonly cidr: string;
  readonly gateway?: string | undefined;
  /** Whether this node translates the source address of packets that leave the zone. */
  readonly snat: boolean;
  /** The first and last address for devices without a reservation. */
  readonly leaseRange?: readonly [first: string, last: string] | undefined;
  /** The DNS domain of the guests, if one is configured. */
  readonly domain?: string | undefined;
  readonly dnsServer?: string | undefined;
}

export interface PlannedVnet {
  readonly name: string;
  readonly zone: string;
  /** How frames reach the other nodes. VNets are probed unless this is `none`. */
  readonly transport: 'none' | 'vlan' | 'vxlan';
  readonly tag?: number | undefined;
  readonly mtu: number;
  readonly isolatePorts: boolean;
  /** Empty in zones that only switch frames. */
  readonly subnets: readonly PlannedSubnet[];
  readonly dhcp: boolean;
  /** Set if all nodes have the same gateway. The frames of the node itself must not pass this port. */
  readonly anycastTunnel?: string | undefined;
  /** The NAT bridge exists on one node, and its guests may use the services of all nodes. */
  readonly isNatBridge?: boolean | undefined;
  /** The VRF device, and the other devices on which routed packets of the zone arrive. */
  readonly vrf?: { readonly name: string; readonly devices: readonly string[] } | undefined;
}

/** Traffic between nodes that the node's firewall must let pass. */
export interface PeerTraffic {
  readonly protocol: 'tcp' | 'udp' | 'ospf';
  readonly port?: number;
  /** Addresses or networks. If omitted, any address matches. */
  readonly peers?: readonly string[];
  readonly interfaces?: readonly string[];
  /** VXLAN has no authentication, so packets with these VNIs are dropped unless they come from `peers`. */
  readonly vnis?: readonly number[];
  /** True if packets with these VNIs may leave only through WireGuard. */
  readonly isEncrypted?: boolean;
}

/** The reason why a zone or fabric cannot be set up on this node. */
export interface PlanProblem {
  readonly zone: string;
  readonly text: AnyText;
  /** With `warning`, the zone is set up nevertheless. */
  readonly kind?: 'warning';
}

export interface NodePlan {
  readonly interfaces: readonly PlannedInterface[];
  readonly vnets: readonly PlannedVnet[];
  readonly peerTraffic: readonly PeerTraffic[];
  /** Configuration files of routing services by name, such as `frr.conf`. */
  readonly files: Readonly<Record<string, string>>;
  readonly problems: readonly PlanProblem[];
}

/** What one zone, or the routing configuration, adds to the plan. */
export type PlanPart = Partial<NodePlan>;

export const mergeParts = (parts: readonly PlanPart[]): NodePlan => ({
  interfaces: parts.flatMap((part) => part.interfaces ?? []),
  vnets: parts.flatMap((part) => part.vnets ?? []),
  peerTraffic: parts.flatMap((part) => part.peerTraffic ?? []),
  files: Object.fromEntries(parts.flatMap((part) => Object.entries(part.files ?? {}))),
  problems: parts.flatMap((part) => part.problems ?? []),
});

/** The name and addresses of one network device. Without an address, the device gets one from the lease range. */
export interface DhcpReservation {
  /** A second name of the device. See `NatName`. */
  readonly formerName?: string | undefined;
  readonly mac: string;
  readonly ip4?: string | undefined;
  readonly ip6?: string | undefined;
  readonly hostname?: string | undefined;
  /** The guest is also connected to another network. */
  readonly isMultihomed?: boolean | undefined;
}

/** Starts the name of a WireGuard interface's configuration in the files of a plan. The text contains the private key. */
export const wireguardFilePrefix = 'wireguard/';

/** The device groups with which the bridges of VNets are labeled. See runtime/vnet-group.ts. */
export const vnetGroups = { open: '23808', isolating: '23809' } as const;
