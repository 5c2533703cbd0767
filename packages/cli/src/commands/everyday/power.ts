/** `ryokan start`, `stop` and `restart`. A guest that is already in the requested state is not an error. */

import type { ParamValues } from '../../arguments.ts';
import { ApiError, exitCode } from '../../errors.ts';
import { type LocalCommand, singleParam } from '../../local-command.ts';
import type { Session } from '../../session.ts';
import { finishTask } from '../../task-follow.ts';
import { serviceHelp, serviceOf, serviceParam, stackPath } from '../stacks/services.ts';
import { type GuestRow, guestLabel, guestPath } from './find-guest.ts';
import {
  currentStatus,
  forEachGuest,
  type GuestStatus,
  guestHelp,
  guestSpec,
  isPaused,
  namedGuests,
  note,
  runTask,
  waitForHa,
} from './guest-command.ts';
import { type Finish, forGuestsSideBySide } from './side-by-side.ts';

const progress = {
  start: 'Starting',
  resume: 'Resuming',
  shutdown: 'Shutting down',
  stop: 'Stopping',
  reboot: 'Restarting',
} as const;

const results = { start: 'running', reboot: 'running', shutdown: 'stopped', stop: 'stopped' } as const;

/** Sends the request. The progress is printed with the task's log, so that the lines of a guest stay together. */
async function request(
  session: Session,
  guest: GuestRow,
  { ha }: GuestStatus,
  action: keyof typeof progress,
  params: ParamValues = {},
): Promise<Finish> {
  const { data } = await session.api.call('POST', `${guestPath(guest)}/status/${action}`, params);
  return async () => {
    note(session, `${progress[action]} ${guestLabel(guest)}`);
    if (ha?.managed && action === 'shutdown')
      note(session, 'HA powers it off if it does not shut down in time.');
    const code = await finishTask(session, data);
    const isFiled = code === exitCode.ok && ha?.managed && session.rawOptions.detach !== '1';
    if (isFiled && action !== 'resume') await waitForHa(session, guest, results[action]);
    return code;
  };
}

const power = async (...args: Parameters<typeof request>): Promise<number> => (await request(...args))();

function unchanged(session: Session, guest: GuestRow, { status }: GuestStatus): number {
  note(session, `${guestLabel(guest)} is already ${status}`);
  return exitCode.ok;
}

/** A container that has exited may be waiting for its restart, which a shutdown cancels. */
async function hasRestartPolicy({ api }: Session, guest: GuestRow): Promise<boolean> {
  if (guest.type !== 'lxc') return false;
  const { data } = await api.call('GET', `${guestPath(guest)}/config`, {});
  return ((data as { restart?: string } | null)?.restart ?? 'no') !== 'no';
}

const timeout = { timeout: { type: 'integer' } } as const;
const timeoutHelp = { timeout: { description: 'Seconds to wait for the guest to shut down.' } };
const timeoutOf = ({ timeout }: ParamValues): ParamValues => (timeout === undefined ? {} : { timeout });

const start: LocalCommand = {
  spec: guestSpec('start', 'several'),
  description: 'Starts or resumes guests. Those with the same start order start at the same time.',
  paramHelp: guestHelp,
  run: async (session, parsed) =>
    forGuestsSideBySide(session, await namedGuests(session, parsed), async (guest) => {
      const status = await currentStatus(session, guest);
      // A backup of a stopped VM also runs QEMU in the state `prelaunch`, and must not be resumed.
      if (status.qmpstatus === 'prelaunch' && status.lock) return request(session, guest, status, 'start');
      // QEMU outlives the guest until the backup has read the disks.
      if (status.qmpstatus === 'shutdown' && status.lock === 'backup')
        throw new ApiError(
          409,
          `${guestLabel(guest)} has powered off during its backup. Start it when the backup has ended`,
        );
      if (status.status === 'running' && isPaused(status)) return request(session, guest, status, 'resume');
      // HA may be about to stop a running guest, and must still get the request.
      const isNeeded = status.status === 'stopped' || status.ha?.managed;
      return isNeeded
        ? request(session, guest, status, 'start')
        : async () => unchanged(session, guest, status);
    }),
};

const stop: LocalCommand = {
  spec: guestSpec('stop', 'several', { ...timeout, force: { type: 'boolean' } }),
  description: 'Shuts down guests cleanly. Those with the same start order shut down at the same time.',
  paramHelp: {
    ...guestHelp,
    ...timeoutHelp,
    force: { description: 'Power off immediately. The guest loses unsaved data.' },
  },
  run: async (session, parsed) =>
    forGuestsSideBySide(session, await namedGuests(session, parsed), async (guest) => {
      const status = await currentStatus(session, guest);
      if (singleParam(parsed, 'force') === '1')
        return request(session, guest, status, 'stop', { 'overrule-shutdown': '1' });
      // HA may be about to start a stopped guest, and must still get the request.
      if (status.status === 'stopped' && !status.ha?.managed && !(await hasRestartPolicy(session, guest)))
        return async () => unchanged(session, guest, status);
      const finish = await request(session, guest, status, 'shutdown', timeoutOf(parsed.params));
      return async () => {
        const code = await finish();
        if (code === exitCode.refused)
          note(session, `If the guest ignores the request, power it off: ryokan stop ${guest.vmid} --force`);
        return code;
      };
    }),
};

const restart: LocalCommand = {
  spec: guestSpec('restart', 'several', { ...timeout, ...serviceParam }),
  description: 'Shuts down guests cleanly and starts them again, which applies their pending changes.',
  paramHelp: { ...guestHelp, ...timeoutHelp, ...serviceHelp },
  run: async (session, parsed) =>
    forEachGuest(session, await namedGuests(session, parsed), async (guest) => {
      const service = serviceOf(guest, parsed, 'ryokan restart');
      if (service) return runTask(session, 'POST', `${stackPath(guest)}/restart`, { service });
      const status = await currentStatus(session, guest);
      return status.status === 'stopped'
        ? power(session, guest, status, 'start')
        : power(session, guest, status, 'reboot', timeoutOf(parsed.params));
    }),
};

export const powerCommands: readonly LocalCommand[] = [start, stop, restart];
