/** API methods for reaching a guest: its addresses, and port forwarding on the NAT bridge. */
import { defineMethod } from '../../method.ts';
import { Enum, Node, Null, type Static, Type, Vmid } from '../../schema/types.ts';

const Optional = Type.Optional;

const port = (description: string) => Type.Integer({ minimum: 1, maximum: 65_535, description });
const proto = Optional(Enum(['tcp', 'udp'], { default: 'tcp', description: 'Protocol.' }));
const state = Enum(
  ['active', 'pending', 'no-address', 'stopped', 'disconnected', 'replaced', 'port-in-use'],
  {
    description:
      'pending: the rule is not loaded yet. disconnected: the guest is not on the NAT bridge of this node. ' +
      'replaced: another guest has the VMID. port-in-use: a service of the node uses the port.',
  },
);
export type PortForwardState = Static<typeof state>;

const forwards = Type.Array(
  Type.Object({
    proto: Type.String(),
    port: port('Port on the node.'),
    vmid: Type.Integer(),
    'guest-port': port('Port in the guest.'),
    address: Optional(Type.String({ description: 'Current address of the guest.' })),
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
    }),
    permission: { perm: '/vms/{vmid}', privs: ['VM.Audit'] },
    proxyTo: 'node',
    extension: true,
    cli: { command, args: ['vmid'] },
  });

export const qemuAddresses = addresses('qemu', 'qm addresses');
export const lxcAddresses = addresses('lxc', 'pct addresses');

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
    columns: ['port', 'proto', 'vmid', 'address', 'guest-port', 'state'],
  },
});

export const portForwardAdd = defineMethod({
  id: 'nodes.port-forwards.add',
  verb: 'POST',
  path: '/nodes/{node}/port-forwards',
  description: 'Forwards a port of the node to a guest on the NAT bridge, whichever address the guest has.',
  params: Type.Object({
    node: Node(),
    vmid: Vmid(),
    'guest-port': port('Port in the guest.'),
    port: Optional(port('Port on the node. Default: the first free port from 2200.')),
    proto,
  }),
  returns: Type.Object({ port: port('Port on the node.') }),
  permission: {
    and: [
      { perm: '/nodes/{node}', privs: ['Sys.Modify'] },
      { perm: '/vms/{vmid}', privs: ['VM.Config.Network'] },
    ],
  },
  proxyTo: 'node',
  dryRun: 'documents',
  extension: true,
  cli: { command: 'ryokan port-forward add', args: ['vmid', 'guest-port'] },
});

export const portForwardRemove = defineMethod({
  id: 'nodes.port-forwards.remove',
  verb: 'DELETE',
  path: '/nodes/{node}/port-forwards',
  description: 'Stops forwarding a port. Open TCP connections continue.',
  params: Type.Object({ node: Node(), port: port('Port on the node.'), proto }),
  returns: Null(),
  permission: { perm: '/nodes/{node}', privs: ['Sys.Modify'] },
  proxyTo: 'node',
  dryRun: 'documents',
  extension: true,
  cli: { command: 'ryokan port-forward remove', args: ['port'] },
});
