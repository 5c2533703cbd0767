/** API methods for standby jobs, which keep guests of another site ready to start. */
import { defineMethod } from '../../method.ts';
import { PropertyString } from '../../schema/property-string.ts';
import { PruneBackups } from '../../schema/storage-options.ts';
import {
  Bit,
  Enum,
  Format,
  Node,
  Null,
  type Static,
  StorageId,
  Texts,
  Type,
  Vmid,
} from '../../schema/types.ts';
import { sitePair } from '../sites/sites.ts';
import { SiteName } from '../sites/values.ts';
import { backupJobUpdate } from './backup-jobs.ts';

const Optional = Type.Optional;
const base = '/cluster/standby';
const ofNode = '/nodes/{node}/standby/{id}';
const audits = {
  and: [
    { perm: '/', privs: ['Sys.Audit'] },
    { perm: '/vms', privs: ['VM.Audit'] },
  ],
} as const;
/** A job reads every backup of its source and creates guests as root. */
const modifies = {
  and: [
    { perm: '/', privs: ['Sys.Modify'] },
    { perm: '/vms', privs: ['VM.Allocate'] },
    { perm: '/storage', privs: ['Datastore.Allocate'] },
  ],
} as const;
const shared = backupJobUpdate.params.properties;

export const standbyDefaults = {
  schedule: '*:0/15',
  retention: 'keep-last=4,keep-daily=7,keep-weekly=4',
  maxAgeMinutes: 26 * 60,
  rehearsalTimeoutSeconds: 600,
} as const;

const id = Format('pve-configid', { maxLength: 64, description: 'Job ID.' });
const Pairs = (from: string, to: string, description: string) =>
  Optional(Type.String({ pattern: `${from}=${to}(?:,${from}=${to})*`, maxLength: 8192, description }));
const [vmidPattern, namePattern] = ['[1-9]\\d{2,8}', '[A-Za-z][\\w.-]{0,63}'];

const source = StorageId('Storage with the deduplicated backups of the main site. It is only read.');
const points = StorageId('Deduplicating storage at this site that keeps the recovery points.');
const settings = {
  vmid: Optional(
    Format('pve-vmid-list', { description: 'Guests to follow, by their VMIDs at the source. Default: all.' }),
  ),
  exclude: Optional(Format('pve-vmid-list', { description: 'VMIDs at the source to leave out.' })),
  storage: Optional(StorageId('Storage for unmapped volumes. Default: the storage with the same name.')),
  'storage-map': Pairs(namePattern, namePattern, 'Storages for new volumes: SOURCE=STORAGE,...'),
  bridge: Optional(
    Format('pve-bridge-id', {
      description: 'Bridge for unmapped networks. Default: the bridge with the same name.',
    }),
  ),
  'network-map': Pairs(
    namePattern,
    `${namePattern}(?::\\d{1,4})?`,
    'SOURCE=BRIDGE or SOURCE=BRIDGE:VLAN, separated by commas. VLAN 0 removes the tag.',
  ),
  'vmid-map': Pairs(
    vmidPattern,
    vmidPattern,
    'VMIDs for new standbys: SOURCE=VMID,... Default: the same VMID if it is free, or else the next free one.',
  ),
  retention: Optional(
    PropertyString(PruneBackups, {
      description: `Recovery points to keep, by their time of receipt. Default: ${standbyDefaults.retention}.`,
    }),
  ),
  schedule: Optional(
    Format('pve-calendar-event', {
      maxLength: 128,
      description: `When to check the source for new backups. Default: ${standbyDefaults.schedule}.`,
    }),
  ),
  'max-age': Optional(
    Type.Integer({
      minimum: 1,
      default: standbyDefaults.maxAgeMinutes,
      description: 'Age in minutes at which the newest recovery point of a guest becomes a finding.',
    }),
  ),
  bwlimit: Optional(Type.Integer({ minimum: 0, description: 'Limit for reading the source, in KiB/s.' })),
  'allow-privileged': Optional(
    Type.Boolean({
      default: false,
      description:
        'Also follow privileged containers, whose root user is root on this node. Only root@pam can set this.',
    }),
  ),
  'rehearsal-schedule': Optional(
    Format('pve-calendar-event', {
      maxLength: 128,
      description: 'When to rehearse. Default: only on request.',
    }),
  ),
  'rehearsal-marker': Optional(
    Type.String({
      pattern: '\\S(?:[^\\x00-\\x1f]*\\S)?',
      maxLength: 256,
      confidential: true,
      description:
        'Text on the serial console that shows a rehearsal that a VM without a guest agent is up, for example `login:`.',
    }),
  ),
  'rehearsal-timeout': Optional(
    Type.Integer({
      minimum: 10,
      maximum: 86_400,
      description: `Seconds that each guest gets to boot in a rehearsal. Default: ${standbyDefaults.rehearsalTimeoutSeconds}.`,
    }),
  ),
  enabled: shared.enabled,
  comment: shared.comment,
};

