/**
 * Placeholder API methods for features that this release does not have. Monitoring and automation tools query
 * them anyway. The responses match those of a Proxmox VE node that does not use the feature.
 */
import { defineMethod } from '../../method.ts';
import { Node, Type } from '../../schema/types.ts';

const Optional = Type.Optional;
const anyUser = { user: 'all' } as const;

export const nodeSubscription = defineMethod({
  id: 'nodes.subscription',
  verb: 'GET',
  path: '/nodes/{node}/subscription',
  description: 'The subscription of the node. Ryokan has no subscriptions.',
  params: Type.Object({ node: Node() }),
  returns: Type.Object({ status: Type.String(), message: Optional(Type.String()) }),
  permission: anyUser,
  proxyTo: 'node',
});
