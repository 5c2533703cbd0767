/** API methods behind `pve-firewall localnet` and `pve-firewall simulate`. */
import { defineMethod } from '../../method.ts';
import { Enum, Format, Node, Type } from '../../schema/types.ts';

const Optional = Type.Optional;

export const firewallLocalNetwork = defineMethod({
  id: 'nodes.firewall.localnet',
  verb: 'GET',
  path: '/nodes/{node}/firewall/localnet',
  extension: true,
  description: 'Shows the networks from which the firewall allows management access.',
  params: Type.Object({ node: Node() }),
  returns: Type.Object({
    node: Type.String(),
    address: Type.String(),
    detected: Type.Array(Type.String()),
    alias: Optional(
      Type.String({ description: 'The alias local_network, which replaces the detected networks.' }),
    ),
    peers: Type.Array(Type.String()),
  }),
  permission: { perm: '/', privs: ['Sys.Audit'] },
  proxyTo: 'node',
  cli: { command: 'pve-firewall localnet' },
});

const zone = (role: string, fallback: string) =>
  Optional(
    Type.String({
      pattern: '(host|outside|(vm|ct)\\d+(i\\d+)?|[\\w.-]+/[\\w.-]+)',
      maxLength: 64,
      default: fallback,
      description: `${role}: host, outside, vmID, ctID or BRIDGE/PORT. vm100i1 selects the network device net1.`,
    }),
  );
const port = (description: string) =>
  Optional(Type.Integer({ minimum: 1, maximum: 65_535, default: 1234, description }));

export const firewallSimulate = defineMethod({
  id: 'nodes.firewall.simulate',
  verb: 'GET',
  path: '/nodes/{node}/firewall/simulate',
  extension: true,
  description:
    'Shows what the firewall does with a new connection, without sending a packet. Routing and NAT are not simulated.',
  params: Type.Object({
    node: Node(),
    from: zone('Source', 'outside'),
    to: zone('Destination', 'host'),
    protocol: Optional(Enum(['tcp', 'udp'], { default: 'tcp', description: 'Protocol.' })),
    source: Optional(Format('ip', { description: 'Source address.' })),
    dest: Optional(Format('ip', { description: 'Destination address.' })),
    sport: port('Source port.'),
    dport: port('Destination port.'),
  }),
  returns: Type.Object({
    packet: Type.Record(Type.String(), Type.String()),
    action: Enum(['ACCEPT', 'DROP', 'REJECT']),
    trace: Type.Array(Type.String(), { description: 'The deciding rule of each chain.' }),
  }),
  // The result reveals the rules of any guest.
  permission: { user: 'root' },
  proxyTo: 'node',
  cli: { command: 'pve-firewall simulate' },
});
