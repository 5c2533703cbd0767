/** `ryokan start`, `stop` and `restart`. A guest that is already in the requested state is not an error. */
import type { ParamValues } from '../../arguments.ts';
import { exitCode } from '../../errors.ts';
import { type LocalCommand, singleParam } from '../../local-command.ts';
import type { Session } from '../../session.ts';
import { type GuestRow, guestLabel, guestPath } from './find-guest.ts';
import {
  currentStatus,
  forEachGuest,
  type GuestStatus,
  guestHelp,
  guestSpec,
  namedGuests,
  note,
  runTask,
} from './guest-command.ts';

const progress = {
  start: 'Starting',
  resume: 'Resuming',
  shutdown: 'Shutting down',
  stop: 'Stopping',
  reboot: 'Restarting',
} as const;

function power(
  session: Session,
  guest: GuestRow,
  action: keyof typeof progress,
  params: ParamValues = {},
): Promise<number> {
  note(session, `${progress[action]} ${guestLabel(guest)}`);
  return runTask(session, 'POST', `${guestPath(guest)}/status/${action}`, params);
}

const isPaused = ({ qmpstatus = '' }: GuestStatus): boolean => ['paused', 'suspended'].includes(qmpstatus);

function unchanged(session: Session, guest: GuestRow, { status }: GuestStatus): number {
  note(session, `${guestLabel(guest)} is already ${status}`);
  return exitCode.ok;
}

const timeout = { timeout: { type: 'integer' } } as const;
const timeoutHelp = { timeout: { description: 'Seconds to wait for the guest to shut down.' } };
const timeoutOf = ({ timeout }: ParamValues): ParamValues => (timeout === undefined ? {} : { timeout });

const start: LocalCommand = {
  spec: guestSpec('start', 'several'),
  description: 'Starts or resumes guests.',
  paramHelp: guestHelp,
  run: async (session, parsed) =>
    forEachGuest(session, await namedGuests(session, parsed), async (guest) => {
      const status = await currentStatus(session, guest);
      if (status.status === 'stopped') return power(session, guest, 'start');
      return isPaused(status) ? power(session, guest, 'resume') : unchanged(session, guest, status);
    }),
};

const stop: LocalCommand = {
  spec: guestSpec('stop', 'several', { ...timeout, force: { type: 'boolean' } }),
  description: 'Shuts down guests cleanly.',
  paramHelp: {
    ...guestHelp,
    ...timeoutHelp,
    force: { description: 'Power off immediately. The guest loses unsaved data.' },
  },
  run: async (session, parsed) =>
    forEachGuest(session, await namedGuests(session, parsed), async (guest) => {
      if (singleParam(parsed, 'force') === '1')
        return power(session, guest, 'stop', { 'overrule-shutdown': '1' });
      const status = await currentStatus(session, guest);
      // HA may be about to start a stopped guest, and must still get the request.
      if (status.status === 'stopped' && !status.ha?.managed) return unchanged(session, guest, status);
      const code = await power(session, guest, 'shutdown', timeoutOf(parsed.params));
      if (code === exitCode.refused)
        note(session, `If the guest ignores the request, power it off: ryokan stop ${guest.vmid} --force`);
      return code;
    }),
};

const restart: LocalCommand = {
  spec: guestSpec('restart', 'several', timeout),
  description: 'Shuts down guests cleanly and starts them again, which applies their pending changes.',
  paramHelp: { ...guestHelp, ...timeoutHelp },
  run: async (session, parsed) =>
    forEachGuest(session, await namedGuests(session, parsed), async (guest) =>
      (await currentStatus(session, guest)).status === 'stopped'
        ? power(session, guest, 'start')
        : power(session, guest, 'reboot', timeoutOf(parsed.params)),
    ),
};

export const powerCommands: readonly LocalCommand[] = [start, stop, restart];
