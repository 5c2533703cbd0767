/** Returns the host PIDs of all processes of one `./ryokan lab` node. */
import { readdirSync, readlinkSync } from 'node:fs';
import type { Machine } from '@ryokan/admin/lab/lab-machine.ts';

export function processesOf(machine: Machine): number[] {
  const pidNamespace = pidNamespaceOf(machine.process?.pid ?? 0);
  if (pidNamespace === undefined) return [];
  return readdirSync('/proc')
    .map(Number)
    .filter((pid) => pid > 0 && pidNamespaceOf(pid) === pidNamespace);
}

/** Returns the PID namespace of a process, or undefined if the process has exited. */
function pidNamespaceOf(pid: number): string | undefined {
  try {
    return readlinkSync(`/proc/${pid}/ns/pid`);
  } catch {
    return undefined;
  }
}
