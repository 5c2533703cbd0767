/**
 * Implements `ryokan shutdown-guests`. systemd runs it before stopping the node when the machine reboots or
 * powers off.
 */
import { messageOf } from '@ryokan/api/errors.ts';
import {
  endGuard,
  guardStatus,
  isGuardRunning,
  setGuardShutdown,
} from '@ryokan/server/cluster/fencing/guard.ts';
import { requestShutdownOfAll, runningVmids } from '@ryokan/server/guests/running.ts';
import { setShuttingDown } from '@ryokan/server/ha/kept-running.ts';
import { abortHeldMounts } from '@ryokan/server/ha/runtime/held-mounts.ts';
import { recordMissedFinalRuns } from '@ryokan/server/ha/runtime/missed-final-runs.ts';
import { installedPath } from '@ryokan/server/host/install-layout.ts';
import type { DataPaths } from '@ryokan/server/host/paths.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { noteOtherServiceNode } from '../node-service.ts';
import { assertGuestsVisible, pathsOf, readReady, runningDaemon } from '../node-settings.ts';
import { pollUntil, stopDaemon } from '../stop-daemon.ts';
import { note, Problem, parseOptions } from '../terminal.ts';

/** How long HA may take to move its guests off this node. */
const haTimeoutMs = 15 * 60_000;
/** How long HA may take to release this node once its guests have stopped. */
const guardTimeoutMs = 60_000;
/** How long the daemon may take to start, and then to answer a request. */
const daemonTimeoutSeconds = 60;
/** The time that guests get without the daemon, which knows their own timeouts. It is the default of those. */
const directTimeoutSeconds = 180;
/** Stops the removal of the package; see packaging/debian/ryokan.prerm. */
const guestsLeftExitCode = 4;

interface Shutdown {
  readonly kind: 'reboot' | 'poweroff';
  /** Replaces the default timeout of the guests. */
  readonly timeoutSeconds?: number;
}

/** Runs a command of the command line client on this node. */
export const client = (paths: DataPaths, words: readonly string[], timeout?: number) =>
  run(process.execPath, [installedPath('cli.cjs'), ...words, '--data', paths.root], { timeout });

const report = (error: unknown) => note(messageOf(error));

export async function shutdownGuests(args: string[]): Promise<number> {
  const { data } = parseOptions(args, { data: { type: 'string' } }).values;
  const paths = pathsOf(data);
  if (data === undefined) noteOtherServiceNode(paths);
  assertGuestsVisible(paths);
  if (runningDaemon(paths) || runningVmids(paths).length > 0)
    await shutDownAllGuests(paths, { kind: await detectShutdownKind() });
  const left = runningVmids(paths);
  if (left.length > 0)
    throw new Problem(`these guests did not shut down: ${left.join(' ')}`, guestsLeftExitCode);
  // A working daemon has stopped the guard by now. Otherwise its watchdog would reset the machine while it powers off.
  if (isGuardRunning(paths) && !(await endGuardWithoutDaemon(paths)))
    throw new Problem(
      'the HA guard did not stop, so the watchdog may reset this machine during the shutdown',
    );
  return 0;
}

/** The mode 'fenced' lets the other nodes take over the HA guests at once, and 'open' keeps them from doing so. */
async function endGuardWithoutDaemon(paths: DataPaths): Promise<boolean> {
  await setGuardShutdown(paths, true);
  const guard = await guardStatus(paths);
  await abortHeldMounts(guard);
  // Such a guard no longer talks to the cluster, which fences the node by its silence.
  if (guard?.phase === 'stopping') return endGuard(paths, 'fenced');
  if (await recordMissedFinalRuns(paths, note)) return endGuard(paths, 'fenced');
  if (await endGuard(paths, 'open')) {
    note('the HA guests of this node wait for it, because their replicas may be outdated');
    return true;
  }
  // Only 'fenced' works without the cluster's confirmation.
  note('the cluster does not respond; it may start the HA guests of this node from outdated replicas');
  return endGuard(paths, 'fenced');
}

/**
 * Shuts down all guests. The daemon follows their order, timeouts, hook scripts and HA policy, so a stopped
 * daemon is started for the duration. Guests that still run after that are asked directly.
 */
export async function shutDownAllGuests(paths: DataPaths, shutdown: Shutdown): Promise<void> {
  const wasRunning = runningDaemon(paths) !== undefined;
  try {
    if (!wasRunning) await startDaemon(paths);
    await shutDownThroughDaemon(paths, shutdown);
  } catch (error) {
    report(error);
  }
  await shutDownDirectly(paths, shutdown.timeoutSeconds ?? directTimeoutSeconds);
  const daemon = runningDaemon(paths);
  if (daemon && !wasRunning) await stopDaemon(daemon);
}

