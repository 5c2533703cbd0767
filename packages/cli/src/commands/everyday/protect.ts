/** `ryokan snapshot` and `ryokan backup`. */
import { ApiError, exitCode, UsageError } from '../../errors.ts';
import { type LocalCommand, singleParam } from '../../local-command.ts';
import { confirmConsequences } from '../operations/consequences.ts';
import { findGuest, guestLabel, guestPath } from './find-guest.ts';
import {
  apiParams,
  forEachGuest,
  guestHelp,
  guestSpec,
  namedGuests,
  note,
  runTask,
} from './guest-command.ts';

/** Returns a name such as `snap-20270131-093000`, in local time. */
function snapshotName(now = new Date()): string {
  const local = new Date(now.getTime() - now.getTimezoneOffset() * 60_000).toISOString();
  return `snap-${local.slice(0, 19).replace(/[-:]/g, '').replace('T', '-')}`;
}

const snapshotSpec = guestSpec('snapshot', 'one', {
  snapname: { type: 'string' },
  description: { type: 'string' },
  vmstate: { type: 'boolean' },
});

const snapshot: LocalCommand = {
  spec: { ...snapshotSpec, args: ['guest', 'snapname'] },
  description: 'Takes a snapshot of a guest.',
  paramHelp: {
    ...guestHelp,
    snapname: { description: 'Name of the snapshot.', default: 'the date and time' },
    description: { description: 'Note to store with the snapshot.' },
    vmstate: { description: 'Include the memory of a running VM.' },
  },
  async run(session, parsed) {
    const guest = await findGuest(session, singleParam(parsed, 'guest') ?? '');
    if (guest.type === 'lxc' && 'vmstate' in parsed.params)
      throw new UsageError(
        `--vmstate is for VMs, but ${guestLabel(guest)} is a container`,
        snapshotSpec.words,
      );
    const snapname = singleParam(parsed, 'snapname') ?? snapshotName();
    const [path, params] = [`${guestPath(guest)}/snapshot`, { ...apiParams(parsed), snapname }];
    await confirmConsequences(session, { verb: 'POST', path, params: {} }, path, params);
    note(session, `Taking the snapshot ${snapname} of ${guestLabel(guest)}`);
    const code = await runTask(session, 'POST', path, params);
    if (code === exitCode.ok) note(session, `To return to it: ryokan rollback ${guest.vmid} ${snapname}`);
    return code;
  },
};

const backup: LocalCommand = {
  spec: guestSpec('backup', 'several', {
    storage: { type: 'string', format: 'pve-storage-id' },
    mode: { type: 'string', enum: ['snapshot', 'suspend', 'stop'] },
    protected: { type: 'boolean' },
  }),
  description: "Backs up guests. 'vzdump' has more options.",
  paramHelp: {
    ...guestHelp,
    storage: { description: 'Storage for the backup.', default: "that of the guest's backup job" },
    mode: { description: 'snapshot keeps the guest running, and stop shuts it down for the backup.' },
    protected: { description: 'Protect the backup from pruning and removal.' },
  },
  run: async (session, parsed) =>
    forEachGuest(session, await namedGuests(session, parsed), ({ node, vmid }) => {
      const path = `/nodes/${encodeURIComponent(node)}/vzdump`;
      // A backup on request is an additional one, and removes no other.
      const params = { ...apiParams(parsed), vmid: String(vmid), remove: '0' };
      return runTask(session, 'POST', path, { ...params, 'like-job': '1' }).catch((error: unknown) => {
        // During an upgrade, the node of the guest may not know the option yet.
        if (error instanceof ApiError && 'like-job' in error.errors)
          return runTask(session, 'POST', path, params);
        throw error;
      });
    }),
};

export const protectCommands: readonly LocalCommand[] = [snapshot, backup];
