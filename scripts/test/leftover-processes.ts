/** Ends the processes of a test file that was cancelled before it could clean up. */
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

const graceMs = 2000;

/** Vitest's workers, and the browsers and emulators that they have started, would outlive vitest. */
export function killTree(pid: number): void {
  const { stdout } = spawnSync('ps', ['-o', 'pid=', '--ppid', String(pid)], { encoding: 'utf8' });
  signalIfRunning(pid, 'SIGKILL');
  for (const child of stdout.match(/\d+/g) ?? []) killTree(Number(child));
}

/** A lab leaves vitest's process group and tree, but it inherits the log folder, which is unique to the run. */
export async function endLeftovers(vitestPid: number, logFolder: string): Promise<void> {
  signalIfRunning(-vitestPid, 'SIGTERM');
  const find = () => pidsWithVariable(`RYOKAN_LAB_LOGS=${logFolder}`);
  if (process.env.RYOKAN_KEEP_MACHINE || find().length === 0) return;
  await sleep(graceMs);
  for (const pid of find()) signalIfRunning(pid, 'SIGKILL');
}

function pidsWithVariable(assignment: string): number[] {
  const hasVariable = (pid: number) => {
    try {
      return readFileSync(`/proc/${pid}/environ`, 'utf8').split('\0').includes(assignment);
    } catch {
      // The process has exited or belongs to another user.
      return false;
    }
  };
  return readdirSync('/proc').map(Number).filter(Number.isInteger).filter(hasVariable);
}

function signalIfRunning(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch {
    // The process has already exited.
  }
}
