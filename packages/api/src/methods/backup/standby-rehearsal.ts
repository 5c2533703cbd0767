/** API methods for rehearsals, which boot temporary copies of the guests of a standby job on an isolated network. */
import { defineMethod } from '../../method.ts';
import { Enum, Node, type Static, StorageId, Texts, Type, Vmid } from '../../schema/types.ts';
import { standbyFailover, standbyJob, standbyJobCreate, standbyRun } from './standby.ts';

const Optional = Type.Optional;
const { id, guests } = standbyRun.params.properties;
const settings = standbyJobCreate.params.properties;
const Time = (description: string) => Type.Integer({ renderer: 'timestamp', description });
const Seconds = (description: string) => Optional(Type.Integer({ renderer: 'duration', description }));

const RehearsedGuest = Type.Object({
  vmid: Type.Integer({ description: 'VMID of the standby.' }),
  type: Enum(['qemu', 'lxc']),
  name: Optional(Type.String()),
  state: Enum(['up', 'running', 'failed'], {
    description: 'running: the VM has started, but has no guest agent that could report that it is up.',
  }),
  point: Optional(Type.String({ description: 'The recovery point that was booted.' })),
  time: Optional(Time('When its backup was taken.')),
  copy: Optional(Type.Integer({ description: 'VMID of the temporary copy.' })),
  'up-after': Seconds('Seconds from the start of the first guest until this one was up.'),
  problem: Optional(Type.String()),
  texts: Texts(),
});
export type RehearsedGuest = Static<typeof RehearsedGuest>;

const Rehearsal = Type.Object({
  upid: Type.String(),
  node: Type.String(),
  time: Time('Start of the rehearsal.'),
  until: Optional(Time('Set if the rehearsal has used the recovery points of this earlier time.')),
  status: Enum(['ok', 'warning', 'failed'], {
    description: 'warning: no guest failed, but the boot of some could not be confirmed.',
  }),
  'recovery-time': Seconds(
    'Seconds from the start of the first guest until the last one was up. Only guests in the state up count.',
  ),
  'data-age': Seconds(
    'Age in seconds of the oldest recovery point that was booted, at the start of the rehearsal.',
  ),
  guests: Type.Array(RehearsedGuest, { description: 'In start order.' }),
});
export type Rehearsal = Static<typeof Rehearsal>;

export const standbyRehearse = defineMethod({
  id: 'standby.rehearse',
  verb: 'POST',
  path: '/nodes/{node}/standby/{id}/rehearse',
  description:
    'Boots temporary copies of the newest or of earlier recovery points together, in start order, on an isolated network, and stores a report. The standbys and the main site are not affected.',
  params: Type.Object({
    node: Node(),
    id,
    guests,
    time: standbyFailover.params.properties.time,
    storage: Optional(StorageId('Storage for the temporary disks. Default: chosen for each guest.')),
    timeout: settings['rehearsal-timeout'],
    marker: settings['rehearsal-marker'],
    hold: Optional(
      Type.Integer({
        minimum: 0,
        maximum: 1440,
        default: 0,
        description:
          'Minutes for which the copies keep running after the report. Stopping the task removes them.',
      }),
    ),
  }),
  returns: Type.String(),
  permission: standbyRun.permission,
  proxyTo: 'node',
  task: { type: 'standbyrehearse', id: 'id' },
  extension: true,
  cli: { command: 'ryokan standby rehearse', args: ['id'] },
});

export const standbyRehearsals = defineMethod({
  id: 'standby.rehearsals',
  verb: 'GET',
  path: '/cluster/standby/{id}/rehearsals',
  description: 'The reports of the last rehearsals of a standby job, newest first.',
  params: Type.Object({ id }),
  returns: Type.Array(Rehearsal),
  permission: standbyJob.permission,
  extension: true,
  cli: {
    command: 'ryokan standby rehearsals',
    args: ['id'],
    columns: ['time', 'until', 'status', 'recovery-time', 'data-age'],
  },
});

export const standbyScreenshot = defineMethod({
  id: 'standby.screenshot',
  verb: 'GET',
  path: '/nodes/{node}/standby/{id}/screenshot',
  description: "The screen of a VM's copy at the end of its last rehearsal on this node.",
  params: Type.Object({ node: Node(), id, vmid: Vmid() }),
  returns: Type.Object({
    screenshot: Optional(Type.String({ description: 'PNG, in base64. Containers have none.' })),
  }),
  // The VMID may belong to another guest by now, so a permission on it is not enough.
  permission: { perm: '/vms', privs: ['VM.Console'] },
  proxyTo: 'node',
  extension: true,
});
