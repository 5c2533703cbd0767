/**
 * Implements `./ryokan down`, which stops the daemon and its gateway. Guests are separate processes and keep
 * running.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '@ryokan/api/errors.ts';
import { runningVmids } from '@ryokan/server/guests/running.ts';
import { installedPath } from '@ryokan/server/host/install-layout.ts';
import type { DataPaths } from '@ryokan/server/host/paths.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import type { ProcessId } from '@ryokan/server/host/process/pidfile.ts';
import { isAlive } from '@ryokan/server/host/process/procfs.ts';
import { pathsOf, runningDaemon } from '../node-settings.ts';
import { note, Problem, parseOptions, printLine } from '../terminal.ts';
import { leaveHa, stopBackups } from './shutdown-guests.ts';

/**
 * Time that the daemon gets to exit gracefully. `guestTimeoutSeconds` is the default for --timeout, the time
 * that guests get to shut down.
 */
const daemonTimeoutSeconds = 30;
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
  const daemon = runningDaemon(paths);
  if (values.guests) await shutDownGuests(paths, daemon, timeoutSeconds);
  if (daemon) {
    await stop(daemon);
    printLine(`the node at ${paths.root} is down`);
  } else printLine(`no node runs at ${paths.root}`);
  const guests = runningVmids(paths);
  if (guests.length > 0) {
    const what = guests.length === 1 ? '1 guest goes' : `${guests.length} guests go`;
    printLine(`${what} on running (${guests.join(' ')}); './ryokan down --guests' shuts guests down first`);
  }
  return 0;
}

async function stop(daemon: ProcessId): Promise<void> {
  process.kill(daemon.pid, 'SIGTERM');
  if (await waitForProcessExit(daemon, daemonTimeoutSeconds)) return;
  note(`the daemon did not end within ${daemonTimeoutSeconds} s; killing it (it loses no state by that)`);
  process.kill(daemon.pid, 'SIGKILL');
  if (!(await waitForProcessExit(daemon, 5))) throw new Problem(`process ${daemon.pid} cannot be killed`);
}

/** Polls until the process exits, because Node.js has no pidfd support. Returns false on timeout. */
async function waitForProcessExit(id: ProcessId, seconds: number): Promise<boolean> {
  const end = Date.now() + seconds * 1000;
  while (isAlive(id.pid, id.startTime)) {
    if (Date.now() > end) return false;
    await sleep(25);
  }
  return true;
}

/**
 * Shuts down all running guests in reverse startup order. A guest that does not shut down in time is stopped
 * forcibly.
 */
async function shutDownGuests(
  paths: DataPaths,
  daemon: ProcessId | undefined,
  timeoutSeconds: number,
): Promise<void> {
  const guests = runningVmids(paths);
  if (guests.length === 0) return;
  if (!daemon) {
    throw new Problem(
      `guests run (${guests.join(' ')}), but the node does not; start it with './ryokan up' to shut them down`,
    );
  }
  await stopBackups(paths);
  await leaveHa(paths, 'poweroff');
  note(`shutting down guests: ${guests.join(' ')} (up to ${timeoutSeconds} s each)`);
  const stopall = ['pvenode', 'stopall', '--timeout', String(timeoutSeconds), '--data', paths.root];
  await run(process.execPath, [installedPath('cli.cjs'), ...stopall]).catch((error: unknown) =>
    note(messageOf(error)),
  );
  const left = runningVmids(paths);
  if (left.length > 0) throw new Problem(`still running: ${left.join(' ')}; nothing else was stopped`);
}
