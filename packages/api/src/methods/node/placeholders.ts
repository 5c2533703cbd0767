/**
 * Placeholder API methods for features that this release does not have. Monitoring and automation tools query
 * them anyway. The responses match those of a Proxmox VE node that does not use the feature.
 */
import { defineMethod } from '../../method.ts';
import { Node, Type } from '../../schema/types.ts';

const Optional = Type.Optional;
const anyUser = { user: 'all' } as const;
const noParams = Type.Object({});

/** Returns the schema of a list that is always empty. `key` is the ID property of an entry. */
const emptyList = <const K extends string>(key: K) => Type.Array(Type.Object({ [key]: Type.String() }));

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

const clusterList = <const K extends string>(path: string, key: K, description: string) =>
  defineMethod({
    id: `cluster.${path.replaceAll('/', '.')}.list`,
    verb: 'GET',
    path: `/cluster/${path}`,
    description: `${description} There are none yet.`,
    params: noParams,
    returns: emptyList(key),
    permission: anyUser,
  });

/** Cluster-wide list methods that always return an empty list. */
export const emptyClusterLists = [
  clusterList('sdn/zones', 'zone', 'Zones of software-defined networks.'),
  clusterList('sdn/vnets', 'vnet', 'Software-defined networks.'),
];
