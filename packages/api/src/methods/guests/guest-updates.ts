/** API methods that find and install the updates of guests. */
import { defineMethod } from '../../method.ts';
import { Bit, Enum, Node, Null, type Static, Texts, Type, Vmid } from '../../schema/types.ts';

const Optional = Type.Optional;
const base = '/cluster/guest-updates';
const path = '/nodes/{node}/guest-updates/{vmid}';
const guest = { node: Node(), vmid: Vmid() };
/** The handler also requires the other privilege of `execPrivileges`, which depends on the type of the guest. */
const inGuest = {
  permission: { perm: '/vms/{vmid}', privs: ['VM.Console'] },
  proxyTo: 'node',
  extension: true,
} as const;

export const defaultSilenceSeconds = 1800;
/** An older check counts as unknown. */
export const maxCheckAgeDays = 7;

export const updateOptions = {
  reboot: Optional(Type.Boolean({ default: false, description: 'Reboot the guests that need it.' })),
  wait: Optional(
    Type.Integer({
      minimum: 1,
      maximum: 86_400,
      description:
        "Seconds within which a guest's services must work again. Default: the start period of its service check, or else 120.",
    }),
  ),
  timeout: Optional(
    Type.Integer({
      minimum: 10,
      maximum: 43_200,
      description: `Seconds without output after which a package manager counts as hung. Default: ${defaultSilenceSeconds}.`,
    }),
  ),
};

const images = Optional(
  Type.Boolean({ default: true, description: 'Include the images of an application or a stack.' }),
);
const Count = (description: string) =>
  Optional(Type.Integer({ description: `${description} Absent if unknown.` }));

const GuestUpdates = Type.Object({
  vmid: Type.Integer(),
  name: Optional(Type.String()),
  node: Type.String(),
  type: Enum(['qemu', 'lxc']),
  kind: Enum(['system', 'application', 'stack']),
  state: Enum(['unknown', 'current', 'pending', 'updating', 'failed'], {
    description: 'failed: the last update has failed or was interrupted.',
  }),
  updates: Count('Number of pending package updates.'),
  security: Count('Number of security updates among them.'),
  held: Count('Number of further updates that apt keeps back.'),
  'held-security': Count('Number of security updates among those that apt keeps back.'),
  'held-packages': Optional(Type.Array(Type.String(), { description: 'Up to 50 names of those.' })),
  reboot: Optional(Bit('The guest needs a reboot. Absent if unknown.')),
  packages: Optional(
    Type.Array(Type.String(), { description: 'Up to 50 names, the security updates first.' }),
  ),
  images: Optional(
    Type.Array(Type.String(), { description: 'The images that have a newer version. Absent if unknown.' }),
  ),
  checked: Optional(Type.Integer({ renderer: 'timestamp', description: 'Time of the oldest check shown.' })),
  reason: Optional(Type.String({ description: 'Why something is unknown.' })),
  updated: Optional(Type.Integer({ renderer: 'timestamp', description: 'Time of the last update.' })),
  upid: Optional(Type.String({ description: 'Task of the last update.' })),
  failure: Optional(Type.String({ description: 'Why the last update has failed.' })),
  snapshot: Optional(
    Type.String({ description: 'The snapshot to roll back to after a failure, if the caller may.' }),
  ),
  permitted: Bit('The caller may check and update the guest.'),
  texts: Texts(),
});
export type GuestUpdates = Static<typeof GuestUpdates>;

export const guestUpdateList = defineMethod({
  id: 'guestUpdates.list',
  verb: 'GET',
  path: base,
  description: `Lists the pending updates of the guests with VM.Audit, as last checked. Runs nothing in a guest. A check that has failed or is older than ${maxCheckAgeDays} days has no counts.`,
  params: Type.Object({}),
  returns: Type.Array(GuestUpdates),
  permission: { user: 'all' },
  extension: true,
});

export const guestUpdatesCheck = defineMethod({
  id: 'guestUpdates.check',
  verb: 'POST',
  path: `${base}/check`,
  description:
    'Refreshes the package lists of guests, and asks the registries for newer images. Requires the permission to run commands in each guest.',
  params: Type.Object({
    vms: Optional(
      Type.Array(Vmid(), {
        minItems: 1,
        description: 'Default: all guests in which the caller may run commands.',
      }),
    ),
  }),
  returns: Type.String(),
  permission: { user: 'all' },
  task: { type: 'guestupdatecheck' },
  extension: true,
});

export const guestUpdatesRun = defineMethod({
  id: 'guestUpdates.run',
  verb: 'POST',
  path: base,
  description:
    'Updates guests one at a time, each after a snapshot, and stops at the first failure. Requires the permission to run commands in each guest.',
  params: Type.Object({
    vms: Optional(
      Type.Array(Vmid(), { minItems: 1, description: 'The guests, in the order of their updates.' }),
    ),
    all: Optional(
      Type.Boolean({
        description:
          'Update all guests in which you may run commands, and skip those on which it cannot begin.',
      }),
    ),
    ...updateOptions,
  }),
  returns: Type.String(),
  permission: { user: 'all' },
  task: { type: 'guestupdates' },
  extension: true,
});

export const guestUpdateCheck = defineMethod({
  ...inGuest,
  id: 'guestUpdate.check',
  verb: 'POST',
  path: `${path}/check`,
  description: 'Finds the pending updates of one guest.',
  params: Type.Object({ ...guest, images }),
  returns: Type.String(),
  task: { type: 'guestcheck', id: 'vmid' },
});

export const guestUpdateInstall = defineMethod({
  ...inGuest,
  id: 'guestUpdate.install',
  verb: 'POST',
  path,
  description:
    'Takes a snapshot that expires, updates one guest and waits for its services. Uses the package lists of a check from the last 24 hours.',
  params: Type.Object({ ...guest, images, ...updateOptions }),
  returns: Type.String(),
  task: { type: 'guestupdate', id: 'vmid' },
});

export const guestUpdateLog = defineMethod({
  ...inGuest,
  id: 'guestUpdate.log',
  verb: 'GET',
  path: `${path}/log`,
  description: 'Returns the end of what the package manager has printed, from the running guest.',
  params: Type.Object(guest),
  returns: Type.Object({ text: Type.String({ description: 'At most 64 KiB.' }) }),
});

export const guestUpdateAccept = defineMethod({
  ...inGuest,
  id: 'guestUpdate.accept',
  verb: 'POST',
  dryRun: 'documents',
  path: `${path}/accept`,
  description: 'Keeps a guest as a failed update has left it, so that it no longer stops later runs.',
  params: Type.Object(guest),
  returns: Null(),
});
