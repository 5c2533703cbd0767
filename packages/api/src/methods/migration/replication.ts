/**
 * API methods for replicating guests to other nodes: job configuration, job status per node, and the
 * endpoints on the target node.
 */
import { defineMethod } from '../../method.ts';
// The import registers the format that validates schedules.
import '../../schema/calendar-event.ts';
import { Bit, Digest, Enum, Format, Node, Null, Texts, Type, Vmid } from '../../schema/types.ts';

const Optional = Type.Optional;
/** The handlers check the caller's privileges on the job's guest. */
const checkedByHandler = { user: 'all' } as const;
const id = () =>
  Type.String({
    pattern: '[1-9][0-9]{2,8}-\\d{1,9}',
    description: 'Job ID: VMID of the guest, a hyphen, and a number.',
  });

const options = {
  source: Optional(Format('pve-node', { description: 'Node of the guest. Set by the node itself.' })),
  schedule: Optional(
    Format('pve-calendar-event', {
      maxLength: 128,
      default: '*/15',
      description: 'Schedule as a calendar event.',
    }),
  ),
  rate: Optional(Type.Number({ minimum: 1, description: 'Bandwidth limit in MB/s.' })),
  disable: Optional(Type.Boolean({ description: 'Do not run the job.' })),
  'skip-freeze-fs': Optional(
    Type.Boolean({
      description: 'Do not freeze the file systems of a VM. The copy is then only crash-consistent.',
    }),
  ),
  comment: Optional(Type.String({ maxLength: 4096, description: 'Comment.' })),
  remove_job: Optional(
    Enum(['local', 'full'], {
      description: 'Remove the job; with full also the copy on the target node. Set by the node itself.',
    }),
  ),
};

const jobFields = {
  id: Type.String(),
  type: Enum(['local']),
  guest: Type.Integer(),
  jobnum: Type.Integer(),
  target: Type.String(),
  source: Optional(Type.String()),
  schedule: Optional(Type.String()),
  rate: Optional(Type.Number()),
  disable: Optional(Bit()),
  'skip-freeze-fs': Optional(Bit()),
  comment: Optional(Type.String()),
  remove_job: Optional(Type.String()),
};
const Job = Type.Object({
  ...jobFields,
  digest: Optional(Type.String()),
});

const JobStatus = Type.Object({
  ...jobFields,
  vmtype: Optional(Type.String()),
  last_sync: Optional(
    Type.Integer({
      renderer: 'timestamp',
      description: 'Time of the state in the copy; 0 if there is no copy.',
    }),
  ),
  last_try: Optional(Type.Integer({ renderer: 'timestamp' })),
  next_sync: Optional(Type.Integer({ renderer: 'timestamp' })),
  duration: Optional(Type.Number({ description: 'Duration of the last run in seconds.' })),
  fail_count: Optional(Type.Integer({ description: 'Number of consecutive failed runs.' })),
  error: Optional(Type.String({ description: 'Why the last run failed.' })),
  pid: Optional(Type.Integer({ description: 'Present while the job is running.' })),
  texts: Texts(),
});

export const replicationList = defineMethod({
  id: 'replication.jobs',
  verb: 'GET',
  path: '/cluster/replication',
  description: 'Lists the replication jobs and the age of their copies.',
  params: Type.Object({}),
  returns: Type.Array(JobStatus),
  permission: checkedByHandler,
});

export const replicationCreate = defineMethod({
  id: 'replication.jobCreate',
  verb: 'POST',
  dryRun: 'documents',
  path: '/cluster/replication',
  description: 'Creates a job that keeps a copy of a guest on another node.',
  params: Type.Object({
    id: id(),
    type: Optional(Enum(['local'], { default: 'local', description: 'local: to a node of the cluster.' })),
    target: Format('pve-node', { description: 'Target node.' }),
    ...options,
  }),
  returns: Null(),
  permission: checkedByHandler,
  cli: { command: 'pvesr create-local-job', args: ['id', 'target'] },
});

export const replicationRead = defineMethod({
  id: 'replication.job',
  verb: 'GET',
  path: '/cluster/replication/{id}',
  description: 'Configuration of a replication job.',
  params: Type.Object({ id: id() }),
  returns: Job,
  permission: checkedByHandler,
  cli: { command: 'pvesr read', args: ['id'] },
});

export const replicationUpdate = defineMethod({
  id: 'replication.jobUpdate',
  verb: 'PUT',
  dryRun: 'documents',
  path: '/cluster/replication/{id}',
  description: 'Changes a replication job.',
  params: Type.Object({
    id: id(),
    ...options,
    delete: Optional(Format('pve-configid-list', { maxLength: 4096, description: 'Options to remove.' })),
    digest: Optional(Digest()),
  }),
  returns: Null(),
  permission: checkedByHandler,
  cli: { command: 'pvesr update', args: ['id'] },
});

