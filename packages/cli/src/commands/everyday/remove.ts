/** `ryokan remove` deletes guests after a confirmation. */

import { ApiError, exitCode, LocalError, UsageError } from '../../errors.ts';
import { type LocalCommand, singleParam } from '../../local-command.ts';
import type { Session } from '../../session.ts';
import { dryRun, printConsequences } from '../operations/consequences.ts';
import { findGuests, type GuestRow, guestLabel, guestPath } from './find-guest.ts';
import {
  currentStatus,
  forEachGuest,
  guestHelp,
  guestSpec,
  namedGuests,
  note,
  runTask,
  waitForHa,
} from './guest-command.ts';

const spec = guestSpec('remove', 'several', { yes: { type: 'boolean' } });

/** The lock of a hibernated VM. Unlike the others, it belongs to no operation that will end. */
const hibernated = 'suspended';

/** Lets the dry run pass for a guest that this command will power off first. */
const asIfStopped = { lxc: { force: '1' }, qemu: { 'assume-stopped': '1' } } as const;

const removalParams = (lock: string | undefined) => ({
  purge: '1',
  ...(lock === hibernated ? { skiplock: '1' } : {}),
});

/** The node checks this too, but only after the guest has been powered off. */
async function assertRemovable({ api }: Session, guest: GuestRow): Promise<void> {
  const { data } = await api.call('GET', `${guestPath(guest)}/config`, {});
  const { protection, lock } = data as { protection?: number | string; lock?: string };
  const program = guest.type === 'lxc' ? 'pct' : 'qm';
  if (Number(protection) === 1)
    throw new ApiError(
      500,
      `${guestLabel(guest)} is protected, so nothing was removed. To allow it, run '${program} set ${guest.vmid} --protection 0' on ${guest.node}`,
    );
  if (lock !== undefined && lock !== hibernated)
    throw new ApiError(
      500,
      `${guestLabel(guest)} is locked (${lock}), so nothing was removed. Wait until that operation has ended`,
    );
}

async function confirm(session: Session, guests: readonly GuestRow[]): Promise<void> {
  const { askLine } = session.system;
  if (!askLine)
    throw new UsageError('nothing was removed. Without a terminal, confirm with --yes', spec.words);
  const lines = guests.map(
    (guest) => `  ${guestLabel(guest)} on ${guest.node}, ${guest.template ? 'template' : guest.status}\n`,
  );
  session.system.err(`This powers off and removes the following. Backups are kept.\n${lines.join('')}`);
  const reports = [];
  for (const guest of guests) {
    const params = {
      ...removalParams(guest.lock),
      ...(guest.status === 'stopped' ? {} : asIfStopped[guest.type]),
    };
    reports.push(await dryRun(session, 'DELETE', guestPath(guest), params));
  }
  printConsequences(session, reports);
  if (!/^y(es)?$/i.test((await askLine('Remove (yes/no)? ')).trim().normalize('NFKC')))
    throw new LocalError('nothing was removed');
  // The question may have been open for hours, in which a VMID can pass to another guest.
  const current = await findGuests(
    session,
    guests.map(({ vmid }) => String(vmid)),
  );
  const changed = guests.find(
    ({ uid, name }, index) => uid !== current[index]?.uid || name !== current[index]?.name,
  );
  if (changed) throw new LocalError(`${guestLabel(changed)} has changed meanwhile, so nothing was removed`);
}

async function remove(session: Session, guest: GuestRow): Promise<number> {
  const path = guestPath(guest);
  const { status, ha, lock } = await currentStatus(session, guest);
  if (status === 'running') {
    note(session, `Stopping ${guestLabel(guest)}`);
    const code = await runTask(
      session,
      'POST',
      `${path}/status/stop`,
      { 'overrule-shutdown': '1' },
      { alwaysWaits: true },
    );
    if (code !== exitCode.ok) return code;
    if (ha?.managed) await waitForHa(session, guest, 'stopped');
  }
  note(session, `Removing ${guestLabel(guest)}`);
  return runTask(session, 'DELETE', path, removalParams(lock));
}

export const removeCommand: LocalCommand = {
  spec,
  description:
    'Moves guests to the trash with their disks and snapshots, after a confirmation. Backups are kept.',
  paramHelp: { ...guestHelp, yes: { description: 'Do not ask.' } },
  async run(session, parsed) {
    const guests = await namedGuests(session, parsed, { withTemplates: true });
    for (const guest of guests) await assertRemovable(session, guest);
    if (singleParam(parsed, 'yes') !== '1') await confirm(session, guests);
    return forEachGuest(session, guests, (guest) => remove(session, guest));
  },
};
