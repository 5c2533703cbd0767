/** The requests with which one node coordinates an SDN apply or a probe on the others. */
import { defineMethod } from '../../method.ts';
import { Bit, Enum, Node, Texts, Type } from '../../schema/types.ts';

const run = Type.String({ pattern: '^[0-9a-f]{16}$', description: 'Identifies the apply or probe.' });
const betweenNodes = { permission: { user: 'root' }, proxyTo: 'node', extension: true } as const;

export const nodeSdnStep = defineMethod({
  id: 'nodes.sdn.trial.step',
  verb: 'POST',
  path: '/nodes/{node}/sdn/trial',
  description: 'Runs one step of an SDN apply on the node. Used between nodes.',
  params: Type.Object({
    node: Node(),
    run,
    step: Enum(['check', 'start', 'keep', 'revert']),
    'running-config': Type.String({
      confidential: true,
      description: 'The configuration that is being applied.',
    }),
  }),
  returns: Type.Object({
    changed: Bit('The network of the node differs from the configuration.'),
    warnings: Type.Array(Type.String()),
    texts: Texts(),
  }),
  ...betweenNodes,
});

export const nodeSdnTrial = defineMethod({
  id: 'nodes.sdn.trial.status',
  verb: 'GET',
  path: '/nodes/{node}/sdn/trial',
  description: 'Waits briefly for the trial of an SDN apply and returns its state. Used between nodes.',
  params: Type.Object({ node: Node(), run }),
  returns: Type.Object({
    state: Enum(['loading', 'ready', 'reverting', 'ended']),
    reason: Type.Optional(Type.String()),
    texts: Texts(),
  }),
  ...betweenNodes,
});

export const nodeSdnProbe = defineMethod({
  id: 'nodes.sdn.probe',
  verb: 'GET',
  path: '/nodes/{node}/sdn/probe',
  description:
    'Runs one step of a probe of the VNets and returns the frames that have arrived. Used between nodes.',
  params: Type.Object({ node: Node(), run, step: Enum(['listen', 'send', 'read', 'close']) }),
  returns: Type.Array(
    Type.Object({
      vnet: Type.String(),
      zone: Type.String(),
      transport: Type.String(),
      mtu: Type.Integer(),
      received: Type.Array(Type.Object({ node: Type.String(), size: Type.Integer() })),
    }),
  ),
  ...betweenNodes,
});
