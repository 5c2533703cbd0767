/** The state that a node's controllers, fabrics and EVPN zones share while they are compiled. */

import { createHash } from 'node:crypto';
import { bfdPorts, bgpPort } from '../../../host/net/ports.ts';
import type { HostFacts, PeerTraffic } from '../compiler/plan.ts';
import {
  type Controller,
  type FabricNode,
  isOnNode,
  type SdnConfig,
  type Subnet,
  type Vnet,
} from '../model.ts';
import { FrrBlock, familyOf, ipv4 } from './frr-config.ts';

interface PeerGroup {
  readonly name: string;
  /** The AS number that the peers see. */
  readonly asn: number;
  readonly isExternal: boolean;
  readonly peers: readonly string[];
  readonly options: readonly (string | false | 0 | undefined)[];
}

export class Router {
  readonly frr = new FrrBlock();
  readonly controllers: readonly Controller[];
  readonly memberships: readonly FabricNode[];
  /** FRR has one AS number for each VRF. Peer groups that need another one use `local-as`. */
  readonly asn: number;
  readonly vnetsByZone: ReadonlyMap<string, readonly Vnet[]>;
  readonly subnetsByZone: ReadonlyMap<string, readonly Subnet[]>;
  private id: string | undefined;
  private readonly neighbors = new Set<string>();
  private readonly sequences = new Map<string, number>();

  constructor(
    readonly config: SdnConfig,
    readonly facts: HostFacts,
  ) {
    this.vnetsByZone = Map.groupBy(config.vnets, ({ zone }) => zone);
    this.subnetsByZone = Map.groupBy(config.subnets, ({ zone }) => zone);
    this.controllers = config.controllers.filter((controller) =>
      controller.type === 'evpn' ? isOnNode(controller, facts.node) : controller.node === facts.node,
    );
    this.memberships = config.fabricNodes.filter(
      ({ node_id, role }) => node_id === facts.node && role !== 'external',
    );
    const evpn =
      this.controllers.find((other) => other['bgp-mode'] === 'internal') ?? this.controller('evpn');
    this.asn = evpn ? this.sessionAsn(evpn) : (this.underlayAsn() ?? 0);
  }

  controller(type: Controller['type']): Controller | undefined {
    return this.controllers.find((controller) => controller.type === type);
  }

  private underlayAsn(): number | undefined {
    return this.controller('bgp')?.asn ?? this.memberships.find(({ asn }) => asn)?.asn;
  }

  /** Returns this node's AS number in the sessions of an EVPN controller. */
  sessionAsn({ asn = 0, 'bgp-mode': mode }: Controller): number {
    if (mode === 'internal') return asn;
    return (mode === 'external' ? this.underlayAsn() : this.controller('bgp')?.asn) ?? asn;
  }

  /** Returns a BGP instance. The address in the first call determines the router ID. */
  bgp(address: string, vrf?: string): FrrBlock {
    this.id ??= routerId(address);
    return this.frr
      .block(`router bgp ${this.asn}${vrf ? ` vrf ${vrf}` : ''}`)
      .add(`bgp router-id ${this.id}`, !vrf && 'no bgp default ipv4-unicast', !vrf && 'coalesce-time 1000');
  }

  /** Returns the neighbors to activate: the group, and those of its peers that already belong to another group. */
  addPeerGroup(address: string, { name, asn, isExternal, peers, options }: PeerGroup): string[] {
    const shared = peers.filter((peer) => this.neighbors.has(peer));
    const settings = [
      'peer-group',
      `remote-as ${isExternal ? 'external' : asn}`,
      asn !== this.asn && `local-as ${asn} no-prepend replace-as`,
      ...options,
    ];
    this.bgp(address).add(
      ...settings.map((setting) => setting && `neighbor ${name} ${setting}`),
      ...peers.map((peer) => !shared.includes(peer) && `neighbor ${peer} peer-group ${name}`),
    );
    for (const peer of peers) this.neighbors.add(peer);
    return [name, ...shared];
  }

  routeMapLength(name: string): number {
    return this.sequences.get(name) ?? 0;
  }

  /** Appends an entry to a generated route map. */
  routeMap(name: string, action: 'permit' | 'deny'): FrrBlock {
    const sequence = this.routeMapLength(name) + 1;
    this.sequences.set(name, sequence);
    return this.frr.block(`route-map ${name} ${action} ${sequence}`);
  }

  /** Installs the protocol's routes that match the prefix list, or all of them, with `address` as their source. */
  setSource(protocol: string, address: string, prefixList?: string): void {
    const { ip, suffix } = familyOf(address);
    // Local files from Proxmox VE refer to the name that it uses for a BGP controller.
    const isOfController =
      protocol === 'bgp' && familyOf(address) === ipv4 && this.controller('bgp')?.loopback;
    const name = isOfController ? 'correct_src' : `pve_${protocol}${suffix}`;
    this.routeMap(name, 'permit').add(
      prefixList && `match ${ip} address prefix-list ${prefixList}`,
      `set src ${address}`,
    );
    // BGP also carries the routes of controllers and exit nodes.
    if (protocol === 'bgp') this.frr.block(`route-map ${name} permit 65535`);
    this.frr.add(`${ip} protocol ${protocol} route-map ${name}`);
  }
}

/** A router ID has the form of an IPv4 address, even on a node without one. */
export const routerId = (address: string): string =>
  familyOf(address) === ipv4
    ? address
    : `10.${createHash('sha256').update(address).digest().subarray(0, 3).join('.')}`;

/** BGP, and BFD over one or several hops. */
export const bgpTraffic = (from: Pick<PeerTraffic, 'peers' | 'interfaces'>): PeerTraffic[] => [
  { protocol: 'tcp', port: bgpPort, ...from },
  ...bfdPorts.map((port): PeerTraffic => ({ protocol: 'udp', port, ...from })),
];
