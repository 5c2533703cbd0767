/** SDN controllers, fabrics, prefix lists and route maps. Changes are pending until they are applied. */
import { defineMethod, type Permission } from '../../method.ts';
import { ControllerId, FabricId, optionalFlag } from '../../schema/sdn/networks.ts';
import {
  controllerFields,
  controllerTypes,
  FilterAction,
  fabricFields,
  fabricNodeFields,
  fabricProtocols,
  PrefixListId,
  prefixEntryFields,
  prefixListFields,
  RouteMapId,
  routeMapFields,
} from '../../schema/sdn/routing.ts';
import { Enum, Node, Subdirs, Type } from '../../schema/types.ts';
import {
  allocate,
  anyUser,
  audit,
  auditOrAllocate,
  createParams,
  lockParams,
  objectMethods,
  rowOf,
  updateParams,
  viewParams,
} from './builders.ts';

export const sdnControllers = objectMethods({
  id: 'controllers',
  cli: { noun: 'controller', columns: ['controller', 'type', 'asn', 'peers'] },
  path: 'controllers',
  item: '{controller}',
  nouns: ['a controller', 'routing controllers'],
  row: rowOf(Type.Object({ controller: ControllerId(), type: Enum(controllerTypes), ...controllerFields })),
  list: {
    params: Type.Object({ type: Type.Optional(Enum(controllerTypes)), ...viewParams }),
    permission: anyUser,
  },
  get: {
    params: Type.Object({ controller: ControllerId(), ...viewParams }),
    permission: allocate('/sdn/controllers/{controller}'),
  },
  create: {
    params: Type.Object({
      controller: ControllerId(),
      type: Enum(controllerTypes, { description: 'Type of the object.' }),
      ...controllerFields,
      ...createParams,
    }),
    permission: allocate('/sdn/controllers'),
  },
  update: {
    params: Type.Object({ controller: ControllerId(), ...controllerFields, ...updateParams }),
    permission: allocate('/sdn/controllers'),
  },
  remove: {
    params: Type.Object({ controller: ControllerId(), ...lockParams }),
    permission: allocate('/sdn/controllers'),
  },
});

const protocol = Enum(fabricProtocols, { description: 'Protocol of the fabric.' });
const fabricRow = rowOf(Type.Object({ id: FabricId(), protocol, ...fabricFields }));
const fabricNodeRow = rowOf(
  Type.Object({ fabric_id: FabricId(), node_id: Node(), protocol, ...fabricNodeFields }),
);
const changeFabricNode: Permission = {
  and: [allocate('/sdn/fabrics/{fabric_id}'), { perm: '/nodes/{node_id}', privs: ['Sys.Modify'] }],
};

export const sdnFabricIndex = defineMethod({
  id: 'cluster.sdn.fabrics.index',
  verb: 'GET',
  path: '/cluster/sdn/fabrics',
  description: 'Lists the paths below the fabrics.',
  params: Type.Object({}),
  returns: Subdirs(),
  permission: audit('/sdn/fabrics'),
});

export const sdnFabricsAll = defineMethod({
  id: 'cluster.sdn.fabrics.all',
  verb: 'GET',
  path: '/cluster/sdn/fabrics/all',
  description: 'Lists the fabrics and their nodes.',
  params: Type.Object({ ...viewParams }),
  returns: Type.Object({ fabrics: Type.Array(fabricRow), nodes: Type.Array(fabricNodeRow) }),
  permission: anyUser,
});

export const sdnFabrics = objectMethods({
  id: 'fabrics',
  cli: { noun: 'fabric', columns: ['id', 'protocol', 'ip_prefix'] },
  path: 'fabrics/fabric',
  item: '{id}',
  nouns: ['a fabric', 'fabrics'],
  row: fabricRow,
  list: { params: Type.Object({ ...viewParams }), permission: anyUser },
  get: {
    params: Type.Object({ id: FabricId(), ...viewParams }),
    permission: auditOrAllocate('/sdn/fabrics/{id}'),
  },
  create: {
    params: Type.Object({ id: FabricId(), protocol, ...fabricFields, ...createParams }),
    permission: allocate('/sdn/fabrics'),
  },
  update: {
    params: Type.Object({
      id: FabricId(),
      ...fabricFields,
      protocol: Type.Optional(protocol),
      ...updateParams,
    }),
    permission: allocate('/sdn/fabrics/{id}'),
  },
  remove: {
    params: Type.Object({ id: FabricId(), ...lockParams }),
    permission: allocate('/sdn/fabrics/{id}'),
  },
});

export const sdnFabricNodesAll = defineMethod({
  id: 'cluster.sdn.fabricNodes.all',
  verb: 'GET',
  path: '/cluster/sdn/fabrics/node',
  description: 'Lists the nodes of all fabrics.',
  params: Type.Object({ ...viewParams }),
  returns: Type.Array(fabricNodeRow),
  permission: anyUser,
});

