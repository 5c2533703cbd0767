/** The options of SDN controllers, fabrics, prefix lists and route maps, with the keys of Proxmox VE. */
import { PropertyString } from '../property-string.ts';
import { Enum, Format, type TObject, Type } from '../types.ts';
import { FabricId, optionalFlag, optionalFormat, optionalInteger, type TypeOptions } from './networks.ts';

const Optional = Type.Optional;
const optionalPattern = (pattern: string, description: string) =>
  Optional(Type.String({ pattern, description }));
const repeated = (fields: TObject, description: string) =>
  Optional(Type.Array(PropertyString(fields), { description }));

const filterName = '[a-zA-Z0-9][\\w-]{0,31}';
export const PrefixListId = (description = 'Name of the prefix list.') =>
  Type.String({ pattern: filterName, description });
export const RouteMapId = (description = 'Name of the route map.') =>
  Type.String({ pattern: filterName, description });

const asn = optionalInteger(1, 2 ** 32 - 1, 'Autonomous system number.');
const routeMapIn = Optional(RouteMapId('Route map for received routes.'));
const routeMapOut = Optional(RouteMapId('Route map for announced routes.'));

export const controllerTypes = ['evpn', 'bgp', 'isis'] as const;
export type ControllerType = (typeof controllerTypes)[number];

export const controllerFields = {
  asn,
  peers: optionalFormat('ip-list', 'Addresses of the BGP peers.'),
  fabric: Optional(FabricId()),
  node: optionalFormat('pve-node', 'Node of a BGP or IS-IS controller.'),
  nodes: optionalFormat('pve-node-list', 'Nodes of an EVPN controller. By default, all nodes.'),
  'bgp-mode': Optional(Enum(['auto', 'external', 'internal'], { description: 'Type of the BGP sessions.' })),
  'peer-group-name': optionalFormat('pve-configid', 'Name of the peer group. By default, VTEP.'),
  'route-map-in': routeMapIn,
  'route-map-out': routeMapOut,
  ebgp: optionalFlag('The peers are in other autonomous systems.'),
  'ebgp-multihop': optionalInteger(1, 255, 'Maximum number of hops to a peer.'),
  'bgp-multipath-as-path-relax': optionalFlag('Balance traffic across different AS paths of equal length.'),
  loopback: optionalFormat('pve-bridge-id', 'Interface that has the source address.'),
  'isis-domain': optionalPattern('[\\w.-]{1,64}', 'Name of the IS-IS domain.'),
  'isis-ifaces': optionalFormat('pve-iface-list', 'Interfaces that use IS-IS.'),
  'isis-net': optionalPattern(
    '[a-fA-F0-9]{2}(\\.[a-fA-F0-9]{4}){3,9}\\.[a-fA-F0-9]{2}',
    'Network entity title.',
  ),
};

export const controllerOptions: Readonly<Record<ControllerType, TypeOptions<keyof typeof controllerFields>>> =
  {
    evpn: {
      required: ['asn'],
      optional: ['peers', 'fabric', 'nodes', 'bgp-mode', 'peer-group-name', 'route-map-in', 'route-map-out'],
    },
    bgp: {
      required: ['node', 'asn', 'peers'],
      optional: [
        'ebgp',
        'ebgp-multihop',
        'bgp-multipath-as-path-relax',
        'loopback',
        'route-map-in',
        'route-map-out',
      ],
    },
    isis: { required: ['node', 'isis-domain', 'isis-ifaces', 'isis-net'], optional: ['loopback'] },
  };

export const fabricProtocols = ['openfabric', 'ospf', 'bgp', 'wireguard'] as const;
export type FabricProtocol = (typeof fabricProtocols)[number];

export const redistributeFields = Type.Object({
  source: Enum(['bgp', 'connected', 'kernel', 'ospf', 'static']),
  metric: optionalInteger(0, 2 ** 32 - 1, 'Metric of the routes.'),
  'route-map': Optional(RouteMapId()),
});

export const fabricFields = {
  ip_prefix: optionalFormat('CIDRv4', 'Network of the IPv4 addresses of the nodes.'),
  ip6_prefix: optionalFormat('CIDRv6', 'Network of the IPv6 addresses of the nodes.'),
  area: optionalPattern('\\d{1,10}|\\d{1,3}(\\.\\d{1,3}){3}', 'OSPF area, as a number or an IPv4 address.'),
  hello_interval: optionalInteger(1, 600, 'Seconds between hello packets.'),
  csnp_interval: optionalInteger(1, 600, 'Seconds between summaries of the link state.'),
  persistent_keepalive: optionalInteger(0, 65535, 'Seconds between WireGuard keepalive packets.'),
  redistribute: repeated(redistributeFields, 'Other routes to announce.'),
  route_filter: Optional(PrefixListId('Prefix list that selects the routes to install.')),
  route_map_in: routeMapIn,
  route_map_out: routeMapOut,
  bfd: optionalFlag('Detect failed links with BFD.'),
};

