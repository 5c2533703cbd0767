/** API methods for the timeline of a guest or of the cluster. Not part of the public API. */
import { defineMethod } from '../../method.ts';
import { TaskListRow } from '../../schema/resource.ts';
import { Enum, Node, type Static, Texts, Type, Vmid } from '../../schema/types.ts';

const Optional = Type.Optional;

export const timelineKinds = ['task', 'config', 'ha', 'cluster', 'finding'] as const;

const Entry = Type.Object({
  id: Type.String({ description: 'Unique, and sorts in the order of time.' }),
  time: Type.Integer({ description: 'Milliseconds since the epoch. For a task, its start.' }),
  kind: Enum(timelineKinds),
  severity: Enum(['info', 'warning', 'error']),
  text: Type.String(),
  node: Optional(Type.String()),
  vmid: Optional(Type.Integer()),
  'present-vmid': Optional(
    Type.Integer({ description: 'The VMID under which the guest has since returned from the trash.' }),
  ),
  user: Optional(Type.String()),
  task: Optional(TaskListRow),
  changes: Optional(
    Type.Array(Type.String(), { description: 'Removed (-) and added (+) lines, without secrets and notes.' }),
  ),
  undo: Optional(Type.String({ description: 'ID for undoing the action, if it may be reversible.' })),
  texts: Texts(),
});
export type TimelineEntry = Static<typeof Entry>;

const filters = {
  vmid: Optional(Vmid()),
  kind: Optional(Enum(timelineKinds, { description: 'Only entries of this kind.' })),
  since: Optional(Type.Integer({ minimum: 0, description: 'Seconds since the epoch.' })),
  until: Optional(Type.Integer({ minimum: 0, description: 'Seconds since the epoch.' })),
  before: Optional(
    Type.String({
      pattern: '^\\d{15}-[!-~]{1,400}$',
      description: "Only older entries than the one with this ID: the 'next' of the previous page.",
    }),
  ),
  limit: Optional(Type.Integer({ minimum: 1, maximum: 1000, default: 100 })),
};

export const clusterTimeline = defineMethod({
  id: 'cluster.timeline',
  verb: 'GET',
  path: '/cluster/timeline',
  description:
    'Tasks, configuration changes, HA decisions and findings of all nodes or of one guest, newest first. Lists only what the caller may see.',
  params: Type.Object(filters),
  returns: Type.Object({
    entries: Type.Array(Entry),
    next: Optional(Type.String({ description: 'Absent on the last page.' })),
    missing: Type.Array(Type.String(), { description: 'Nodes whose entries could not be read.' }),
  }),
  permission: { user: 'all' },
  extension: true,
});

export const nodeTimeline = defineMethod({
  id: 'nodes.timeline',
  verb: 'GET',
  path: '/nodes/{node}/timeline',
  description: 'The part of the timeline that this node records: everything except configuration changes.',
  params: Type.Object({ node: Node(), ...filters }),
  returns: Type.Array(Entry),
  permission: { user: 'all' },
  proxyTo: 'node',
  extension: true,
});
