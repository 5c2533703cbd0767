/** API methods for reaching a guest: its addresses, and port forwarding into private networks. */
import { defineMethod } from '../../method.ts';
import { Bit, Enum, Format, Node, Null, type Static, Texts, Type, Vmid } from '../../schema/types.ts';

const Optional = Type.Optional;

const port = (description: string) => Type.Integer({ minimum: 1, maximum: 65_535, description });
const ports = (description: string) =>
  Type.Unsafe<number | string>(Type.String({ pattern: '\\d{1,5}(?:-\\d{1,5})?', description }));
const nodeAddress = Optional(
  Format('ipv4', {
    description: 'The address of the node on which the port is open. Default: all addresses.',
  }),
);
const proto = Optional(Enum(['tcp', 'udp'], { default: 'tcp', description: 'Protocol.' }));
const state = Enum(
  [
    'active',
    'pending',
    'no-address',
    'stopped',
    'disconnected',
    'replaced',
    'port-in-use',
    'relayed',
    'revoked',
    'address-missing',
  ],
  {
    description:
      'pending: the rule is not loaded yet. disconnected: the guest is in no private network that this node reaches. ' +
      'replaced: another guest has the VMID. port-in-use: a service of the node or another forward uses the port. ' +
      'relayed: the guest has migrated, and its node gets the connections. revoked: the port is no longer delegated. ' +
      'address-missing: the node no longer has the address.',
  },
);
export type PortForwardState = Static<typeof state>;

const forwards = Type.Array(
  Type.Object({
    proto: Type.String(),
    port: port('Port on the node.'),
    vmid: Type.Integer(),
    'guest-port': port('Port in the guest.'),
    count: Optional(Type.Integer({ description: 'Number of consecutive ports, for a range.' })),
    'node-address': nodeAddress,
    address: Optional(
      Type.String({ description: 'Current address of the guest, or of its node if the port is relayed.' }),
    ),
    state,
  }),
);

const addresses = (type: 'qemu' | 'lxc', command: string) =>
  defineMethod({
    id: `${type}.addresses`,
    verb: 'GET',
    path: `/nodes/{node}/${type}/{vmid}/addresses`,
    description: 'Shows the IP addresses and forwarded ports of a guest, without using the guest agent.',
    params: Type.Object({ node: Node(), vmid: Vmid() }),
    returns: Type.Object({
      addresses: Type.Array(
        Type.Object({
          address: Type.String(),
          device: Type.String(),
          bridge: Type.String(),
          source: Enum(['config', 'lease', 'neighbor']),
        }),
        { description: 'The most likely address comes first.' },
      ),
      forwards,
      'may-forward': Optional(Bit('The caller may forward ports to the guest.')),
      range: Optional(
        Type.String({ description: 'The ports that the caller may choose, if they are limited.' }),
      ),
    }),
    permission: { perm: '/vms/{vmid}', privs: ['VM.Audit'] },
    proxyTo: 'node',
    extension: true,
    cli: { command, args: ['vmid'] },
  });

export const qemuAddresses = addresses('qemu', 'qm addresses');
export const lxcAddresses = addresses('lxc', 'pct addresses');

export const addressCheck = defineMethod({
  id: 'nodes.address-check',
  verb: 'GET',
  path: '/nodes/{node}/address-check',
  description:
    'Checks whether a guest in the same network already has an address. Finds none in a network that the caller may not see.',
  params: Type.Object({
    node: Node(),
    address: Format('ip', { description: 'Without the prefix length.' }),
    bridge: Format('pve-bridge-id', { description: 'Bridge or VNet.' }),
    tag: Optional(Type.Integer({ minimum: 1, maximum: 4094, description: 'VLAN ID.' })),
    vmid: Optional(Type.Integer({ minimum: 100, description: 'The guest that is to get the address.' })),
  }),
  returns: Type.Object({ warning: Optional(Type.String()), texts: Texts() }),
  permission: { user: 'all' },
  proxyTo: 'node',
  extension: true,
});

