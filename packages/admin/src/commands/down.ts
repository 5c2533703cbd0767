/** Implements `ryokan down`, which stops the node. Guests keep running unless --guests is given. */
import { messageOf } from '@ryokan/api/errors.ts';
import { runningVmids, stopSharedHelpers } from '@ryokan/server/guests/running.ts';
import { noteOtherServiceNode, stopNode } from '../node-service.ts';
import { assertGuestsVisible, pathsOf, runningDaemon } from '../node-settings.ts';
import { note, Problem, parseOptions, printLine } from '../terminal.ts';
import { shutDownAllGuests } from './shutdown-guests.ts';

/** The default for --timeout, the time that guests get to shut down. */
const guestTimeoutSeconds = 120;

export const downOptions = (args: readonly string[]) =>
  parseOptions(args, {
    data: { type: 'string' },
    guests: { type: 'boolean' },
    timeout: { type: 'string', default: String(guestTimeoutSeconds) },
  }).values;

export async function down(args: string[]): Promise<number> {
  const values = downOptions(args);
  const timeoutSeconds = Number(values.timeout);
  if (!Number.isInteger(timeoutSeconds) || timeoutSeconds < 0) {
    throw new Problem(`--timeout takes seconds, not '${values.timeout}'`, 2);
  }
  const paths = pathsOf(values.data);
  if (values.data === undefined) noteOtherServiceNode(paths);
  if (values.guests) assertGuestsVisible(paths);
  const running = runningVmids(paths);
  if (values.guests && running.length > 0) {
    if (!runningDaemon(paths)) {
      throw new Problem(
        `guests run (${running.join(' ')}), but the node does not; start it with 'ryokan up' to shut them down, or run 'ryokan shutdown-guests'`,
      );
    }
    await shutDownAllGuests(paths, { kind: 'poweroff', timeoutSeconds });
    const left = runningVmids(paths);
    if (left.length > 0) throw new Problem(`still running: ${left.join(' ')}; nothing else was stopped`);
  }
  if (await stopNode(paths)) printLine(`the node at ${paths.root} is down`);
  else printLine(`no node runs at ${paths.root}`);
  await stopSharedHelpers(paths).catch((error: unknown) =>
    note(`warning: a helper of the guests could not be stopped: ${messageOf(error)}`),
  );
  const guests = runningVmids(paths);
  if (guests.length > 0) {
    const what = guests.length === 1 ? '1 guest goes' : `${guests.length} guests go`;
    printLine(`${what} on running (${guests.join(' ')}); 'ryokan down --guests' shuts guests down first`);
  }
  return 0;
}
