/** Shared parts of the commands that take the name or VMID of a guest. */
import type { ParamValues, ParsedArguments } from '../../arguments.ts';
import { type CommandSpec, guestFormat } from '../../command.ts';
import { ApiError, errorText, exitCode, exitCodeOf } from '../../errors.ts';
import type { Params, Verb } from '../../manifest.ts';
import type { Session } from '../../session.ts';
import { finishTask } from '../../task-follow.ts';
import { findGuest, findGuests, type GuestRow, guestLabel, guestPath } from './find-guest.ts';

export const guestHelp = { guest: { description: 'Name or VMID of a VM or container, on any node.' } };

export function guestSpec(verb: string, count: 'one' | 'several', params: Params = {}): CommandSpec {
  return {
    words: `ryokan ${verb}`,
    args: ['guest'],
    params: { guest: { type: count === 'one' ? 'string' : 'array', format: guestFormat }, ...params },
    required: ['guest'],
    implied: [],
  };
}

export const namedGuests = (
  session: Session,
  { params }: ParsedArguments,
  options: { withTemplates?: boolean } = {},
): Promise<GuestRow[]> => findGuests(session, [params.guest ?? []].flat(), options);

/** Returns the options of the command line, for the API method whose parameters the command has taken over. */
export function apiParams({ params: { guest: _guest, ...params } }: ParsedArguments): ParamValues {
  return params;
}

/** Reports progress on stderr, which leaves stdout to results. */
export function note({ system, output }: Session, line: string): void {
  if (!output.quiet) system.err(`${line}\n`);
}

export interface GuestStatus {
  readonly status: 'running' | 'stopped';
  readonly qmpstatus?: string;
  readonly lock?: string;
  readonly frozen?: 0 | 1;
  readonly uptime?: number;
  readonly ha?: { readonly managed?: 0 | 1; readonly state?: string };
}

/** Asks the guest's node, because the resource list can be a few seconds old. */
export const currentStatus = async ({ api }: Session, guest: GuestRow): Promise<GuestStatus> =>
  (await api.call('GET', `${guestPath(guest)}/status/current`, {})).data as GuestStatus;

export const isPaused = ({ qmpstatus = '', frozen }: GuestStatus): boolean =>
  frozen === 1 || ['paused', 'suspended', 'prelaunch', 'io-error'].includes(qmpstatus);

/** HA can wait for a shutdown, and try a start on several nodes. */
const haWaitMs = 600_000;

/** Waits until HA has carried out a request, which the task has only filed. Returns the guest on its present node. */
export async function waitForHa(
  session: Session,
  { vmid }: GuestRow,
  wanted: GuestStatus['status'],
): Promise<GuestRow> {
  for (const deadline = Date.now() + haWaitMs; ; await session.system.sleep(500)) {
    const guest = await findGuest(session, String(vmid));
    // The request fails while the guest is moving to another node.
    const current = await currentStatus(session, guest).catch(() => undefined);
    if (current?.status === wanted) return guest;
    if (Date.now() >= deadline || current?.ha?.state === 'error')
      throw new ApiError(
        500,
        `HA has not brought the guest to the state '${wanted}'. Check 'ha-manager status'`,
      );
  }
}

/** Starts a task and returns its exit code. With --detach, prints its UPID instead of waiting. */
export async function runTask(
  session: Session,
  verb: Verb,
  path: string,
  params: ParamValues = {},
  { alwaysWaits = false } = {},
): Promise<number> {
  const { data } = await session.api.call(verb, path, params);
  return finishTask(session, data, { alwaysWaits });
}

/** Continues after a failure, but not after Ctrl-C. Returns the exit code of the last failure. */
export async function forEachGuest(
  session: Session,
  guests: readonly GuestRow[],
  act: (guest: GuestRow) => Promise<number>,
): Promise<number> {
  let result: number = exitCode.ok;
  let isInterrupted = false;
  const release = guests.length > 1 ? session.system.onInterrupt(() => (isInterrupted = true)) : undefined;
  for (const guest of guests) {
    if (isInterrupted) {
      result = exitCode.interrupted;
      break;
    }
    const code = await act(guest).catch((error: unknown) => {
      session.system.err(`${guestLabel(guest)}: ${errorText(error)}`);
      return exitCodeOf(error);
    });
    if (code !== exitCode.ok) result = code;
  }
  release?.();
  return result;
}
