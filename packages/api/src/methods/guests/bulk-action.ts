/** API methods for bulk actions on the cluster's guests and for evacuating a node. */
import { defineMethod } from '../../method.ts';
import { Format, Node, StorageId, Type, Vmid } from '../../schema/types.ts';

const Optional = Type.Optional;
const anyUser = { user: 'all' } as const;

const workers = (defaultCount: number) => ({
  'max-workers': Optional(
    Type.Integer({
      minimum: 1,
      maximum: 64,
      default: defaultCount,
      description: 'Maximum number of guests at the same time.',
    }),
  ),
  maxworkers: Optional(
    Type.Integer({ minimum: 1, maximum: 64, description: 'Deprecated: use max-workers.' }),
  ),
});
const vms = Optional(
  Type.Array(Vmid(), { description: 'Only these guests. Default: all guests of the cluster.' }),
);
const withLocalDisks = Optional(Type.Boolean({ description: 'Also migrate disks on local storages.' }));

export const bulkIndex = defineMethod({
  id: 'bulk.index',
  verb: 'GET',
  path: '/cluster/bulk-action',
  description: 'Directory of bulk actions.',
  params: Type.Object({}),
  returns: Type.Array(Type.Object({ name: Type.String() })),
  permission: anyUser,
});

export const bulkGuestIndex = defineMethod({
  id: 'bulk.guestIndex',
  verb: 'GET',
  path: '/cluster/bulk-action/guest',
  description: 'Lists the bulk actions for guests.',
  params: Type.Object({}),
  returns: Type.Array(Type.Object({ name: Type.String() })),
  permission: anyUser,
});

export const bulkStart = defineMethod({
  id: 'bulk.start',
  verb: 'POST',
  path: '/cluster/bulk-action/guest/start',
  description: 'Starts guests on all nodes, and resumes paused virtual machines.',
  params: Type.Object({
    vms,
    ...workers(4),
    timeout: Optional(
      Type.Integer({ minimum: 0, description: 'Seconds for the start of each virtual machine.' }),
    ),
  }),
  returns: Type.String(),
  permission: anyUser,
  task: { type: 'bulkstart' },
});

export const bulkShutdown = defineMethod({
  id: 'bulk.shutdown',
  verb: 'POST',
  path: '/cluster/bulk-action/guest/shutdown',
  description: 'Shuts down guests on all nodes.',
  params: Type.Object({
    vms,
    ...workers(4),
    timeout: Optional(
      Type.Integer({
        default: 180,
        description: "Seconds for each guest without a 'down' value in its option 'startup'.",
      }),
    ),
    'force-stop': Optional(
      Type.Boolean({ default: true, description: 'Stop guests that do not shut down within the timeout.' }),
    ),
  }),
  returns: Type.String(),
  permission: anyUser,
  task: { type: 'bulkshutdown' },
});

export const bulkSuspend = defineMethod({
  id: 'bulk.suspend',
  verb: 'POST',
  path: '/cluster/bulk-action/guest/suspend',
  description: 'Pauses or hibernates virtual machines on all nodes.',
  params: Type.Object({
    vms,
    ...workers(4),
    'to-disk': Optional(Type.Boolean({ default: false, description: 'Hibernate: save the memory to disk.' })),
    statestorage: Optional(StorageId('Storage for the saved memory.')),
  }),
  returns: Type.String(),
  permission: anyUser,
  task: { type: 'bulksuspend' },
});

export const bulkMigrate = defineMethod({
  id: 'bulk.migrate',
  verb: 'POST',
  path: '/cluster/bulk-action/guest/migrate',
  description: 'Migrates guests of all nodes to one node.',
  params: Type.Object({
    vms,
    ...workers(1),
    target: Format('pve-node', { description: 'Target node.' }),
    online: Optional(
      Type.Boolean({
        default: true,
        description:
          'Migrate running virtual machines live, and restart running containers. If disabled, running guests are not migrated.',
      }),
    ),
    'with-local-disks': withLocalDisks,
  }),
  returns: Type.String(),
  permission: anyUser,
  task: { type: 'bulkmigrate' },
});

export const nodeMigrateall = defineMethod({
  id: 'nodes.migrateall',
  verb: 'POST',
  path: '/nodes/{node}/migrateall',
  description:
    'Migrates all guests of this node to another one. Running virtual machines continue to run; running containers are restarted.',
  params: Type.Object({
    node: Node(),
    target: Format('pve-node', { description: 'Target node.' }),
    vms: Optional(Format('pve-vmid-list', { description: 'Only guests with these VMIDs.' })),
    ...workers(1),
    'with-local-disks': withLocalDisks,
  }),
  returns: Type.String(),
  permission: anyUser,
  proxyTo: 'node',
  task: { type: 'migrateall' },
  cli: { command: 'pvenode migrateall', args: ['target'] },
});

export const nodeSuspendall = defineMethod({
  id: 'nodes.suspendall',
  verb: 'POST',
  path: '/nodes/{node}/suspendall',
  description: 'Hibernates the running virtual machines of this node.',
  params: Type.Object({
    node: Node(),
    vms: Optional(Format('pve-vmid-list', { description: 'Only guests with these VMIDs.' })),
    'max-workers': workers(4)['max-workers'],
  }),
  returns: Type.String(),
  permission: anyUser,
  proxyTo: 'node',
  task: { type: 'suspendall' },
  cli: { command: 'pvenode suspendall' },
});