async function startDaemon(paths: DataPaths): Promise<void> {
  note('the node is not running; starting it to shut down the guests');
  // systemd starts no units while the machine shuts down.
  await run(installedPath('ryokan'), ['up', '--detach', '--data', paths.root], {
    timeout: daemonTimeoutSeconds * 1000,
  });
}

async function shutDownThroughDaemon(paths: DataPaths, { kind, timeoutSeconds }: Shutdown): Promise<void> {
  const isStarting = () => {
    const daemon = runningDaemon(paths);
    return daemon !== undefined && readReady(paths, daemon.pid) === undefined;
  };
  await pollUntil(() => !isStarting(), daemonTimeoutSeconds);
  // The later requests have no time limit, so a hung daemon must be detected here.
  await client(paths, ['pveversion'], daemonTimeoutSeconds * 1000).catch((error: unknown) => {
    throw new Problem(`the node did not respond within ${daemonTimeoutSeconds} s (${messageOf(error)})`);
  });
  // An image update that waits for a backup would otherwise begin as soon as that has stopped.
  try {
    setShuttingDown(paths, true);
  } catch (error) {
    report(error);
  }
  // A guest can neither migrate nor shut down during a backup.
  await client(paths, ['vzdump', '--stop', '1']).catch(report);
  const timeout = timeoutSeconds === undefined ? [] : ['--timeout', String(timeoutSeconds)];
  await leaveHaAndStopGuests({
    leaveHa: (timeoutMs) => leaveHa(paths, kind, timeoutMs),
    runningGuests: () => runningVmids(paths),
    stopGuests: () => client(paths, ['pvenode', 'stopall', ...timeout]),
  });
}

interface ShutdownSteps {
  /** Also replicates the HA guests that have stopped. Returns false on timeout. */
  leaveHa(timeoutMs: number): Promise<boolean>;
  runningGuests(): readonly number[];
  stopGuests(): Promise<unknown>;
}

export async function leaveHaAndStopGuests(steps: ShutdownSteps): Promise<void> {
  const hasLeftHa = await steps.leaveHa(haTimeoutMs).catch(report);
  if (hasLeftHa === false) note('high availability still needs this node; its guests are shut down now');
  const guests = steps.runningGuests();
  if (guests.length > 0) note(`shutting down guests: ${guests.join(' ')}`);
  await steps.stopGuests();
  // The guard can end now that the guests have stopped. Its watchdog would reset the machine while it powers off.
  if (!hasLeftHa) await steps.leaveHa(guardTimeoutMs);
  // Guests that wait for this node have stopped only now, so their final replication is still due.
  else if (guests.length > 0) await steps.leaveHa(haTimeoutMs);
}

/** Waits until HA no longer needs this node. Returns false on timeout. */
async function leaveHa(paths: DataPaths, kind: Shutdown['kind'], timeoutMs: number): Promise<boolean> {
  for (const end = Date.now() + timeoutMs; Date.now() < end;) {
    const { stdout } = await client(paths, ['pvenode', 'leave-ha', kind, '--output-format', 'json']);
    if ((JSON.parse(stdout) as { done: number }).done === 1) return true;
  }
  return false;
}

async function shutDownDirectly(paths: DataPaths, timeoutSeconds: number): Promise<void> {
  if (runningVmids(paths).length > 0) {
    await setGuardShutdown(paths, true);
    await abortHeldMounts(await guardStatus(paths));
  }
  const guests = runningVmids(paths);
  if (guests.length === 0) return;
  note(`shutting down guests without the node: ${guests.join(' ')} (up to ${timeoutSeconds} s)`);
  await requestShutdownOfAll(paths, (vmid, error) => note(`guest ${vmid}: ${messageOf(error)}`));
  await pollUntil(() => runningVmids(paths).length === 0, timeoutSeconds);
}

/** Returns whether systemd is about to reboot or power off the machine. */
async function detectShutdownKind(): Promise<Shutdown['kind']> {
  const jobs = await run('systemctl', ['list-jobs', '--no-legend', '--plain']).catch(() => undefined);
  return /\b(?:reboot|kexec|soft-reboot)\.target\b/.test(jobs?.stdout ?? '') ? 'reboot' : 'poweroff';
}
