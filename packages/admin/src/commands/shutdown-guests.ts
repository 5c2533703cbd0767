/**
 * Implements `./ryokan shutdown-guests`. systemd runs it before stopping the node when the machine reboots or
 * powers off.
 */
import { messageOf } from '@ryokan/api/errors.ts';
import { installedPath } from '@ryokan/server/host/install-layout.ts';
import type { DataPaths } from '@ryokan/server/host/paths.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { pathsOf } from '../node-settings.ts';
import { note, parseOptions } from '../terminal.ts';

/** How long HA may take to move its guests off this node. */
const haTimeoutMs = 15 * 60_000;

type ShutdownKind = 'reboot' | 'poweroff';

/** Runs a command of the command line client on this node. */
export const client = (paths: DataPaths, words: readonly string[]) =>
  run(process.execPath, [installedPath('cli.cjs'), ...words, '--data', paths.root]);

export async function shutdownGuests(args: string[]): Promise<number> {
  const paths = pathsOf(parseOptions(args, { data: { type: 'string' } }).values.data);
  await stopBackups(paths);
  await leaveHa(paths, await detectShutdownKind());
  await client(paths, ['pvenode', 'stopall']);
  return 0;
}

/** Stops running backups, because a guest can neither migrate nor shut down during a backup. */
export async function stopBackups(paths: DataPaths): Promise<void> {
  await client(paths, ['vzdump', '--stop', '1']).catch((error: unknown) => note(messageOf(error)));
}

/** Waits until HA no longer needs this node. Gives up on timeout or if the request fails. */
export async function leaveHa(paths: DataPaths, kind: ShutdownKind): Promise<void> {
  try {
    for (const end = Date.now() + haTimeoutMs; Date.now() < end; ) {
      const { stdout } = await client(paths, ['pvenode', 'leave-ha', kind, '--output-format', 'json']);
      if ((JSON.parse(stdout) as { done: number }).done === 1) return;
    }
    note('high availability still needs this node; its guests are shut down now');
  } catch (error) {
    note(messageOf(error));
  }
}

/** Returns whether systemd is about to reboot or power off the machine. */
async function detectShutdownKind(): Promise<ShutdownKind> {
  const jobs = await run('systemctl', ['list-jobs', '--no-legend', '--plain']).catch(() => undefined);
  return /\b(?:reboot|kexec|soft-reboot)\.target\b/.test(jobs?.stdout ?? '') ? 'reboot' : 'poweroff';
}
