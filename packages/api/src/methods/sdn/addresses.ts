/** IP address management (IPAM) and DNS servers of SDN. Changes take effect without an apply. */
import { defineMethod } from '../../method.ts';
import {
  DnsId,
  dnsFields,
  IpamId,
  ipamFields,
  ipamTypes,
  optionalFormat,
  VnetId,
  ZoneId,
} from '../../schema/sdn/networks.ts';
import { Bit, Enum, Format, Null, Type, Vmid } from '../../schema/types.ts';
import {
  allocate,
  anyUser,
  createParams,
  lockParams,
  objectMethods,
  rowOf,
  updateParams,
} from './builders.ts';

export const sdnIpams = objectMethods({
  id: 'ipams',
  cli: { noun: 'ipam', columns: ['ipam', 'type', 'url'] },
  path: 'ipams',
  item: '{ipam}',
  nouns: ['an IPAM', 'IPAMs'],
  row: rowOf(Type.Object({ ipam: IpamId(), type: Enum(ipamTypes), ...ipamFields })),
  list: { params: Type.Object({ type: Type.Optional(Enum(ipamTypes)) }), permission: anyUser },
  get: { params: Type.Object({ ipam: IpamId() }), permission: allocate('/sdn/ipams/{ipam}') },
  create: {
    params: Type.Object({
      ipam: IpamId(),
      type: Enum(ipamTypes, { description: 'Type of the object.' }),
      ...ipamFields,
      ...createParams,
    }),
    permission: allocate('/sdn/ipams'),
  },
  update: {
    params: Type.Object({ ipam: IpamId(), ...ipamFields, ...updateParams }),
    permission: allocate('/sdn/ipams'),
  },
  remove: { params: Type.Object({ ipam: IpamId(), ...lockParams }), permission: allocate('/sdn/ipams') },
});

export const sdnDns = objectMethods({
  id: 'dns',
  cli: { noun: 'dns', columns: ['dns', 'type', 'url'] },
  path: 'dns',
  item: '{dns}',
  nouns: ['a DNS server entry', 'DNS servers that receive the names of guests'],
  row: rowOf(Type.Object({ dns: DnsId(), type: Enum(['powerdns']), ...dnsFields })),
  list: { params: Type.Object({ type: Type.Optional(Enum(['powerdns'])) }), permission: anyUser },
  get: { params: Type.Object({ dns: DnsId() }), permission: allocate('/sdn/dns/{dns}') },
  create: {
    params: Type.Object({
      dns: DnsId(),
      type: Enum(['powerdns'], { description: 'Type of the object.' }),
      ...dnsFields,
      reversev6mask: dnsFields.reversemaskv6,
      ...createParams,
    }),
    permission: allocate('/sdn/dns'),
  },
  update: {
    params: Type.Object({ dns: DnsId(), ...dnsFields, ...updateParams }),
    permission: allocate('/sdn/dns'),
  },
  remove: { params: Type.Object({ dns: DnsId(), ...lockParams }), permission: allocate('/sdn/dns') },
});

export const sdnIpamStatus = defineMethod({
  id: 'cluster.sdn.ipams.status',
  verb: 'GET',
  path: '/cluster/sdn/ipams/{ipam}/status',
  description: 'Lists the allocated addresses.',
  params: Type.Object({ ipam: IpamId() }),
  returns: Type.Array(
    Type.Object({
      zone: Type.String(),
      vnet: Type.String(),
      subnet: Type.String(),
      ip: Type.String(),
      mac: Type.Optional(Type.String()),
      hostname: Type.Optional(Type.String()),
      vmid: Type.Optional(Type.String()),
      gateway: Type.Optional(Bit()),
    }),
  ),
  permission: anyUser,
  cli: {
    command: 'ryokan sdn address list',
    args: ['ipam'],
    columns: ['vnet', 'ip', 'mac', 'vmid', 'hostname'],
  },
});

const mapping = {
  zone: ZoneId(),
  vnet: VnetId(),
  ip: Format('ip', { description: 'The IP address.' }),
  mac: optionalFormat('mac-addr', 'The MAC address.'),
};

export const sdnIpCreate = defineMethod({
  id: 'cluster.sdn.ips.create',
  verb: 'POST',
  path: '/cluster/sdn/vnets/{vnet}/ips',
  description: 'Reserves an address in a VNet.',
  params: Type.Object({ ...mapping }),
  returns: Null(),
  permission: allocate('/sdn/zones/{zone}/{vnet}'),
  dryRun: 'documents',
  cli: { command: 'ryokan sdn address add', args: ['zone', 'vnet', 'ip'] },
});

export const sdnIpUpdate = defineMethod({
  id: 'cluster.sdn.ips.update',
  verb: 'PUT',
  path: '/cluster/sdn/vnets/{vnet}/ips',
  description: 'Changes the address that is reserved for a MAC address.',
  params: Type.Object({ ...mapping, vmid: Type.Optional(Vmid()) }),
  returns: Null(),
  permission: allocate('/sdn/zones/{zone}/{vnet}'),
  dryRun: 'documents',
  cli: { command: 'ryokan sdn address set', args: ['zone', 'vnet', 'ip'] },
});

export const sdnIpDelete = defineMethod({
  id: 'cluster.sdn.ips.delete',
  verb: 'DELETE',
  path: '/cluster/sdn/vnets/{vnet}/ips',
  description: 'Releases an address in a VNet.',
  params: Type.Object({ ...mapping }),
  returns: Null(),
  permission: allocate('/sdn/zones/{zone}/{vnet}'),
  dryRun: 'documents',
  cli: { command: 'ryokan sdn address remove', args: ['zone', 'vnet', 'ip'] },
});