const text = Optional(Type.String());
const Time = (description: string) => Type.Integer({ renderer: 'timestamp', description });

const RecoveryPoint = Type.Object({
  volid: Type.String({ description: 'The backup at this site.' }),
  time: Time('When the backup was taken, according to the source.'),
  received: Time('When this site had received all of it.'),
  changed: Optional(
    Type.Number({ description: 'Fraction of the data chunks that differ from the previous point.' }),
  ),
  transferred: Type.Integer({ renderer: 'bytes', description: 'Uncompressed size of the chunks read.' }),
});
export type RecoveryPoint = Static<typeof RecoveryPoint>;

export const standbyStates = ['pending', 'standby', 'incomplete', 'original', 'active', 'conflict'] as const;

const StandbyGuest = Type.Object({
  vmid: Type.Integer({ description: 'VMID at this site.' }),
  'source-vmid': Type.Integer(),
  type: Enum(['qemu', 'lxc']),
  name: text,
  uid: Optional(Type.String({ description: 'Identity of the guest. Backups of Proxmox VE have none.' })),
  state: Enum(standbyStates, {
    description:
      'pending: the standby does not exist yet. standby: it is ready to start. incomplete: an update is writing it or was interrupted, and a failover finishes that first. original: the locked original, which has not been overwritten yet. active: it has failed over. conflict: a guest that the job may not change has its identity.',
  }),
  point: Optional(Type.String({ description: 'The recovery point that the disks hold.' })),
  time: Optional(Time('Time of the newest recovery point.')),
  'active-since': Optional(Time('Time of the failover.')),
  points: Type.Array(RecoveryPoint, { description: 'Newest first.' }),
  omitted: Type.Array(Type.String(), { description: 'Options of the source that were dropped or reduced.' }),
  problem: Optional(Type.String({ description: 'Why the last update of this guest failed.' })),
  texts: Texts(),
});
export type StandbyGuest = Static<typeof StandbyGuest>;

const StandbyJob = Type.Object({
  id: Type.String(),
  node: Type.String(),
  source: Type.String(),
  points: Type.String(),
  site: Optional(Type.String({ description: 'The paired site that the source belongs to.' })),
  enabled: Bit(),
  schedule: Type.String(),
  retention: Type.String(),
  'max-age': Type.Integer(),
  'allow-privileged': Bit(),
  bwlimit: Optional(Type.Integer()),
  vmid: text,
  exclude: text,
  storage: text,
  'storage-map': text,
  bridge: text,
  'network-map': text,
  'vmid-map': text,
  'rehearsal-schedule': text,
  'rehearsal-marker': text,
  'rehearsal-timeout': Optional(Type.Integer()),
  comment: text,
  digest: Type.String(),
  'next-run': Optional(Time('Time of the next update.')),
  'last-run': Optional(Time('End of the last update.')),
  'last-contact': Optional(Time('When the source could last be listed.')),
  upid: Optional(Type.String({ description: 'Task of the last update.' })),
  status: Optional(Enum(['ok', 'failed'], { description: 'Result of the last update.' })),
  problem: text,
  texts: Texts(),
  guests: Type.Array(StandbyGuest),
});
export type StandbyJob = Static<typeof StandbyJob>;

export const standbyJobs = defineMethod({
  id: 'standby.list',
  verb: 'GET',
  path: base,
  description: 'Standby jobs with their guests and recovery points.',
  params: Type.Object({}),
  returns: Type.Array(StandbyJob),
  permission: audits,
  extension: true,
  cli: {
    command: 'ryokan standby list',
    columns: ['id', 'node', 'source', 'points', 'enabled', 'status', 'last-run', 'next-run'],
  },
});

