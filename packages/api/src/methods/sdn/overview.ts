/** Methods that treat a zone, its VNet and its subnet as one network. */
import { defineMethod } from '../../method.ts';
import {
  aliasPattern,
  optionalFlag,
  optionalFormat,
  vnetFields,
  zoneFields,
  zoneTypes,
} from '../../schema/sdn/networks.ts';
import { Bit, Enum, Null, Texts, Type, Upid } from '../../schema/types.ts';
import { allocate, anyUser, lockParams } from './builders.ts';

const snat = optionalFlag('Let guests connect to outside networks through NAT.');

const name = (description: string) =>
  Type.String({ minLength: 1, maxLength: 256, pattern: aliasPattern, description });
const network = name('ID or label of the network.');
const permission = { and: [allocate('/sdn'), allocate('/sdn/zones')] };

const settings = {
  label: Type.Optional(name('Name in any language.')),
  snat,
  pool: optionalFormat('pve-poolid', 'Pool that owns the network. Its users can connect their guests.'),
  domain: optionalFormat('dns-name', 'DNS domain of the guests. By default, ID.internal.'),
  mtu: zoneFields.mtu,
  ...lockParams,
};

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
  returns: Type.Object({
    ...proposal.properties,
    problem: Type.Optional(Type.String({ description: 'Why this node cannot apply a private network.' })),
    texts: Texts(),
  }),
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
    vnet: Type.Optional(
      name(
        'Name of the network. Unless it has 2 to 8 letters and digits, it becomes the label, and the ID is derived from it.',
      ),
    ),
    subnet: optionalFormat('CIDRv4', 'The network, such as 10.0.0.0/24. By default, a free one.'),
    tag: vnetFields.tag,
    ...settings,
  }),
  returns: Type.Object({
    vnet: Type.String({ description: "ID of the network, which is the bridge of a guest's network device." }),
    ...proposal.properties,
  }),
  permission,
  dryRun: 'documents',
  extension: true,
  cli: { command: 'ryokan sdn create', args: ['vnet'] },
});

const privateNetwork = Type.Object({
  vnet: Type.String(),
  label: Type.Optional(Type.String()),
  subnet: Type.Optional(Type.String()),
  snat: Bit(),
  pool: Type.Optional(Type.String()),
  domain: Type.String(),
  mtu: Type.Optional(Type.Integer()),
  pending: Bit('The network has changes that are not applied.'),
});

export const sdnPrivateGet = defineMethod({
  id: 'cluster.sdn.private.get',
  verb: 'GET',
  path: '/cluster/sdn/private-network/{vnet}',
  description: 'Returns the settings of a private network.',
  params: Type.Object({ vnet: network }),
  returns: privateNetwork,
  permission: anyUser,
  extension: true,
  cli: { command: 'ryokan sdn show', args: ['vnet'] },
});

export const sdnPrivateUpdate = defineMethod({
  id: 'cluster.sdn.private.update',
  verb: 'PUT',
  path: '/cluster/sdn/private-network/{vnet}',
  description:
    'Renames or changes a private network. Its ID stays. Only a new pool takes effect without an apply.',
  params: Type.Object({
    vnet: network,
    subnet: optionalFormat('CIDRv4', 'The network. Guests get new addresses in it.'),
    ...settings,
    delete: optionalFormat('pve-configid-list', 'Options to remove: label, pool or domain.'),
  }),
  returns: Null(),
  permission,
  dryRun: 'documents',
  extension: true,
  cli: { command: 'ryokan sdn set', args: ['vnet'] },
});

export const sdnPrivateDelete = defineMethod({
  id: 'cluster.sdn.private.delete',
  verb: 'DELETE',
  path: '/cluster/sdn/private-network/{vnet}',
  description: 'Removes a private network with its zone and subnets. This is pending until it is applied.',
  params: Type.Object({ vnet: network, ...lockParams }),
  returns: Null(),
  permission,
  dryRun: 'documents',
  extension: true,
  cli: { command: 'ryokan sdn remove', args: ['vnet'] },
});

export const sdnPrivateApply = defineMethod({
  id: 'cluster.sdn.private.apply',
  verb: 'POST',
  path: '/cluster/sdn/private-network/{vnet}/apply',
  description: 'Applies the changes of one private network. All other changes stay pending.',
  params: Type.Object({ vnet: network }),
  returns: Upid(),
  permission,
  task: { type: 'reloadnetworkall' },
  extension: true,
  cli: { command: 'ryokan sdn apply-network', args: ['vnet'] },
});

export const sdnTopology = defineMethod({
  id: 'cluster.sdn.topology',
  verb: 'GET',
  path: '/cluster/sdn/topology',
  description:
    'Lists the applied VNets, the NAT bridges and the bridges of the nodes, with their nodes, subnets and guests.',
  params: Type.Object({}),
  returns: Type.Array(
    Type.Object({
      vnet: Type.String(),
      label: Type.Optional(Type.String()),
      zone: Type.String(),
      type: Enum([...zoneTypes, 'nat', 'bridge']),
      private: Type.Optional(Bit('The network can be changed as one object.')),
      pool: Type.Optional(Type.String()),
      domain: Type.Optional(Type.String()),
      tag: Type.Optional(Type.Integer()),
      snat: Bit(),
      nodes: Type.Array(Type.String()),
      subnets: Type.Array(Type.String()),
      gateways: Type.Array(Type.String()),
      guests: Type.Array(
        Type.Object({
          vmid: Type.Integer(),
          node: Type.String(),
          addresses: Type.Array(Type.String()),
          forwards: Type.Optional(
            Type.Array(Type.String(), { description: 'Forwarded ports, such as pve1:2200/tcp → 22.' }),
          ),
          'may-forward': Type.Optional(Bit('The caller may forward ports to the guest.')),
        }),
      ),
    }),
  ),
  permission: anyUser,
  extension: true,
  cli: {
    command: 'ryokan sdn list',
    columns: ['vnet', 'label', 'zone', 'type', 'tag', 'subnets', 'nodes'],
    ifEmpty: "No applied networks. Use 'ryokan sdn create NAME', then 'ryokan sdn apply'.",
  },
});
