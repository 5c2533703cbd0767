/** SDN zones, VNets and subnets. Changes are pending until they are applied. */
import {
  dhcpRangeFields,
  SubnetId,
  subnetFields,
  VnetId,
  vnetFields,
  ZoneId,
  zoneFields,
  zoneTypes,
} from '../../schema/sdn/networks.ts';
import { Enum, Format, Type } from '../../schema/types.ts';
import {
  allocate,
  anyUser,
  createParams,
  lockParams,
  objectMethods,
  rowOf,
  updateParams,
  viewParams,
} from './builders.ts';

export const sdnZones = objectMethods({
  id: 'zones',
  cli: { noun: 'zone', columns: ['zone', 'type', 'nodes', 'mtu'] },
  path: 'zones',
  item: '{zone}',
  nouns: ['a zone', 'zones of software-defined networks'],
  row: rowOf(Type.Object({ zone: ZoneId(), type: Enum(zoneTypes), ...zoneFields })),
  list: { params: Type.Object({ type: Type.Optional(Enum(zoneTypes)), ...viewParams }), permission: anyUser },
  get: { params: Type.Object({ zone: ZoneId(), ...viewParams }), permission: allocate('/sdn/zones/{zone}') },
  create: {
    params: Type.Object({
      zone: ZoneId(),
      type: Enum(zoneTypes, { description: 'Type of the object.' }),
      ...zoneFields,
      ...createParams,
    }),
    permission: allocate('/sdn/zones'),
  },
  update: {
    params: Type.Object({ zone: ZoneId(), ...zoneFields, ...updateParams }),
    permission: allocate('/sdn/zones/{zone}'),
  },
  remove: {
    params: Type.Object({ zone: ZoneId(), ...lockParams }),
    permission: allocate('/sdn/zones/{zone}'),
  },
});

export const sdnVnets = objectMethods({
  id: 'vnets',
  cli: { noun: 'vnet', columns: ['vnet', 'zone', 'tag', 'alias'] },
  path: 'vnets',
  item: '{vnet}',
  nouns: ['a VNet', 'VNets'],
  row: rowOf(Type.Object({ vnet: VnetId(), type: Enum(['vnet']), ...vnetFields })),
  list: { params: Type.Object({ ...viewParams }), permission: anyUser },
  get: { params: Type.Object({ vnet: VnetId(), ...viewParams }), permission: anyUser },
  create: {
    params: Type.Object({
      vnet: VnetId(),
      type: Type.Optional(Enum(['vnet'])),
      ...vnetFields,
      zone: ZoneId(),
      ...createParams,
    }),
    permission: allocate('/sdn/zones/{zone}'),
  },
  update: { params: Type.Object({ vnet: VnetId(), ...vnetFields, ...updateParams }), permission: anyUser },
  remove: { params: Type.Object({ vnet: VnetId(), ...lockParams }), permission: anyUser },
});

export const sdnSubnets = objectMethods({
  id: 'subnets',
  cli: { noun: 'subnet', columns: ['subnet', 'cidr', 'gateway', 'snat'] },
  path: 'vnets/{vnet}/subnets',
  item: '{subnet}',
  nouns: ['a subnet', 'subnets of a VNet'],
  row: rowOf(
    Type.Object({
      subnet: Type.String(),
      id: Type.String(),
      vnet: Type.String(),
      zone: Type.String(),
      cidr: Type.String(),
      network: Type.String(),
      mask: Type.String(),
      type: Enum(['subnet']),
      ...subnetFields,
      'dhcp-range': Type.Optional(Type.Array(dhcpRangeFields)),
    }),
  ),
  list: { params: Type.Object({ vnet: VnetId(), ...viewParams }), permission: anyUser },
  get: { params: Type.Object({ vnet: VnetId(), subnet: SubnetId(), ...viewParams }), permission: anyUser },
  create: {
    params: Type.Object({
      vnet: VnetId(),
      subnet: Format('CIDR', { description: 'The network, such as 10.0.0.0/24.' }),
      type: Type.Optional(Enum(['subnet'])),
      ...subnetFields,
      ...createParams,
    }),
    permission: anyUser,
  },
  update: {
    params: Type.Object({ vnet: VnetId(), subnet: SubnetId(), ...subnetFields, ...updateParams }),
    permission: anyUser,
  },
  remove: { params: Type.Object({ vnet: VnetId(), subnet: SubnetId(), ...lockParams }), permission: anyUser },
});
