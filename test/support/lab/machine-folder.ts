/** Provides the folder for emulators that run as daemons, so that `RYOKAN_KEEP_MACHINE` can keep them between runs. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync } from 'node:fs';

export const keptFolder = process.env.RYOKAN_KEEP_MACHINE;

const cleanUpAfterExit = `tail --pid="$1" --follow /dev/null
for file in "$2"/*pid; do start-stop-daemon --stop --signal KILL --name qemu-system-x86 --pidfile "$file"; done
rm -rf --one-file-system "$2"`;

/** Unless the folder is kept, its emulators and files are removed even if the test process is killed. */
export function machineFolder(name: string): string {
  if (keptFolder) return keptFolder;
  const folder = mkdtempSync(`/var/tmp/ryokan-${name}-`);
  // After a cancellation, the test runner kills its process tree and the processes that have its log folder.
  spawnSync('setsid', ['--fork', 'sh', '-c', cleanUpAfterExit, 'sh', String(process.pid), folder], {
    stdio: 'ignore',
    env: { ...process.env, RYOKAN_LAB_LOGS: undefined },
  });
  return folder;
}
