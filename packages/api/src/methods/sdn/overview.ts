/** Methods that treat a zone, its VNet and its subnet as one network. */
import { defineMethod } from '../../method.ts';
import {
  optionalFlag,
  optionalFormat,
  VnetId,
  vnetFields,
  zoneFields,
  zoneTypes,
} from '../../schema/sdn/networks.ts';
import { Bit, Enum, Type } from '../../schema/types.ts';
import { allocate, anyUser, lockParams } from './builders.ts';

const snat = optionalFlag('Let guests connect to outside networks through NAT.');

const proposal = Type.Object({
  type: Enum(zoneTypes),
  subnet: Type.String(),
  tag: Type.Optional(Type.Integer()),
  mtu: Type.Integer(),
  dhcp: Bit('Whether guests get their addresses by DHCP.'),
});

export const sdnPrivateProposal = defineMethod({
  id: 'cluster.sdn.private.propose',
  verb: 'GET',
  path: '/cluster/sdn/private-network',
  description: 'Proposes the zone type, subnet, VNI and MTU of a private network.',
  params: Type.Object({ snat }),
  returns: proposal,
  permission: allocate('/sdn'),
  extension: true,
  cli: { command: 'ryokan sdn propose' },
});

export const sdnPrivateCreate = defineMethod({
  id: 'cluster.sdn.private.create',
  verb: 'POST',
  path: '/cluster/sdn/private-network',
  description: 'Creates a private network on all nodes. It is pending until it is applied.',
  params: Type.Object({
    vnet: VnetId(),
    snat,
    subnet: optionalFormat('CIDRv4', 'The network, such as 10.0.0.0/24. By default, a free one.'),
    tag: vnetFields.tag,
    mtu: zoneFields.mtu,
    ...lockParams,
  }),
  returns: proposal,
  permission: { and: [allocate('/sdn'), allocate('/sdn/zones')] },
  dryRun: 'documents',
  extension: true,
  cli: { command: 'ryokan sdn create', args: ['vnet'] },
});

export const sdnTopology = defineMethod({
  id: 'cluster.sdn.topology',
  verb: 'GET',
  path: '/cluster/sdn/topology',
  description: 'Lists the applied VNets with their nodes, subnets and guests.',
  params: Type.Object({}),
  returns: Type.Array(
    Type.Object({
      vnet: Type.String(),
      zone: Type.String(),
      type: Enum(zoneTypes),
      tag: Type.Optional(Type.Integer()),
      snat: Bit(),
      nodes: Type.Array(Type.String()),
      subnets: Type.Array(Type.String()),
      gateways: Type.Array(Type.String()),
      guests: Type.Array(
        Type.Object({ vmid: Type.Integer(), node: Type.String(), addresses: Type.Array(Type.String()) }),
      ),
    }),
  ),
  permission: anyUser,
  extension: true,
  cli: {
    command: 'ryokan sdn list',
    columns: ['vnet', 'zone', 'type', 'tag', 'subnets', 'nodes'],
    ifEmpty: "No applied networks. Use 'ryokan sdn create NAME', then 'ryokan sdn apply'.",
  },
});
