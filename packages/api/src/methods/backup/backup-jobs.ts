/** API methods for backup jobs and for finding the guests and disks that they do not cover. */
import { defineMethod } from '../../method.ts';
// Registers the calendar event format used by schedules.
import '../../schema/calendar-event.ts';
import { backupOptions } from '../../schema/backup-options.ts';
import { Bit, Enum, Format, Node, Null, Texts, Type, Vmid } from '../../schema/types.ts';

const Optional = Type.Optional;
const audits = { perm: '/', privs: ['Sys.Audit'] } as const;
const modifies = { perm: '/', privs: ['Sys.Modify'] } as const;

const id = () => Type.String({ pattern: '\\S+', maxLength: 50, description: 'Job ID.' });
const settings = {
  ...backupOptions,
  schedule: Optional(
    Format('pve-calendar-event', {
      maxLength: 128,
      description: 'Schedule as a calendar event: daily, mon..fri 22:00, */6:00.',
    }),
  ),
  starttime: Optional(
    Type.String({ pattern: '\\d{1,2}:\\d{1,2}', description: 'Deprecated: use schedule. Time of day.' }),
  ),
  dow: Optional(
    Format('pve-day-of-week-list', {
      requires: 'starttime',
      description: 'Deprecated: use schedule. Days of the week.',
    }),
  ),
  enabled: Optional(Type.Boolean({ default: true, description: 'Whether the job runs on its schedule.' })),
  'repeat-missed': Optional(
    Type.Boolean({ default: true, description: 'Run missed jobs after the node has started.' }),
  ),
  comment: Optional(Type.String({ maxLength: 512, description: 'Comment.' })),
  stop: Optional(Type.Boolean({ default: false, description: 'Accepted; has no effect.' })),
};

const withoutRequirement = <Schema extends object>(schema: Schema): Schema => ({
  ...schema,
  requires: undefined,
});

const Job = Type.Object(
  {
    id: Type.String(),
    type: Type.String(),
    enabled: Bit(),
    schedule: Optional(Type.String()),
    comment: Optional(Type.String()),
    storage: Optional(Type.String()),
    dumpdir: Optional(Type.String()),
    vmid: Optional(Type.String()),
    pool: Optional(Type.String()),
    tags: Optional(Type.String()),
    node: Optional(Type.String()),
    exclude: Optional(Type.String()),
    mode: Optional(Type.String()),
    'repeat-missed': Optional(Bit()),
    'boot-test': Optional(Type.String()),
    'copy-to': Optional(Type.String()),
    decrypt: Optional(Bit()),
    'test-only': Optional(Bit()),
    'next-run': Optional(Type.Integer({ renderer: 'timestamp', description: 'Seconds since the epoch.' })),
    'prune-backups': Optional(Type.Record(Type.String(), Type.Any())),
    'exclude-path': Optional(Type.Array(Type.String())),
    problem: Optional(Type.String({ description: 'Why the next run will fail (extension).' })),
    texts: Texts(),
  },
  { additionalProperties: true },
);

export const backupJobs = defineMethod({
  id: 'backup.jobs',
  verb: 'GET',
  path: '/cluster/backup',
  description: 'Backup jobs with their next run.',
  params: Type.Object({}),
  returns: Type.Array(Job),
  permission: audits,
});

export const backupJobCreate = defineMethod({
  id: 'backup.jobCreate',
  verb: 'POST',
  dryRun: 'documents',
  path: '/cluster/backup',
  description: 'Creates a backup job. Every node runs it for its own guests.',
  params: Type.Object({
    id: Optional(Format('pve-configid', { maxLength: 50, description: 'Job ID. Default: a new one.' })),
    ...settings,
  }),
  returns: Null(),
  permission: modifies,
});

export const backupJob = defineMethod({
  id: 'backup.job',
  verb: 'GET',
  path: '/cluster/backup/{id}',
  description: 'Configuration of a backup job.',
  params: Type.Object({ id: id() }),
  returns: Job,
  permission: audits,
});

export const backupJobUpdate = defineMethod({
  id: 'backup.jobUpdate',
  verb: 'PUT',
  dryRun: 'documents',
  path: '/cluster/backup/{id}',
  description: 'Changes a backup job.',
  params: Type.Object({
    id: id(),
    ...settings,
    // The job already has its storage.
    'notes-template': withoutRequirement(settings['notes-template']),
    protected: withoutRequirement(settings.protected),
    delete: Optional(
      Format('pve-configid-list', {
        description: 'Comma-separated options to reset to their defaults.',
      }),
    ),
  }),
  returns: Null(),
  permission: modifies,
});

export const backupJobDelete = defineMethod({
  id: 'backup.jobDelete',
  verb: 'DELETE',
  dryRun: 'documents',
  path: '/cluster/backup/{id}',
  description: 'Removes a backup job. Its backups are kept.',
  params: Type.Object({ id: id() }),
  returns: Null(),
  permission: modifies,
});

