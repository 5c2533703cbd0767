/** Returns the host PIDs of all processes of one `./ryokan lab` node. */
import { readdirSync, readlinkSync } from 'node:fs';
import type { Machine } from '@ryokan/admin/lab/lab-machine.ts';

export function processesOf(machine: Machine): number[] {
  const space = spaceOf(machine.process?.pid ?? 0);
  if (space === undefined) return [];
  return readdirSync('/proc')
    .map(Number)
    .filter((pid) => pid > 0 && spaceOf(pid) === space);
}

/** Returns the PID namespace of a process, or undefined if the process has exited. */
function spaceOf(pid: number): string | undefined {
  try {
    return readlinkSync(`/proc/${pid}/ns/pid`);
  } catch {
    return undefined;
  }
}