export const fabricOptions: Readonly<Record<FabricProtocol, TypeOptions<keyof typeof fabricFields>>> = {
  openfabric: {
    required: [],
    optional: ['ip_prefix', 'ip6_prefix', 'hello_interval', 'csnp_interval', 'route_filter'],
  },
  ospf: { required: ['ip_prefix', 'area'], optional: ['redistribute', 'route_filter'] },
  bgp: {
    required: [],
    optional: [
      'ip_prefix',
      'ip6_prefix',
      'redistribute',
      'route_filter',
      'route_map_in',
      'route_map_out',
      'bfd',
    ],
  },
  wireguard: { required: [], optional: ['ip_prefix', 'ip6_prefix', 'persistent_keepalive'] },
};

const interfaceName = Type.String({ pattern: '[a-zA-Z0-9][\\w.-]{0,14}' });
const publicKey = optionalPattern('[A-Za-z0-9+/]{43}=', 'WireGuard public key.');
const endpoint = optionalPattern('[\\w.:\\[\\]-]{1,260}', 'Address at which WireGuard peers connect.');

export const fabricInterfaceFields = Type.Object({
  name: interfaceName,
  ip: Optional(Format('CIDRv4')),
  ip6: Optional(Format('CIDRv6')),
  hello_multiplier: optionalInteger(2, 100, 'Missed hello packets after which an OpenFabric link is down.'),
  network_type: Optional(Enum(['broadcast', 'non-broadcast', 'point-to-multipoint', 'point-to-point'])),
  listen_port: optionalInteger(1, 65535, 'UDP port of WireGuard.'),
  public_key: publicKey,
  ip6_ll: optionalFlag('Give the WireGuard interface a link-local address.'),
});

export const wireguardPeerFields = Type.Object({
  type: Enum(['internal', 'external']),
  node: Format('pve-node'),
  iface: interfaceName,
  node_iface: Optional(interfaceName),
  endpoint,
  allowed_ips: Optional(Format('CIDR-list')),
  skip_route_generation: Optional(Type.Boolean()),
});

export const fabricNodeFields = {
  ip: optionalFormat('ipv4', 'IPv4 address of the node in the fabric.'),
  ip6: optionalFormat('ipv6', 'IPv6 address of the node in the fabric.'),
  interfaces: repeated(fabricInterfaceFields, 'Interfaces that belong to the fabric.'),
  role: Optional(Enum(['internal', 'external'], { description: 'Whether it is a node of this cluster.' })),
  asn,
  endpoint,
  public_key: publicKey,
  allowed_ips: Optional(
    Type.Array(Format('CIDR'), { description: 'Networks that are routed to this node.' }),
  ),
  peers: repeated(wireguardPeerFields, 'WireGuard peers.'),
};

export const fabricNodeOptions: Readonly<Record<FabricProtocol, TypeOptions<keyof typeof fabricNodeFields>>> =
  {
    openfabric: { required: [], optional: ['ip', 'ip6', 'interfaces'] },
    ospf: { required: ['ip'], optional: ['interfaces'] },
    bgp: { required: [], optional: ['ip', 'ip6', 'interfaces', 'role', 'asn'] },
    wireguard: {
      required: [],
      optional: ['ip', 'ip6', 'interfaces', 'role', 'endpoint', 'public_key', 'allowed_ips', 'peers'],
    },
  };

export const FilterAction = () => Enum(['permit', 'deny'], { description: 'Action for matching routes.' });

export const prefixEntryFields = Type.Object({
  action: FilterAction(),
  prefix: Format('CIDR', { description: 'Network to match.' }),
  ge: optionalInteger(0, 128, 'Minimum prefix length.'),
  le: optionalInteger(0, 128, 'Maximum prefix length.'),
  seq: optionalInteger(1, 2 ** 32 - 1, 'Sequence number. By default, the entry is added at the end.'),
});
export const prefixListFields = { entries: repeated(prefixEntryFields, 'Entries of the list.') };

const value = Optional(Type.String({ pattern: '[\\w.:+-]{1,64}' }));

export const routeMatchFields = Type.Object({
  key: Enum([
    'route-type',
    'vni',
    'ip-address-prefix-list',
    'ip6-address-prefix-list',
    'ip-next-hop-prefix-list',
    'ip6-next-hop-prefix-list',
    'ip-next-hop-address',
    'ip6-next-hop-address',
    'metric',
    'local-preference',
    'peer',
    'tag',
  ]),
  value,
});
export const routeSetFields = Type.Object({
  key: Enum([
    'ip-next-hop-peer-address',
    'ip-next-hop',
    'ip-next-hop-unchanged',
    'ip6-next-hop-peer-address',
    'ip6-next-hop-prefer-global',
    'ip6-next-hop',
    'local-preference',
    'tag',
    'weight',
    'metric',
    'src',
  ]),
  value,
});
export const routeExitFields = Type.Object({
  key: Enum(['on-match-goto', 'on-match-next', 'continue']),
  value: optionalInteger(0, 65535, 'Entry at which to continue.'),
});

export const routeMapFields = {
  action: Optional(FilterAction()),
  match: repeated(routeMatchFields, 'Conditions that a route must meet.'),
  set: repeated(routeSetFields, 'Changes to matching routes.'),
  call: Optional(RouteMapId('Route map to call for matching routes.')),
  'exit-action': Optional(PropertyString(routeExitFields, { description: 'How to continue after a match.' })),
};
