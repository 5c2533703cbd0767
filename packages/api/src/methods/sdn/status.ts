/** The state of software-defined networks on one node. */
import { defineMethod } from '../../method.ts';
import { FabricId, VnetId, ZoneId } from '../../schema/sdn/networks.ts';
import { Enum, Format, Node, Subdirs, Texts, Type } from '../../schema/types.ts';
import { anyUser, audit } from './builders.ts';

export const nodeSdnIndex = defineMethod({
  id: 'nodes.sdn.index',
  verb: 'GET',
  path: '/nodes/{node}/sdn',
  description: 'Lists the paths below SDN on the node.',
  params: Type.Object({ node: Node() }),
  returns: Type.Array(Type.Object({ name: Type.String() })),
  permission: anyUser,
  proxyTo: 'node',
});

export const nodeSdnZones = defineMethod({
  id: 'nodes.sdn.zones.list',
  verb: 'GET',
  path: '/nodes/{node}/sdn/zones',
  description: 'Lists the zones of the node with their status.',
  params: Type.Object({ node: Node() }),
  returns: Type.Array(Type.Object({ zone: Type.String(), status: Enum(['available', 'pending', 'error']) })),
  permission: anyUser,
  proxyTo: 'node',
});

export const nodeSdnZoneIndex = defineMethod({
  id: 'nodes.sdn.zones.index',
  verb: 'GET',
  path: '/nodes/{node}/sdn/zones/{zone}',
  description: 'Lists the paths below a zone.',
  params: Type.Object({ node: Node(), zone: ZoneId() }),
  returns: Subdirs(),
  permission: audit('/sdn/zones/{zone}'),
  proxyTo: 'node',
});

export const nodeSdnZoneContent = defineMethod({
  id: 'nodes.sdn.zones.content',
  verb: 'GET',
  path: '/nodes/{node}/sdn/zones/{zone}/content',
  description: 'Lists the VNets of a zone with their status.',
  params: Type.Object({ node: Node(), zone: ZoneId() }),
  returns: Type.Array(
    Type.Object({
      vnet: Type.String(),
      status: Type.Optional(Type.String()),
      statusmsg: Type.Optional(Type.String()),
      texts: Texts(),
    }),
  ),
  permission: audit('/sdn/zones/{zone}'),
  proxyTo: 'node',
});

export const nodeSdnZoneBridges = defineMethod({
  id: 'nodes.sdn.zones.bridges',
  verb: 'GET',
  path: '/nodes/{node}/sdn/zones/{zone}/bridges',
  description: 'Lists the bridges of a zone and their ports.',
  params: Type.Object({
    node: Node(),
    zone: Format('pve-configid', { description: 'Name of the zone, or localnetwork.' }),
  }),
  returns: Type.Array(
    Type.Object({
      name: Type.String(),
      vlan_filtering: Type.String(),
      ports: Type.Array(
        Type.Object({
          name: Type.String(),
          index: Type.Optional(Type.String()),
          vmid: Type.Optional(Type.Integer()),
          primary_vlan: Type.Optional(Type.Integer()),
          vlans: Type.Optional(Type.Array(Type.String())),
        }),
      ),
    }),
  ),
  permission: audit('/sdn/zones/{zone}'),
  proxyTo: 'node',
});

export const nodeSdnIpVrf = defineMethod({
  id: 'nodes.sdn.zones.ipVrf',
  verb: 'GET',
  path: '/nodes/{node}/sdn/zones/{zone}/ip-vrf',
  description: 'Lists the routes of an EVPN zone.',
  params: Type.Object({ node: Node(), zone: ZoneId() }),
  returns: Type.Array(
    Type.Object({
      ip: Type.String(),
      protocol: Type.String(),
      metric: Type.Integer(),
      nexthops: Type.Array(Type.String()),
    }),
  ),
  permission: audit('/sdn/zones/{zone}'),
  proxyTo: 'node',
});

export const nodeSdnVnetIndex = defineMethod({
  id: 'nodes.sdn.vnets.index',
  verb: 'GET',
  path: '/nodes/{node}/sdn/vnets/{vnet}',
  description: 'Lists the paths below a VNet.',
  params: Type.Object({ node: Node(), vnet: VnetId() }),
  returns: Subdirs(),
  permission: anyUser,
  proxyTo: 'node',
});

export const nodeSdnMacVrf = defineMethod({
  id: 'nodes.sdn.vnets.macVrf',
  verb: 'GET',
  path: '/nodes/{node}/sdn/vnets/{vnet}/mac-vrf',
  description: 'Lists the addresses that EVPN has learned in a VNet.',
  params: Type.Object({ node: Node(), vnet: VnetId() }),
  returns: Type.Array(Type.Object({ ip: Type.String(), mac: Type.String(), nexthop: Type.String() })),
  permission: anyUser,
  proxyTo: 'node',
});

export const nodeSdnFabricIndex = defineMethod({
  id: 'nodes.sdn.fabrics.index',
  verb: 'GET',
  path: '/nodes/{node}/sdn/fabrics/{fabric}',
  description: 'Lists the paths below a fabric.',
  params: Type.Object({ node: Node(), fabric: FabricId() }),
  returns: Subdirs(),
  permission: audit('/sdn/fabrics/{fabric}'),
  proxyTo: 'node',
});

export const nodeSdnFabricInterfaces = defineMethod({
  id: 'nodes.sdn.fabrics.interfaces',
  verb: 'GET',
  path: '/nodes/{node}/sdn/fabrics/{fabric}/interfaces',
  description: 'Lists the interfaces of a fabric.',
  params: Type.Object({ node: Node(), fabric: FabricId() }),
  returns: Type.Array(Type.Object({ name: Type.String(), state: Type.String(), type: Type.String() })),
  permission: audit('/sdn/fabrics/{fabric}'),
  proxyTo: 'node',
});

export const nodeSdnFabricNeighbors = defineMethod({
  id: 'nodes.sdn.fabrics.neighbors',
  verb: 'GET',
  path: '/nodes/{node}/sdn/fabrics/{fabric}/neighbors',
  description: 'Lists the neighbors in a fabric.',
  params: Type.Object({ node: Node(), fabric: FabricId() }),
  returns: Type.Array(Type.Object({ neighbor: Type.String(), status: Type.String(), uptime: Type.String() })),
  permission: audit('/sdn/fabrics/{fabric}'),
  proxyTo: 'node',
});

export const nodeSdnFabricRoutes = defineMethod({
  id: 'nodes.sdn.fabrics.routes',
  verb: 'GET',
  path: '/nodes/{node}/sdn/fabrics/{fabric}/routes',
  description: 'Lists the routes of a fabric.',
  params: Type.Object({ node: Node(), fabric: FabricId() }),
  returns: Type.Array(Type.Object({ route: Type.String(), via: Type.Array(Type.String()) })),
  permission: audit('/sdn/fabrics/{fabric}'),
  proxyTo: 'node',
});