export const sdnFabricNodes = objectMethods({
  id: 'fabricNodes',
  cli: { noun: 'fabric-node', columns: ['node_id', 'ip', 'ip6'] },
  path: 'fabrics/node/{fabric_id}',
  item: '{node_id}',
  nouns: ['a node entry of a fabric', 'nodes of a fabric'],
  row: fabricNodeRow,
  list: {
    params: Type.Object({ fabric_id: FabricId(), ...viewParams }),
    permission: audit('/sdn/fabrics/{fabric_id}'),
  },
  get: {
    params: Type.Object({ fabric_id: FabricId(), node_id: Node(), ...viewParams }),
    permission: {
      and: [
        auditOrAllocate('/sdn/fabrics/{fabric_id}'),
        { perm: '/nodes/{node_id}', privs: ['Sys.Audit', 'Sys.Modify'], any: true },
      ],
    },
  },
  create: {
    params: Type.Object({
      fabric_id: FabricId(),
      node_id: Node(),
      protocol,
      ...fabricNodeFields,
      ...createParams,
    }),
    permission: changeFabricNode,
  },
  update: {
    params: Type.Object({
      fabric_id: FabricId(),
      node_id: Node(),
      ...fabricNodeFields,
      protocol: Type.Optional(protocol),
      ...updateParams,
    }),
    permission: changeFabricNode,
  },
  remove: {
    params: Type.Object({ fabric_id: FabricId(), node_id: Node(), ...lockParams }),
    permission: changeFabricNode,
  },
});

export const sdnPrefixLists = objectMethods({
  id: 'prefixLists',
  cli: { noun: 'prefix-list', columns: ['id', 'entries'] },
  path: 'prefix-lists',
  item: '{id}',
  nouns: ['a prefix list', 'prefix lists'],
  row: rowOf(Type.Object({ id: PrefixListId(), ...prefixListFields })),
  list: {
    params: Type.Object({
      verbose: optionalFlag('Accepted for compatibility. The entries are always included.'),
      ...viewParams,
    }),
    permission: anyUser,
  },
  get: {
    params: Type.Object({ id: PrefixListId(), ...viewParams }),
    permission: audit('/sdn/prefix-lists/{id}'),
  },
  create: {
    params: Type.Object({ id: PrefixListId(), ...prefixListFields, ...createParams }),
    permission: allocate('/sdn/prefix-lists'),
  },
  update: {
    params: Type.Object({ id: PrefixListId(), ...prefixListFields, ...updateParams }),
    permission: allocate('/sdn/prefix-lists/{id}'),
  },
  remove: {
    params: Type.Object({ id: PrefixListId(), ...lockParams }),
    permission: allocate('/sdn/prefix-lists/{id}'),
  },
});

const prefixEntryKey = {
  id: PrefixListId(),
  url_seq: Type.Integer({ minimum: 1, description: 'Sequence number of the entry.' }),
};

export const sdnPrefixEntries = objectMethods({
  id: 'prefixEntries',
  cli: { noun: 'prefix-entry', columns: ['seq', 'action', 'prefix', 'ge', 'le'] },
  path: 'prefix-lists/{id}/entries',
  item: '{url_seq}',
  nouns: ['an entry of a prefix list', 'entries of a prefix list'],
  row: prefixEntryFields,
  list: { params: Type.Object({ id: PrefixListId() }), permission: audit('/sdn/prefix-lists/{id}') },
  get: { params: Type.Object({ ...prefixEntryKey }), permission: audit('/sdn/prefix-lists/{id}') },
  create: {
    params: Type.Object({ id: PrefixListId(), ...prefixEntryFields.properties, ...createParams }),
    permission: allocate('/sdn/prefix-lists/{id}'),
  },
  update: {
    params: Type.Object({
      ...prefixEntryKey,
      ...Type.Partial(prefixEntryFields).properties,
      ...updateParams,
    }),
    permission: allocate('/sdn/prefix-lists/{id}'),
  },
  remove: {
    params: Type.Object({ ...prefixEntryKey, ...lockParams }),
    permission: allocate('/sdn/prefix-lists/{id}'),
  },
});

const routeMapKey = {
  'route-map-id': RouteMapId(),
  order: Type.Integer({ minimum: 0, maximum: 65535, description: 'Position of the entry.' }),
};
const routeMapRow = rowOf(Type.Object({ ...routeMapKey, ...routeMapFields }));

export const sdnRouteMapList = defineMethod({
  id: 'cluster.sdn.routeMaps.list',
  verb: 'GET',
  path: '/cluster/sdn/route-maps',
  description: 'Lists the route maps.',
  params: Type.Object({ running: viewParams.running }),
  returns: Type.Array(Type.Object({ id: Type.String() })),
  permission: anyUser,
});

export const sdnRouteMap = defineMethod({
  id: 'cluster.sdn.routeMaps.get',
  verb: 'GET',
  path: '/cluster/sdn/route-maps/entries/{route-map-id}',
  description: 'Lists the entries of a route map.',
  params: Type.Object({ 'route-map-id': RouteMapId(), ...viewParams }),
  returns: Type.Array(routeMapRow),
  permission: auditOrAllocate('/sdn/route-maps/{route-map-id}'),
});

export const sdnRouteMapEntries = objectMethods({
  id: 'routeMapEntries',
  cli: { noun: 'route-map', columns: ['route-map-id', 'order', 'action'] },
  path: 'route-maps/entries',
  item: '{route-map-id}/entry/{order}',
  nouns: ['an entry of a route map', 'entries of all route maps'],
  row: routeMapRow,
  list: { params: Type.Object({ ...viewParams }), permission: anyUser },
  get: {
    params: Type.Object({ ...routeMapKey, ...viewParams }),
    permission: auditOrAllocate('/sdn/route-maps/{route-map-id}'),
  },
  create: {
    params: Type.Object({ ...routeMapKey, ...routeMapFields, action: FilterAction(), ...createParams }),
    permission: allocate('/sdn/route-maps'),
  },
  update: {
    params: Type.Object({ ...routeMapKey, ...routeMapFields, ...updateParams }),
    permission: allocate('/sdn/route-maps/{route-map-id}'),
  },
  remove: {
    params: Type.Object({ ...routeMapKey, ...lockParams }),
    permission: allocate('/sdn/route-maps/{route-map-id}'),
  },
});
