/** Describes each kind of SDN object for the shared table and dialog. The API schemas supply the options. */
import type { Method } from '@ryokan/api/method.ts';
import { sdnDns, sdnIpams } from '@ryokan/api/methods/sdn/addresses.ts';
import { sdnSubnets, sdnVnets, sdnZones } from '@ryokan/api/methods/sdn/networks.ts';
import {
  sdnControllers,
  sdnFabricNodes,
  sdnFabrics,
  sdnPrefixLists,
  sdnRouteMapEntries,
} from '@ryokan/api/methods/sdn/routing.ts';
import { ipamOptions, subnetFields, type TypeOptions, zoneOptions } from '@ryokan/api/schema/sdn/networks.ts';
import { controllerOptions, fabricNodeOptions, fabricOptions } from '@ryokan/api/schema/sdn/routing.ts';
import type { Inputs } from '../../../forms/core/edit-request.ts';
import type { PlainKey } from '../../../i18n/index.ts';

export interface Kind {
  readonly title: PlainKey;
  readonly add: PlainKey;
  readonly about: PlainKey;
  readonly methods: Readonly<Record<'list' | 'create' | 'update' | 'remove', Method>>;
  /** The parameters that identify an object. */
  readonly keys: readonly string[];
  /** The parameter that selects the entry of `options`. A kind without types has the entry ''. */
  readonly typeKey?: string;
  readonly options: Readonly<Record<string, TypeOptions>>;
  readonly columns: readonly string[];
  readonly defaults?: Inputs;
  /** The ACL path of an object, below /sdn. */
  readonly aclPath: (row: Inputs) => string;
}

export const zones: Kind = {
  title: 'sdn.zones',
  add: 'sdn.addZone',
  about: 'sdn.aboutZones',
  methods: sdnZones,
  keys: ['zone'],
  typeKey: 'type',
  options: zoneOptions,
  columns: ['type', 'nodes', 'mtu'],
  defaults: { type: 'simple', ipam: 'pve' },
  aclPath: ({ zone }) => `zones/${zone}`,
};

export const vnets: Kind = {
  title: 'sdn.vnets',
  add: 'sdn.addVnet',
  about: 'sdn.aboutVnets',
  methods: sdnVnets,
  keys: ['vnet'],
  options: { '': { required: ['zone'], optional: ['tag', 'alias', 'vlanaware', 'isolate-ports'] } },
  columns: ['zone', 'tag', 'alias'],
  aclPath: ({ zone, vnet }) => `zones/${zone}/${vnet}`,
};

export const subnets: Kind = {
  title: 'sdn.subnets',
  add: 'sdn.addSubnet',
  about: 'sdn.aboutSubnets',
  methods: sdnSubnets,
  keys: ['subnet'],
  options: { '': { required: [], optional: Object.keys(subnetFields) } },
  columns: ['gateway', 'snat'],
  aclPath: vnets.aclPath,
};

export const controllers: Kind = {
  title: 'sdn.controllers',
  add: 'sdn.addController',
  about: 'sdn.aboutControllers',
  methods: sdnControllers,
  keys: ['controller'],
  typeKey: 'type',
  options: controllerOptions,
  columns: ['type', 'asn', 'peers'],
  defaults: { type: 'evpn', asn: 65000 },
  aclPath: () => 'controllers',
};

export const fabrics: Kind = {
  title: 'sdn.fabrics',
  add: 'sdn.addFabric',
  about: 'sdn.aboutFabrics',
  methods: sdnFabrics,
  keys: ['id'],
  typeKey: 'protocol',
  options: fabricOptions,
  columns: ['protocol', 'ip_prefix'],
  defaults: { protocol: 'openfabric' },
  aclPath: ({ id }) => `fabrics/${id}`,
};

export const fabricNodes: Kind = {
  title: 'word.nodes',
  add: 'sdn.addNode',
  about: 'sdn.aboutNodes',
  methods: sdnFabricNodes,
  keys: ['node_id'],
  typeKey: 'protocol',
  options: fabricNodeOptions,
  columns: ['ip', 'ip6'],
  aclPath: ({ fabric_id }) => `fabrics/${fabric_id}`,
};

export const prefixLists: Kind = {
  title: 'sdn.prefixLists',
  add: 'sdn.addPrefixList',
  about: 'sdn.aboutPrefixLists',
  methods: sdnPrefixLists,
  keys: ['id'],
  options: { '': { required: [], optional: ['entries'] } },
  columns: ['entries'],
  aclPath: ({ id }) => `prefix-lists/${id}`,
};

export const routeMaps: Kind = {
  title: 'sdn.routeMaps',
  add: 'sdn.addRouteMap',
  about: 'sdn.aboutRouteMaps',
  methods: sdnRouteMapEntries,
  keys: ['route-map-id', 'order'],
  options: { '': { required: ['action'], optional: ['match', 'set', 'call', 'exit-action'] } },
  columns: ['action', 'match'],
  defaults: { action: 'permit', order: 10 },
  aclPath: (row) => `route-maps/${row['route-map-id']}`,
};

export const ipams: Kind = {
  title: 'sdn.ipam',
  add: 'sdn.addIpam',
  about: 'sdn.aboutIpams',
  methods: sdnIpams,
  keys: ['ipam'],
  typeKey: 'type',
  options: ipamOptions,
  columns: ['type', 'url'],
  defaults: { type: 'netbox' },
  aclPath: () => 'ipams',
};

export const dnsServers: Kind = {
  title: 'word.dnsServers',
  add: 'sdn.addDns',
  about: 'sdn.aboutDns',
  methods: sdnDns,
  keys: ['dns'],
  typeKey: 'type',
  options: { powerdns: { required: ['url', 'key'], optional: ['ttl', 'fingerprint'] } },
  columns: ['type', 'url'],
  defaults: { type: 'powerdns' },
  aclPath: () => 'dns',
};

/** The options that name another object. */
export const references: Readonly<Record<string, Kind>> = {
  zone: zones,
  controller: controllers,
  fabric: fabrics,
  ipam: ipams,
  dns: dnsServers,
  reversedns: dnsServers,
  route_filter: prefixLists,
  'route-map-in': routeMaps,
  'route-map-out': routeMaps,
  route_map_in: routeMaps,
  route_map_out: routeMaps,
  call: routeMaps,
};

export const nameOf = ({ keys }: Kind, row: Inputs): string =>
  String(row.cidr ?? keys.map((key) => row[key]).join(' '));
