/** API methods for running, inspecting and pruning guest backups. See backup-jobs.ts for scheduled jobs. */
import { defineMethod } from '../../method.ts';
import { backupOptions } from '../../schema/backup-options.ts';
import { PropertyString } from '../../schema/property-string.ts';
import { PruneBackups } from '../../schema/storage-options.ts';
import { Enum, Node, StorageId, Texts, Type, Vmid } from '../../schema/types.ts';

const Optional = Type.Optional;
const anyUser = { user: 'all' } as const;

export const backupRun = defineMethod({
  id: 'backup.run',
  verb: 'POST',
  path: '/nodes/{node}/vzdump',
  description: 'Backs up guests of the node, one at a time.',
  params: Type.Object({
    ...backupOptions,
    node: Node(),
    'job-id': Optional(
      Type.String({
        pattern: '\\S+',
        maxLength: 50,
        description: 'ID of the backup job that starts this run.',
      }),
    ),
    'like-job': Optional(
      Type.Boolean({
        default: false,
        description:
          'For one guest: take the storage and the omitted settings from its backup job. The backup still counts as a manual one (extension).',
      }),
    ),
    stop: Optional(
      Type.Boolean({
        default: false,
        description: 'Stop running backups of this node, and then back up the selected guests, if any.',
      }),
    ),
    stdout: Optional(
      Type.Boolean({
        description: 'Write the archive of one guest to standard output. Only for the vzdump command.',
      }),
    ),
    pipe: Optional(
      Type.String({
        maxLength: 4096,
        description: 'FIFO on the node that receives the archive. The vzdump command sets it (extension).',
      }),
    ),
  }),
  returns: Type.String(),
  permission: anyUser,
  proxyTo: 'node',
  task: { type: 'vzdump', id: 'vmid' },
  cli: { command: 'vzdump', args: ['vmid'] },
});

export const backupDefaults = defineMethod({
  id: 'backup.defaults',
  verb: 'GET',
  path: '/nodes/{node}/vzdump/defaults',
  description: 'Default options of backups.',
  params: Type.Object({ node: Node(), storage: Optional(StorageId()) }),
  returns: Type.Object({
    mode: Optional(Type.String()),
    compress: Optional(Type.String()),
    storage: Optional(Type.String()),
    'prune-backups': Optional(Type.String()),
    'notes-template': Optional(Type.String()),
    bwlimit: Optional(Type.Integer()),
    ionice: Optional(Type.Integer()),
    lockwait: Optional(Type.Integer()),
    stopwait: Optional(Type.Integer()),
    zstd: Optional(Type.Integer()),
    dumpdir: Optional(Type.String()),
    tmpdir: Optional(Type.String()),
    script: Optional(Type.String()),
    mailto: Optional(Type.String()),
  }),
  permission: anyUser,
  proxyTo: 'node',
});

export const backupConfig = defineMethod({
  id: 'backup.extractConfig',
  verb: 'GET',
  path: '/nodes/{node}/vzdump/extractconfig',
  description: 'Configuration of the guest in a backup.',
  params: Type.Object({ node: Node(), volume: Type.String({ description: 'Volume ID of the backup.' }) }),
  returns: Type.String(),
  permission: anyUser,
  proxyTo: 'node',
  cli: { command: 'pvesm extractconfig', args: ['volume'] },
});

export const backupFormerGuests = defineMethod({
  id: 'backup.formerGuests',
  verb: 'GET',
  path: '/nodes/{node}/storage/{storage}/former-guests',
  description: 'Names the guests in the backups whose VMID is unused or belongs to another guest now.',
  params: Type.Object({ node: Node(), storage: StorageId(), vmid: Optional(Vmid()) }),
  returns: Type.Array(
    Type.Object({
      volid: Type.String(),
      guest: Type.String({ description: 'The guest in the backup.' }),
      texts: Texts(),
    }),
  ),
  permission: {
    perm: '/storage/{storage}',
    privs: ['Datastore.Audit', 'Datastore.AllocateSpace'],
    any: true,
  },
  proxyTo: 'node',
  extension: true,
});

const pruneParams = {
  node: Node(),
  storage: StorageId(),
  'prune-backups': Optional(
    PropertyString(PruneBackups, {
      description: 'Retention to use instead of the retention of the storage.',
    }),
  ),
  type: Optional(Enum(['qemu', 'lxc'], { description: 'Only backups of this type of guest.' })),
  vmid: Optional(Vmid()),
  job: Optional(
    Type.String({
      pattern: '\\S+',
      maxLength: 50,
      description:
        'Only the backups of this job, and those of no job. A retention in the request replaces that of the job. Without this option, a backup stays while the job that made it would keep it (extension).',
    }),
  ),
};

export const prunePreview = defineMethod({
  id: 'backup.prunePreview',
  verb: 'GET',
  path: '/nodes/{node}/storage/{storage}/prunebackups',
  description: 'Shows which backups the retention settings would keep and remove, without removing them.',
  params: Type.Object({
    ...pruneParams,
    'after-backup': Optional(
      Type.Boolean({
        default: false,
        description:
          'Show what a backup of each guest would remove if it were made now, by `job` or else manually. The new backup takes one of the places (extension).',
      }),
    ),
  }),
  returns: Type.Array(
    Type.Object({
      volid: Type.String(),
      ctime: Type.Integer({ renderer: 'timestamp', description: 'Seconds since the epoch.' }),
      mark: Enum(['keep', 'remove', 'protected', 'renamed']),
      type: Type.String(),
      vmid: Optional(Type.Integer()),
    }),
  ),
  permission: {
    perm: '/storage/{storage}',
    privs: ['Datastore.Audit', 'Datastore.AllocateSpace'],
    any: true,
  },
  proxyTo: 'node',
});

export const pruneBackups = defineMethod({
  id: 'backup.prune',
  verb: 'DELETE',
  path: '/nodes/{node}/storage/{storage}/prunebackups',
  description: 'Removes the backups that the retention settings do not keep.',
  params: Type.Object(pruneParams),
  returns: Type.String(),
  permission: anyUser,
  proxyTo: 'node',
  task: { type: 'prunebackups', id: 'storage' },
});

export const storageUpkeep = defineMethod({
  id: 'backup.upkeep',
  verb: 'POST',
  path: '/nodes/{node}/storage/{storage}/upkeep',
  description:
    'Frees the space of removed deduplicated backups, and checks that the others still have their data. The node also does this on its own.',
  params: Type.Object({ node: pruneParams.node, storage: pruneParams.storage }),
  returns: Type.String(),
  permission: { perm: '/storage/{storage}', privs: ['Datastore.Allocate'] },
  proxyTo: 'node',
  task: { type: 'storageupkeep', id: 'storage' },
  extension: true,
});