export const standbyJob = defineMethod({
  id: 'standby.get',
  verb: 'GET',
  path: `${base}/{id}`,
  description: 'A standby job with its guests and recovery points.',
  params: Type.Object({ id }),
  returns: StandbyJob,
  permission: audits,
  extension: true,
  cli: { command: 'ryokan standby show', args: ['id'] },
});

export const standbyGuests = defineMethod({
  id: 'standby.guests',
  verb: 'GET',
  path: `${base}/{id}/guests`,
  description: 'The guests of a standby job.',
  params: Type.Object({ id }),
  returns: Type.Array(StandbyGuest),
  permission: audits,
  extension: true,
  cli: {
    command: 'ryokan standby guests',
    args: ['id'],
    columns: ['vmid', 'source-vmid', 'type', 'name', 'state', 'time', 'problem'],
  },
});

export const standbyPoints = defineMethod({
  id: 'standby.points',
  verb: 'GET',
  path: `${base}/{id}/guests/{vmid}`,
  description: 'The recovery points of a guest, newest first.',
  params: Type.Object({ id, vmid: Vmid() }),
  returns: Type.Array(RecoveryPoint),
  permission: audits,
  extension: true,
  cli: {
    command: 'ryokan standby points',
    args: ['id', 'vmid'],
    columns: ['volid', 'time', 'received', 'changed', 'transferred'],
  },
});

export const standbyJobCreate = defineMethod({
  id: 'standby.create',
  verb: 'POST',
  dryRun: 'documents',
  path: base,
  description: 'Creates a standby job.',
  params: Type.Object({
    id,
    source,
    points,
    node: Optional(Format('pve-node', { description: 'Node that keeps the standbys. Default: this node.' })),
    ...settings,
  }),
  returns: Null(),
  permission: modifies,
  extension: true,
  cli: { command: 'ryokan standby add', args: ['id'] },
});

export const standbyJobUpdate = defineMethod({
  id: 'standby.set',
  verb: 'PUT',
  dryRun: 'documents',
  path: `${base}/{id}`,
  description: 'Changes a standby job. Changed networks reach the standbys with the next update.',
  params: Type.Object({
    id,
    source: Optional(source),
    points: Optional(points),
    node: Optional(
      Format('pve-node', { description: 'Node that keeps the standbys. Migrate them there too.' }),
    ),
    ...settings,
    delete: shared.delete,
    digest: Optional(Type.String({ maxLength: 64, description: 'Fail if the job has another digest.' })),
  }),
  returns: Null(),
  permission: modifies,
  extension: true,
  cli: { command: 'ryokan standby set', args: ['id'] },
});

export const standbyJobDelete = defineMethod({
  id: 'standby.delete',
  verb: 'DELETE',
  dryRun: 'documents',
  path: `${base}/{id}`,
  description:
    'Removes a standby job. Its standbys stay locked. Its recovery points are kept, and a later job for the same guests adopts them. Those of a completed failback are removed.',
  params: Type.Object({ id }),
  returns: Null(),
  permission: modifies,
  extension: true,
  cli: { command: 'ryokan standby remove', args: ['id'] },
});

export const standbyForget = defineMethod({
  id: 'standby.forget',
  verb: 'DELETE',
  dryRun: 'documents',
  path: `${base}/{id}/guests/{vmid}`,
  description:
    'Makes a job forget a guest, so that it accepts another one with that VMID at the source. The standby and its recovery points are kept.',
  params: Type.Object({ id, vmid: Vmid() }),
  returns: Null(),
  permission: modifies,
  extension: true,
  cli: { command: 'ryokan standby forget', args: ['id', 'vmid'] },
});

const guests = Optional(
  Format('pve-vmid-list', { description: 'Only these guests, by their VMIDs at this site.' }),
);
const start = Optional(Type.Boolean({ default: true, description: 'Start the guests, in start order.' }));
const task = { permission: modifies, returns: Type.String(), proxyTo: 'node', extension: true } as const;