export const backupJobStart = defineMethod({
  id: 'backup.jobStart',
  verb: 'POST',
  path: '/cluster/backup/{id}/run',
  description: 'Starts a backup job now, on all nodes that have selected guests. Returns one task per node.',
  params: Type.Object({ id: id() }),
  returns: Type.Array(Type.String()),
  permission: modifies,
  extension: true,
  cli: { command: 'vzdump start-job', args: ['id'] },
});

const runTime = () =>
  Type.Integer({
    renderer: 'timestamp',
    description: 'When the run was due or requested, in seconds since the epoch.',
  });

export const startedBy = () =>
  Optional(
    Type.String({
      maxLength: 256,
      pattern: '^[^\\s:/]+$',
      confidential: false,
      description: 'The user or API token that has started the run.',
    }),
  );

export const backupJobJoinRun = defineMethod({
  id: 'backup.jobJoinRun',
  verb: 'POST',
  path: '/nodes/{node}/vzdump/join-run',
  description: "Starts this node's part of a run of a backup job. Called by the nodes of a cluster.",
  params: Type.Object({ node: Node(), id: id(), time: runTime(), 'started-by': startedBy() }),
  returns: Type.Union([Type.String(), Type.Null()]),
  permission: { user: 'root' },
  proxyTo: 'node',
  extension: true,
});

const RunStatus = () =>
  Enum(['ok', 'warning', 'running', 'unknown', 'missed', 'failed'], {
    description:
      'unknown: a node with selected guests has not reported a result; missed: it was off when the run was due.',
  });

export const backupJobRuns = defineMethod({
  id: 'cluster.backup-info.runs',
  verb: 'GET',
  path: '/cluster/backup-info/runs',
  description:
    'The last 10 runs of each backup job, the newest first. A run has the worst result of its nodes.',
  params: Type.Object({ id: Optional(id()) }),
  returns: Type.Array(
    Type.Object({
      id: Type.String({ description: 'Job ID.' }),
      time: runTime(),
      status: RunStatus(),
      nodes: Type.Array(
        Type.Object({
          node: Type.String(),
          status: RunStatus(),
          guests: Type.Integer({ description: 'Number of selected guests on the node.' }),
          upid: Optional(Type.String()),
          problem: Optional(Type.String({ description: 'Reason of the failure.' })),
          texts: Texts(),
        }),
      ),
    }),
  ),
  permission: audits,
  extension: true,
  cli: { command: 'vzdump job-runs' },
});

export const backupJobVolumes = defineMethod({
  id: 'backup.jobVolumes',
  verb: 'GET',
  path: '/cluster/backup/{id}/included_volumes',
  description: 'Guests of a backup job with their included and excluded disks.',
  params: Type.Object({ id: id() }),
  returns: Type.Object({
    children: Type.Array(
      Type.Object({
        id: Type.Integer(),
        name: Optional(Type.String()),
        type: Enum(['qemu', 'lxc', 'unknown']),
        children: Optional(
          Type.Array(
            Type.Object({
              id: Type.String({ description: 'Configuration key of the disk.' }),
              name: Type.String({ description: 'Volume.' }),
              included: Bit(),
              reason: Type.String({ description: 'Reason why the disk is included or excluded.' }),
            }),
          ),
        ),
      }),
    ),
  }),
  permission: audits,
});

export const guestsNotBackedUp = defineMethod({
  id: 'cluster.backup-info.not-backed-up',
  verb: 'GET',
  path: '/cluster/backup-info/not-backed-up',
  description: 'Guests that are not part of any enabled backup job, or that have excluded disks.',
  params: Type.Object({}),
  returns: Type.Array(
    Type.Object({
      vmid: Vmid(),
      type: Enum(['qemu', 'lxc']),
      name: Optional(Type.String()),
      reason: Optional(
        Enum(
          [
            'no-job',
            'job-disabled',
            'backup-failed',
            'backup-missing',
            'backup-unreadable',
            'disks-excluded',
          ],
          {
            description: 'What is missing (extension).',
          },
        ),
      ),
      disks: Optional(Type.Array(Type.String(), { description: 'Excluded disks (extension).' })),
    }),
  ),
  permission: audits,
});

export const backupSizes = defineMethod({
  id: 'backup.sizes',
  verb: 'GET',
  path: '/cluster/backup-info/sizes',
  description:
    'The configured size of the disks that backups include, for each guest that the caller may audit.',
  params: Type.Object({}),
  returns: Type.Array(Type.Object({ vmid: Type.Integer(), size: Type.Integer({ renderer: 'bytes' }) })),
  permission: { user: 'all' },
  extension: true,
});
