/** The parameters and result fields that snapshot, update and power jobs share. */
import { Bit, Format, Type } from '../../schema/types.ts';
import { backupJobRuns, backupJobUpdate } from '../backup/backup-jobs.ts';

const Optional = Type.Optional;
const backup = backupJobUpdate.params.properties;

export const id = Format('pve-configid', { maxLength: 64, description: 'Job ID.' });

export const jobSelection = {
  vmid: backup.vmid,
  all: Optional(Type.Boolean({ default: false, description: 'Select all guests.' })),
  pool: Optional(Format('pve-poolid', { description: 'Select the guests of this pool.' })),
  tags: Optional(
    Format('pve-tag-list', { description: 'Select the guests with at least one of these tags.' }),
  ),
  exclude: backup.exclude,
  node: Optional(Format('pve-node', { description: 'Only the guests on this node.' })),
};

export const jobSettings = {
  ...jobSelection,
  schedule: backup.schedule,
  enabled: backup.enabled,
  comment: backup.comment,
};

/** The parameters that only a change of an existing job takes. */
export const jobChange = {
  delete: backup.delete,
  digest: Optional(Type.String({ maxLength: 64, description: 'Fail if the job has another digest.' })),
};

const text = Optional(Type.String());
export const jobFields = {
  id: Type.String(),
  enabled: Bit(),
  all: Bit(),
  schedule: text,
  vmid: text,
  pool: text,
  tags: text,
  exclude: text,
  node: text,
  comment: text,
  digest: Type.String(),
  'next-run': Optional(Type.Integer({ renderer: 'timestamp', description: 'Seconds since the epoch.' })),
  status: Optional(backupJobRuns.returns.items.properties.status),
  runs: backupJobRuns.returns,
};
