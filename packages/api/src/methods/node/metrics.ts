/**
 * API methods for metrics over time, either as rows for clients that draw their own charts or as rendered
 * images.
 */
import { defineMethod } from '../../method.ts';
import { Enum, Format, Node, StorageId, Type, Vmid } from '../../schema/types.ts';

const Optional = Type.Optional;
const guest = { node: Node(), vmid: Vmid() };
const guestAudit = { perm: '/vms/{vmid}', privs: ['VM.Audit'] } as const;
const nodeAudit = { perm: '/nodes/{node}', privs: ['Sys.Audit'] } as const;
const cf = Optional(
  Enum(['AVERAGE', 'MAX'], {
    description: 'Consolidation function. Default: AVERAGE.',
  }),
);
const guestFrame = { timeframe: Enum(['hour', 'day', 'week', 'month', 'year']), cf };
const nodeFrame = { timeframe: Enum(['hour', 'day', 'week', 'month', 'year', 'decade']), cf };
const ds = Format('pve-configid-list', {
  description: 'Data sources to draw, for example cpu or netin,netout.',
});

const Points = () =>
  Type.Array(Type.Record(Type.String(), Type.Number()), {
    description: 'Oldest first; time in seconds since 1970.',
  });
const GraphImage = () =>
  Type.Object({
    filename: Type.String({ description: 'Path on the node. /api2/png returns the image itself.' }),
  });

const UsageFractions = () =>
  Type.Array(Type.Union([Type.Number({ minimum: 0 }), Type.Null()]), {
    description:
      "Usage as a fraction of the guest's resources, oldest first, one value every two minutes; null while the guest was stopped.",
  });

export const qemuRrddata = defineMethod({
  id: 'qemu.rrddata',
  verb: 'GET',
  path: '/nodes/{node}/qemu/{vmid}/rrddata',
  description: 'Metrics of the virtual machine over time.',
  params: Type.Object({ ...guest, ...guestFrame }),
  returns: Points(),
  permission: guestAudit,
  proxyTo: 'node',
});

export const qemuRrd = defineMethod({
  id: 'qemu.rrd',
  verb: 'GET',
  path: '/nodes/{node}/qemu/{vmid}/rrd',
  description: 'Graph of virtual machine metrics as a PNG image.',
  params: Type.Object({ ...guest, ...guestFrame, ds }),
  returns: GraphImage(),
  permission: guestAudit,
  proxyTo: 'node',
});

export const lxcRrddata = defineMethod({
  id: 'lxc.rrddata',
  verb: 'GET',
  path: '/nodes/{node}/lxc/{vmid}/rrddata',
  description: 'Metrics of the container over time.',
  params: Type.Object({ ...guest, ...guestFrame }),
  returns: Points(),
  permission: guestAudit,
  proxyTo: 'node',
});

export const lxcRrd = defineMethod({
  id: 'lxc.rrd',
  verb: 'GET',
  path: '/nodes/{node}/lxc/{vmid}/rrd',
  description: 'Graph of container metrics as a PNG image.',
  params: Type.Object({ ...guest, ...guestFrame, ds }),
  returns: GraphImage(),
  permission: guestAudit,
  proxyTo: 'node',
});

export const nodeRrddata = defineMethod({
  id: 'nodes.rrddata',
  verb: 'GET',
  path: '/nodes/{node}/rrddata',
  description: 'Metrics of the node over time.',
  params: Type.Object({ node: Node(), ...nodeFrame }),
  returns: Points(),
  permission: nodeAudit,
  proxyTo: 'node',
});

export const nodeRrd = defineMethod({
  id: 'nodes.rrd',
  verb: 'GET',
  path: '/nodes/{node}/rrd',
  description: 'Graph of node metrics as a PNG image.',
  params: Type.Object({ node: Node(), ...nodeFrame, ds }),
  returns: GraphImage(),
  permission: nodeAudit,
  proxyTo: 'node',
});

const storage = { node: Node(), storage: StorageId() };
const storageAudit = {
  perm: '/storage/{storage}',
  privs: ['Datastore.Audit', 'Datastore.AllocateSpace'],
  any: true,
} as const;

export const storageRrddata = defineMethod({
  id: 'storage.rrddata',
  verb: 'GET',
  path: '/nodes/{node}/storage/{storage}/rrddata',
  description: 'Total and used space of the storage over time.',
  params: Type.Object({ ...storage, ...guestFrame }),
  returns: Points(),
  permission: storageAudit,
  proxyTo: 'node',
});

export const storageRrd = defineMethod({
  id: 'storage.rrd',
  verb: 'GET',
  path: '/nodes/{node}/storage/{storage}/rrd',
  description: 'Graph of storage metrics as a PNG image.',
  params: Type.Object({ ...storage, ...guestFrame, ds }),
  returns: GraphImage(),
  permission: storageAudit,
  proxyTo: 'node',
});

export const clusterTrends = defineMethod({
  id: 'cluster.trends',
  verb: 'GET',
  path: '/cluster/trends',
  description:
    'CPU and memory usage of guests over the last hour, for small charts. Guests that the caller cannot view are omitted.',
  params: Type.Object({ vmids: Format('pve-vmid-list', { description: 'VMIDs of the guests.' }) }),
  returns: Type.Array(Type.Object({ vmid: Vmid(), cpu: UsageFractions(), mem: UsageFractions() })),
  permission: { user: 'all' },
  extension: true,
});

export const nodeGuestMetrics = defineMethod({
  id: 'node.guest-metrics',
  verb: 'GET',
  path: '/nodes/{node}/guest-metrics',
  description:
    'Metrics that this node recorded while the guests were running on it. Guests that the caller cannot view are omitted.',
  params: Type.Object({
    node: Node(),
    vmids: Format('pve-vmid-list', { description: 'VMIDs of the guests.' }),
    ...guestFrame,
  }),
  returns: Type.Array(Type.Object({ vmid: Vmid(), points: Points() })),
  permission: { user: 'all' },
  proxyTo: 'node',
  extension: true,
});

export const clusterMetricsExport = defineMethod({
  id: 'cluster.metrics.export',
  verb: 'GET',
  path: '/cluster/metrics/export',
  description: 'Metrics of the online nodes and of their guests and storages, sorted by time.',
  params: Type.Object({
    history: Optional(Type.Boolean({ default: false, description: 'Include the last 30 minutes.' })),
    'start-time': Optional(
      Type.Integer({ description: 'Only metrics after this time, in seconds since 1970.' }),
    ),
    'local-only': Optional(Type.Boolean({ default: false, description: 'Only metrics of this node.' })),
    'node-list': Optional(Type.String({ description: 'Only metrics of these nodes, separated by commas.' })),
  }),
  returns: Type.Object({
    data: Type.Array(
      Type.Object({
        id: Type.String({ description: 'For example node/pve1, qemu/100 or storage/pve1/local.' }),
        metric: Type.String(),
        timestamp: Type.Integer(),
        type: Enum(['gauge', 'counter', 'derive']),
        value: Type.Number(),
      }),
    ),
  }),
  permission: { perm: '/', privs: ['Sys.Audit'] },
});
