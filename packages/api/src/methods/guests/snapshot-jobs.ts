/** API methods for scheduled snapshots. */
import { defineMethod } from '../../method.ts';
import { PropertyString } from '../../schema/property-string.ts';
import { PruneBackups } from '../../schema/storage-options.ts';
import { Bit, Enum, Format, Node, Null, Texts, Type, Vmid } from '../../schema/types.ts';
import { backupJobUpdate, startedBy } from '../backup/backup-jobs.ts';
import { id, jobChange, jobFields, jobSelection, jobSettings } from './guest-job.ts';

const Optional = Type.Optional;
const base = '/cluster/jobs/snapshot';
const audits = { perm: '/', privs: ['Sys.Audit'] } as const;
const modifies = { perm: '/', privs: ['Sys.Modify'] } as const;

const retention = PropertyString(PruneBackups, {
  description: 'Which snapshots of the job each guest keeps, such as keep-last=6,keep-daily=7.',
});
const selection = {
  ...jobSelection,
  node: Optional(
    Format('pve-node', {
      description: 'Only the guests on this node, and those that have left it with snapshots of the job.',
    }),
  ),
};
const settings = {
  ...jobSettings,
  ...selection,
  'repeat-missed': backupJobUpdate.params.properties['repeat-missed'],
};

const Job = Type.Object({ ...jobFields, 'repeat-missed': Bit(), retention: Optional(Type.String()) });

export const snapshotJobs = defineMethod({
  id: 'snapshotJob.list',
  verb: 'GET',
  path: base,
  description:
    'Snapshot jobs with their last 10 runs. Omits jobs that name guests which the caller may not see.',
  params: Type.Object({}),
  returns: Type.Array(Job),
  permission: audits,
  extension: true,
  cli: {
    command: 'ryokan snapshot-job list',
    columns: ['id', 'enabled', 'schedule', 'retention', 'status', 'next-run'],
  },
});

export const snapshotJob = defineMethod({
  id: 'snapshotJob.get',
  verb: 'GET',
  path: `${base}/{id}`,
  description: 'Configuration and last 10 runs of a snapshot job.',
  params: Type.Object({ id }),
  returns: Job,
  permission: audits,
  extension: true,
  cli: { command: 'ryokan snapshot-job show', args: ['id'] },
});

export const snapshotJobCreate = defineMethod({
  id: 'snapshotJob.create',
  verb: 'POST',
  dryRun: 'documents',
  path: base,
  description: 'Creates a snapshot job. Also requires VM.Snapshot on every guest that the job can select.',
  params: Type.Object({ id, ...settings, retention }),
  returns: Null(),
  permission: modifies,
  extension: true,
  cli: { command: 'ryokan snapshot-job add', args: ['id'] },
});

export const snapshotJobUpdate = defineMethod({
  id: 'snapshotJob.update',
  verb: 'PUT',
  dryRun: 'documents',
  path: `${base}/{id}`,
  description: 'Changes a snapshot job. A new retention applies from the next run.',
  params: Type.Object({
    id,
    ...settings,
    retention: Optional(retention),
    ...jobChange,
  }),
  returns: Null(),
  permission: modifies,
  extension: true,
  cli: { command: 'ryokan snapshot-job set', args: ['id'] },
});

export const snapshotJobDelete = defineMethod({
  id: 'snapshotJob.delete',
  verb: 'DELETE',
  dryRun: 'documents',
  path: `${base}/{id}`,
  description: 'Removes a snapshot job. Its snapshots are kept.',
  params: Type.Object({ id }),
  returns: Null(),
  permission: modifies,
  extension: true,
  cli: { command: 'ryokan snapshot-job remove', args: ['id'] },
});

export const snapshotJobStart = defineMethod({
  id: 'snapshotJob.start',
  verb: 'POST',
  path: `${base}/{id}/run`,
  description:
    'Starts a snapshot job now, on all nodes that have selected guests. Returns one task per node.',
  params: Type.Object({ id }),
  returns: Type.Array(Type.String()),
  permission: modifies,
  extension: true,
  cli: { command: 'ryokan snapshot-job start', args: ['id'] },
});

export const snapshotLimits = defineMethod({
  id: 'snapshotJob.limits',
  verb: 'GET',
  path: '/cluster/jobs/snapshot-limits',
  description:
    'Lists the selected guests that cannot have snapshots, or whose migration or rollback they restrict. Covers the guests with VM.Audit.',
  params: Type.Object(selection),
  returns: Type.Array(
    Type.Object({
      kind: Enum(['unsupported', 'migration', 'target-storage', 'rollback']),
      guests: Type.Array(Type.Integer()),
      text: Type.String(),
      texts: Texts(),
    }),
  ),
  permission: { user: 'all' },
  extension: true,
  cli: { command: 'ryokan snapshot-job limits', columns: ['kind', 'text'] },
});

export const nodeSnapshotJobRun = defineMethod({
  id: 'snapshotJob.runOnNode',
  verb: 'POST',
  path: '/nodes/{node}/snapshot-job',
  description: "Performs this node's part of a run of a snapshot job. Called by the nodes of a cluster.",
  params: Type.Object({
    node: Node(),
    id,
    time: Optional(Type.Integer({ description: 'Record the result for the run with this time.' })),
    'started-by': startedBy(),
    vmid: Optional(Vmid()),
  }),
  returns: Type.String(),
  permission: { user: 'root' },
  proxyTo: 'node',
  task: { type: 'snapshotjob', id: 'id' },
  extension: true,
});

export const nodeSnapshotExpire = defineMethod({
  id: 'snapshotJob.expire',
  verb: 'POST',
  path: '/nodes/{node}/snapshot-expiry',
  description: 'Removes a snapshot if it has expired. The node calls this by itself.',
  params: Type.Object({
    node: Node(),
    vmid: Vmid(),
    snapname: Format('pve-configid', { maxLength: 40, description: 'Name of the snapshot.' }),
  }),
  returns: Type.String(),
  permission: { user: 'root' },
  proxyTo: 'node',
  task: { type: 'snapshotexpire', id: 'vmid' },
  extension: true,
});
