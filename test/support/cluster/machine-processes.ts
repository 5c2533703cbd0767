/** Returns the host PIDs of all processes of one `./ryokan lab` node. */
import { readdirSync, readlinkSync } from 'node:fs';
import type { Machine } from '@ryokan/admin/lab/lab-machine.ts';
import { commandLine, processStat } from '@ryokan/server/host/process/procfs.ts';

export function processesOf(machine: Machine): number[] {
  const pidNamespace = pidNamespaceOf(machine.process?.pid ?? 0);
  if (pidNamespace === undefined) return [];
  return readdirSync('/proc')
    .map(Number)
    .filter((pid) => pid > 0 && pidNamespaceOf(outsideOfVm(pid)) === pidNamespace);
}

/** The processes of a VM have nested namespaces. For those, returns the parent of their init process. */
function outsideOfVm(pid: number): number {
  const init = processStat(pid)?.parent;
  const isVm = init !== undefined && commandLine(init)[1] === 'confine';
  return isVm ? (processStat(init)?.parent ?? pid) : pid;
}

/** Returns the PID namespace of a process, or undefined if the process has exited. */
function pidNamespaceOf(pid: number): string | undefined {
  try {
    return readlinkSync(`/proc/${pid}/ns/pid`);
  } catch {
    return undefined;
  }
}