export const portForwardList = defineMethod({
  id: 'nodes.port-forwards.list',
  verb: 'GET',
  path: '/nodes/{node}/port-forwards',
  description: 'Lists the ports of the node that are forwarded to guests.',
  params: Type.Object({ node: Node() }),
  returns: forwards,
  permission: { perm: '/nodes/{node}', privs: ['Sys.Audit'] },
  proxyTo: 'node',
  extension: true,
  cli: {
    command: 'ryokan port-forward list',
    columns: ['node-address', 'port', 'count', 'proto', 'vmid', 'address', 'guest-port', 'state'],
  },
});

export const portForwardAdd = defineMethod({
  id: 'nodes.port-forwards.add',
  verb: 'POST',
  path: '/nodes/{node}/port-forwards',
  description:
    'Forwards a port of the node to a guest in a private network, whichever address the guest has. Requires Sys.Modify on the node, or a delegated port range.',
  params: Type.Object({
    node: Node(),
    vmid: Vmid(),
    'guest-port': ports('Port in the guest, or a range such as 9000-9010.'),
    port: Optional(
      ports(
        'Port on the node, or the first one of a range. Default: the first free port from 2200, or of the delegated range. A range keeps its numbers if they are free.',
      ),
    ),
    'node-address': nodeAddress,
    proto,
  }),
  returns: Type.Object({ port: port('Port on the node, or the first one of a range.') }),
  permission: { perm: '/vms/{vmid}', privs: ['VM.Config.Network'] },
  proxyTo: 'node',
  dryRun: 'documents',
  extension: true,
  cli: { command: 'ryokan port-forward add', args: ['vmid', 'guest-port'] },
});

export const portForwardRemove = defineMethod({
  id: 'nodes.port-forwards.remove',
  verb: 'DELETE',
  path: '/nodes/{node}/port-forwards',
  description:
    'Stops forwarding a port. Open TCP connections continue. Requires Sys.Modify on the node, or VM.Config.Network on the guest for a delegated port.',
  params: Type.Object({
    node: Node(),
    port: ports('Port on the node, or the first one of a range.'),
    'node-address': nodeAddress,
    proto,
  }),
  returns: Null(),
  permission: { user: 'all' },
  proxyTo: 'node',
  dryRun: 'documents',
  extension: true,
  cli: { command: 'ryokan port-forward remove', args: ['port'] },
});

const pool = Optional(
  Format('pve-poolid', { description: 'Pool, including its subpools. Default: all guests.' }),
);
const limit = Type.Integer({
  minimum: 1,
  maximum: 1000,
  default: 10,
  description: 'Maximum number of ports per guest.',
});

export const portRangeList = defineMethod({
  id: 'cluster.port-ranges.list',
  verb: 'GET',
  path: '/cluster/port-ranges',
  description: 'Lists the port ranges that the owners of guests may forward.',
  params: Type.Object({}),
  returns: Type.Array(
    Type.Object({ pool: Optional(Type.String()), range: Type.String(), limit: Type.Integer() }),
  ),
  permission: { perm: '/nodes', privs: ['Sys.Audit'] },
  extension: true,
  cli: { command: 'ryokan port-forward ranges', columns: ['range', 'pool', 'limit'] },
});

export const portRangeSet = defineMethod({
  id: 'cluster.port-ranges.set',
  verb: 'PUT',
  path: '/cluster/port-ranges',
  description: 'Lets users with VM.Config.Network on a guest forward these ports of all nodes to it.',
  params: Type.Object({
    range: Type.String({
      pattern: '\\d{1,5}-\\d{1,5}',
      description: 'Ports from 1024, such as 20000-20999.',
    }),
    pool,
    limit: Optional(limit),
  }),
  returns: Null(),
  permission: { perm: '/nodes', privs: ['Sys.Modify'] },
  dryRun: 'documents',
  extension: true,
  cli: { command: 'ryokan port-forward delegate', args: ['range'] },
});

export const portRangeRemove = defineMethod({
  id: 'cluster.port-ranges.remove',
  verb: 'DELETE',
  path: '/cluster/port-ranges',
  description: 'Revokes a port range. The forwards that owners have created in it stop working.',
  params: Type.Object({ pool }),
  returns: Null(),
  permission: { perm: '/nodes', privs: ['Sys.Modify'] },
  dryRun: 'documents',
  extension: true,
  cli: { command: 'ryokan port-forward revoke' },
});
