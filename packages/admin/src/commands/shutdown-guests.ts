/** `./ryokan shutdown-guests`: systemd runs it before it stops the node, since the machine restarts or shuts down. */
import { messageOf } from '@ryokan/api/errors.ts';
import type { DataPaths } from '@ryokan/server/host/paths.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { pathsOf } from '../node-settings.ts';
import { inProject, note, parseOptions } from '../terminal.ts';

/** Milliseconds that HA gets to move its guests away. */
const haPatience = 15 * 60_000;

type Ending = 'reboot' | 'poweroff';

const client = (paths: DataPaths, words: readonly string[]) =>
  run(process.execPath, [inProject('dist', 'cli.cjs'), ...words, '--data', paths.root]);

export async function shutdownGuests(args: string[]): Promise<number> {
  const paths = pathsOf(parseOptions(args, { data: { type: 'string' } }).values.data);
  await stopBackups(paths);
  await leaveHa(paths, await machineEnding());
  await client(paths, ['pvenode', 'stopall']);
  return 0;
}

/** A guest can neither move nor shut down while it is backed up. */
export async function stopBackups(paths: DataPaths): Promise<void> {
  await client(paths, ['vzdump', '--stop', '1']).catch((error: unknown) => note(messageOf(error)));
}

/** Resolves when HA no longer needs this node; a node that cannot say so is not waited for. */
export async function leaveHa(paths: DataPaths, ending: Ending): Promise<void> {
  try {
    for (const end = Date.now() + haPatience; Date.now() < end; ) {
      const { stdout } = await client(paths, ['pvenode', 'leave-ha', ending, '--output-format', 'json']);
      if ((JSON.parse(stdout) as { done: number }).done === 1) return;
    }
    note('high availability still needs this node; its guests are shut down now');
  } catch (error) {
    note(messageOf(error));
  }
}

/** What systemd is about to do with the machine. */
async function machineEnding(): Promise<Ending> {
  const jobs = await run('systemctl', ['list-jobs', '--no-legend', '--plain']).catch(() => undefined);
  return /\b(?:reboot|kexec|soft-reboot)\.target\b/.test(jobs?.stdout ?? '') ? 'reboot' : 'poweroff';
}
