/** Describes how each kind of SDN object is stored. */
import {
  ControllerId,
  DnsId,
  dnsFields,
  FabricId,
  IpamId,
  ipamFields,
  ipamOptions,
  SubnetId,
  subnetFields,
  type TypeOptions,
  VnetId,
  vnetFields,
  ZoneId,
  zoneFields,
  zoneOptions,
} from '@ryokan/api/schema/sdn/networks.ts';
import {
  controllerFields,
  controllerOptions,
  fabricFields,
  fabricNodeFields,
  fabricNodeOptions,
  fabricOptions,
  PrefixListId,
  prefixListFields,
  routeMapFields,
} from '@ryokan/api/schema/sdn/routing.ts';
import { type TSchema, Type } from '@ryokan/api/schema/types.ts';
import { catalog } from '../../../config-store/catalog/catalog.ts';
import type { PendingConfig, SdnObject } from '../model.ts';

export type KindName = keyof PendingConfig;
type Fields = Readonly<Record<string, TSchema>>;

export interface Kind {
  /** The name in messages. Clients match on it, so it is not translated. */
  readonly label: string;
  readonly path: string;
  /** The key in the running configuration. A kind without one takes effect without an apply. */
  readonly runningKey?:
    | 'zones'
    | 'vnets'
    | 'subnets'
    | 'controllers'
    | 'fabrics'
    | 'prefix-lists'
    | 'route-maps';
  readonly id: TSchema;
  readonly fields: Fields;
  readonly types: Readonly<Record<string, TypeOptions>>;
  /** Selects the sections of this kind in a file that two kinds share. */
  readonly owns?: (type: string) => boolean;
  /** Returns the properties that are encoded in the header. */
  readonly derive?: (header: SdnObject) => Readonly<Record<string, unknown>>;
}

const oneType = (type: string, fields: Fields, ...required: string[]) => ({
  fields,
  types: { [type]: { required, optional: Object.keys(fields) } },
});

const withSuffix = (types: Kind['types'], suffix: string): Kind['types'] =>
  Object.fromEntries(Object.entries(types).map(([type, options]) => [`${type}${suffix}`, options]));

/** Only the server sets an `internal` option. This one limits the addresses that `url` may resolve to. */
const reach = { 'url-reach': Type.String({ internal: true }) };

export const kinds: Readonly<Record<KindName, Kind>> = {
  zones: {
    label: 'zone',
    path: catalog.sdnZones.path(),
    runningKey: 'zones',
    id: ZoneId(),
    fields: zoneFields,
    types: zoneOptions,
  },
  vnets: {
    label: 'vnet',
    path: catalog.sdnVnets.path(),
    runningKey: 'vnets',
    id: VnetId(),
    ...oneType('vnet', vnetFields, 'zone'),
  },
  subnets: {
    label: 'subnet',
    path: catalog.sdnSubnets.path(),
    runningKey: 'subnets',
    id: SubnetId(),
    ...oneType('subnet', { vnet: VnetId(), ...subnetFields }, 'vnet'),
    derive({ id }) {
      const [zone, network, prefix] = id.split('-');
      return { zone, cidr: `${network}/${prefix}` };
    },
  },
  controllers: {
    label: 'controller',
    path: catalog.sdnControllers.path(),
    runningKey: 'controllers',
    id: ControllerId(),
    fields: controllerFields,
    types: controllerOptions,
  },
  fabrics: {
    label: 'fabric',
    path: catalog.sdnFabrics.path(),
    runningKey: 'fabrics',
    id: FabricId(),
    fields: fabricFields,
    types: withSuffix(fabricOptions, '_fabric'),
    owns: (type) => !type.endsWith('_node'),
    derive: ({ type }) => ({ protocol: type.split('_')[0] }),
  },
  fabricNodes: {
    label: 'fabric node',
    path: catalog.sdnFabrics.path(),
    runningKey: 'fabrics',
    id: Type.String({ pattern: '[a-zA-Z0-9-]+_[a-zA-Z0-9-]+' }),
    fields: fabricNodeFields,
    types: withSuffix(fabricNodeOptions, '_node'),
    owns: (type) => type.endsWith('_node'),
    derive: ({ id, type }) => ({
      protocol: type.split('_')[0],
      fabric_id: id.split('_')[0],
      node_id: id.split('_')[1],
    }),
  },
  prefixLists: {
    label: 'prefix list',
    path: catalog.sdnPrefixLists.path(),
    runningKey: 'prefix-lists',
    id: PrefixListId(),
    ...oneType('prefix-list', prefixListFields),
  },
  routeMaps: {
    label: 'route map entry',
    path: catalog.sdnRouteMaps.path(),
    runningKey: 'route-maps',
    id: Type.String({ pattern: '[\\w-]{1,32}_\\d{1,5}' }),
    ...oneType('route-map-entry', routeMapFields, 'action'),
    derive: ({ id }) => ({
      'route-map-id': id.slice(0, id.lastIndexOf('_')),
      order: Number(id.split('_').at(-1)),
    }),
  },
  ipams: {
    label: 'ipam',
    path: catalog.sdnIpams.path(),
    id: IpamId(),
    fields: { ...ipamFields, ...reach },
    types: ipamOptions,
  },
  dns: {
    label: 'dns',
    path: catalog.sdnDns.path(),
    id: DnsId(),
    ...oneType('powerdns', { ...dnsFields, ...reach }, 'url', 'key'),
  },
};

export const kindNames = Object.keys(kinds) as KindName[];
