/** API methods for the tasks of a node. */
import { defineMethod } from '../../method.ts';
import { TaskListRow } from '../../schema/resource.ts';
import { Enum, Format, Node, Null, Texts, Type, Upid } from '../../schema/types.ts';

const Optional = Type.Optional;

export const taskList = defineMethod({
  id: 'tasks.list',
  verb: 'GET',
  path: '/nodes/{node}/tasks',
  description: 'Lists the tasks of the node, newest first.',
  params: Type.Object({
    node: Node(),
    start: Optional(Type.Integer({ minimum: 0, default: 0, description: 'Number of tasks to skip.' })),
    limit: Optional(Type.Integer({ minimum: 0, default: 50 })),
    userfilter: Optional(Type.String({ description: 'Only tasks whose user contains this text.' })),
    typefilter: Optional(Type.String({ description: 'Only tasks of this type, for example qmstart.' })),
    statusfilter: Optional(
      Format('pve-task-status-type-list', {
        description: 'Only tasks with one of these results: ok, error, warning, unknown.',
      }),
    ),
    vmid: Optional(
      Type.Integer({
        minimum: 100,
        maximum: 999_999_999,
        description: 'Only tasks of this guest, including jobs that have worked on it.',
      }),
    ),
    errors: Optional(Type.Boolean({ default: false, description: 'Only failed tasks.' })),
    source: Optional(Enum(['archive', 'active', 'all'], { default: 'archive' })),
    since: Optional(
      Type.Integer({ description: 'Only tasks started at or after this time, in seconds since the epoch.' }),
    ),
    until: Optional(
      Type.Integer({ description: 'Only tasks started at or before this time, in seconds since the epoch.' }),
    ),
  }),
  returns: Type.Array(TaskListRow),
  permission: { user: 'all' },
  proxyTo: 'node',
  cli: {
    command: 'pvenode task list',
    columns: ['upid', 'type', 'id', 'user', 'starttime', 'endtime', 'status'],
  },
});

export const taskIndex = defineMethod({
  id: 'tasks.index',
  verb: 'GET',
  path: '/nodes/{node}/tasks/{upid}',
  description: 'Lists the paths below a task.',
  params: Type.Object({ node: Node(), upid: Upid() }),
  returns: Type.Array(Type.Object({ name: Type.String() })),
  permission: { user: 'all' },
  proxyTo: 'node',
});

export const taskStop = defineMethod({
  id: 'tasks.stop',
  verb: 'DELETE',
  dryRun: 'documents',
  path: '/nodes/{node}/tasks/{upid}',
  description: 'Stops a running task and rolls back its unfinished changes.',
  params: Type.Object({ node: Node(), upid: Upid() }),
  returns: Null(),
  permission: { user: 'all' },
  proxyTo: 'node',
  cli: { command: 'pvenode task stop', args: ['upid'] },
});

export const taskStatus = defineMethod({
  id: 'tasks.status',
  verb: 'GET',
  path: '/nodes/{node}/tasks/{upid}/status',
  description: 'Status of a task, and its result once it has finished.',
  params: Type.Object({ node: Node(), upid: Upid() }),
  returns: Type.Object({
    upid: Type.String(),
    node: Type.String(),
    pid: Type.Integer(),
    pstart: Type.Integer(),
    starttime: Type.Integer(),
    type: Type.String(),
    id: Type.String(),
    user: Type.String(),
    tokenid: Optional(Type.String()),
    status: Enum(['running', 'stopped']),
    exitstatus: Optional(Type.String()),
    progress: Optional(Type.Number()),
    note: Optional(Type.String()),
    texts: Texts(),
  }),
  permission: { user: 'all' },
  proxyTo: 'node',
  cli: { command: 'pvenode task status', args: ['upid'] },
});

export const taskLog = defineMethod({
  id: 'tasks.log',
  verb: 'GET',
  path: '/nodes/{node}/tasks/{upid}/log',
  description: 'Log of a task.',
  params: Type.Object({
    node: Node(),
    upid: Upid(),
    start: Optional(Type.Integer({ minimum: 0, default: 0 })),
    limit: Optional(
      Type.Integer({ minimum: 0, default: 50, description: 'Maximum number of lines. 0: all.' }),
    ),
    download: Optional(Type.Boolean({ description: 'Download the complete log as plain text.' })),
    texts: Optional(
      Type.Boolean({ default: false, description: 'Add the IDs of messages, for translation.' }),
    ),
  }),
  returns: Type.Array(Type.Object({ n: Type.Integer(), t: Type.String(), texts: Texts() })),
  permission: { user: 'all' },
  proxyTo: 'node',
  cli: { command: 'pvenode task log', args: ['upid'], columns: ['t'] },
});