export const replicationDelete = defineMethod({
  id: 'replication.jobDelete',
  verb: 'DELETE',
  dryRun: 'documents',
  path: '/cluster/replication/{id}',
  description: 'Marks a replication job for removal. The node of the guest removes the copy, then the job.',
  params: Type.Object({
    id: id(),
    keep: Optional(Type.Boolean({ default: false, description: 'Keep the copy on the target node.' })),
    force: Optional(
      Type.Boolean({ default: false, description: 'Remove the job at once, without cleaning up.' }),
    ),
  }),
  returns: Null(),
  permission: checkedByHandler,
  cli: { command: 'pvesr delete', args: ['id'] },
});

const nodeMethodOptions = { proxyTo: 'node', permission: checkedByHandler } as const;

export const nodeReplication = defineMethod({
  id: 'nodes.replication.list',
  verb: 'GET',
  path: '/nodes/{node}/replication',
  description: 'State of the replication jobs whose guests are on this node.',
  params: Type.Object({ node: Node(), guest: Optional(Vmid()) }),
  returns: Type.Array(JobStatus),
  ...nodeMethodOptions,
});

const jobPath = '/nodes/{node}/replication/{id}';
const nodeJobParams = Type.Object({ node: Node(), id: id() });

export const nodeReplicationIndex = defineMethod({
  id: 'nodes.replication.index',
  verb: 'GET',
  path: jobPath,
  description: 'Directory of a replication job.',
  params: nodeJobParams,
  returns: Type.Array(Type.Object({ name: Type.String() })),
  permission: checkedByHandler,
});

export const nodeReplicationStatus = defineMethod({
  id: 'nodes.replication.status',
  verb: 'GET',
  path: `${jobPath}/status`,
  description: 'State of a replication job.',
  params: nodeJobParams,
  returns: JobStatus,
  ...nodeMethodOptions,
});

export const nodeReplicationLog = defineMethod({
  id: 'nodes.replication.log',
  verb: 'GET',
  path: `${jobPath}/log`,
  description: 'Log of the last run of a replication job.',
  params: Type.Object({
    node: Node(),
    id: id(),
    start: Optional(Type.Integer({ minimum: 0, description: 'Number of lines to skip.' })),
    limit: Optional(Type.Integer({ minimum: 0, description: 'Maximum number of lines.' })),
  }),
  returns: Type.Array(Type.Object({ n: Type.Integer(), t: Type.String() })),
  ...nodeMethodOptions,
});

export const nodeReplicationRun = defineMethod({
  id: 'nodes.replication.scheduleNow',
  verb: 'POST',
  path: `${jobPath}/schedule_now`,
  description: 'Runs a replication job now.',
  params: Type.Object({
    ...nodeJobParams.properties,
    'failover-only': Optional(
      Type.Boolean({
        description: 'Only reverse the job of a guest that has failed over to its copy, and copy nothing.',
        extension: true,
      }),
    ),
  }),
  returns: Type.String(),
  ...nodeMethodOptions,
  task: { type: 'replicate', id: 'id' },
  cli: { command: 'pvesr schedule-now', args: ['id'] },
});

const targetTaskPath = `${jobPath}/arrival` as const;
/** Cluster nodes authenticate to each other as root@pam. */
const nodesOnly = { permission: { user: 'root' }, proxyTo: 'node', extension: true } as const;

export const replicaPrepareTarget = defineMethod({
  id: 'nodes.replication.arrival',
  verb: 'POST',
  path: targetTaskPath,
  description: 'Prepares this node for the copy of a guest. Called by the nodes of a cluster.',
  params: Type.Object({
    node: Node(),
    id: id(),
    offer: Type.String({
      maxLength: 1_048_576,
      confidential: true,
      description: 'Description of the guest as JSON.',
    }),
  }),
  returns: Type.String(),
  ...nodesOnly,
  task: { type: 'replicaarrive', id: 'id' },
});

export const replicaTargetEndpoint = defineMethod({
  id: 'nodes.replication.landing',
  verb: 'GET',
  path: targetTaskPath,
  description: 'Returns where this node receives the copy of a guest. Called by the nodes of a cluster.',
  params: nodeJobParams,
  returns: Type.Union([
    Type.Null(),
    Type.Object({ host: Type.String(), port: Type.Integer(), key: Type.String() }),
  ]),
  ...nodesOnly,
});

export const replicaRemove = defineMethod({
  id: 'nodes.replication.remove',
  verb: 'DELETE',
  path: targetTaskPath,
  description: 'Removes the copy of a guest from this node. Called by the nodes of a cluster.',
  params: Type.Object({
    node: Node(),
    id: id(),
    keep: Optional(Type.Boolean({ description: 'Only forget that it is a copy; its volumes stay.' })),
  }),
  returns: Type.Union([
    Type.Object({ kept: Type.Boolean({ description: 'The copy was not removed.' }) }),
    Type.Null(),
  ]),
  ...nodesOnly,
});