export const standbyRun = defineMethod({
  id: 'standby.update',
  verb: 'POST',
  path: `${ofNode}/update`,
  description: 'Fetches the newest backup of each guest, and brings the standbys to that state.',
  params: Type.Object({ node: Node(), id, guests }),
  ...task,
  task: { type: 'standbyupdate', id: 'id' },
  cli: { command: 'ryokan standby update', args: ['id'] },
});

export const standbyFailover = defineMethod({
  id: 'standby.failover',
  verb: 'POST',
  path: `${ofNode}/failover`,
  description: 'Unlocks the standbys and starts them. Works without the main site.',
  params: Type.Object({
    node: Node(),
    id,
    guests,
    time: Optional(
      Type.Integer({
        minimum: 1,
        description:
          "Use each guest's newest recovery point whose backup is not later than this time, in seconds since the epoch. The command also accepts a local time such as '2026-12-01 03:00'.",
      }),
    ),
    update: Optional(
      Type.Boolean({
        default: false,
        description: 'Fetch newer backups first. If that fails, nothing fails over.',
      }),
    ),
    force: Optional(
      Type.Boolean({
        default: false,
        description: 'Fail over even if the main site reports that it still runs a guest.',
      }),
    ),
    start,
  }),
  ...task,
  task: { type: 'standbyfailover', id: 'id' },
  cli: { command: 'ryokan standby failover', args: ['id'] },
});

export const standbySwitch = defineMethod({
  id: 'standby.switch',
  verb: 'POST',
  path: `${ofNode}/switch`,
  description:
    'Moves guests here from the paired site without loss: shuts them down and locks them there, fetches their final backups and starts the standbys.',
  params: Type.Object({ node: Node(), id, guests, start }),
  ...task,
  task: { type: 'standbyswitch', id: 'id' },
  cli: { command: 'ryokan standby switch', args: ['id'] },
});

export const standbyFailback = defineMethod({
  id: 'standby.failback',
  verb: 'POST',
  path: '/nodes/{node}/standby-failback',
  description:
    'Brings the guests back from the site that they have failed over to, also to a reinstalled main site: pairs the sites, runs a planned switch and cleans up. Can be repeated.',
  params: Type.Object({
    node: Node(),
    site: SiteName(),
    'pairing-code': Optional(
      Type.String({
        maxLength: 4096,
        secret: true,
        description:
          "The code of the other site's invitation with --failback 1. A repetition does not need it.",
      }),
    ),
    address: sitePair.params.properties.address,
    guests: Optional(
      Format('pve-vmid-list', { description: 'Only these guests, by their VMIDs at the other site.' }),
    ),
    points: Optional(
      StorageId(
        'Backup storage for the transfer, which a reinstalled site also shares with the other site. Default: a deduplicating one, or else that of the default backup job.',
      ),
    ),
    storage: Optional(
      StorageId(
        'Storage for new volumes. Default: that of the original, or else the one with the same name.',
      ),
    ),
    'storage-map': settings['storage-map'],
    bridge: settings.bridge,
    'network-map': settings['network-map'],
    bwlimit: settings.bwlimit,
    'allow-privileged': settings['allow-privileged'],
    'without-answer': Optional(
      Enum(['start', 'wait'], { description: 'For the new pairing of a reinstalled site. Default: wait.' }),
    ),
    'allow-switch': Optional(
      Type.Boolean({
        description:
          'For the new pairing of a reinstalled site: the other site may request a planned switch.',
      }),
    ),
    local: Optional(
      Type.Boolean({ default: false, description: 'Only the guests whose originals are on this node.' }),
    ),
    start,
  }),
  ...task,
  // A reinstalled site shares a storage with the other one.
  permission: { and: [...modifies.and, { perm: '/', privs: ['Permissions.Modify'] }] },
  task: { type: 'standbyfailback', id: 'site' },
  cli: { command: 'ryokan standby failback', args: ['site', 'pairing-code'] },
});

export const standbyUnlock = defineMethod({
  id: 'standby.unlock',
  verb: 'POST',
  path: '/nodes/{node}/standby-unlock',
  description:
    'Unlocks a standby or a locked original as it is, without asking the other site. Make sure first that the guest does not run there.',
  params: Type.Object({ node: Node(), vmid: Vmid() }),
  ...task,
  task: { type: 'standbyunlock', id: 'vmid' },
  cli: { command: 'ryokan standby unlock', args: ['vmid'] },
});
