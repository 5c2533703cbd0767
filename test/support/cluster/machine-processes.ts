/** The processes of one node of ./ryokan lab, as the host numbers them. */
import { readdirSync, readlinkSync } from 'node:fs';
import type { Machine } from '@ryokan/admin/lab/lab-machine.ts';

export function processesOf(machine: Machine): number[] {
  const space = spaceOf(machine.process?.pid ?? 0);
  if (space === undefined) return [];
  return readdirSync('/proc')
    .map(Number)
    .filter((pid) => pid > 0 && spaceOf(pid) === space);
}

/** Name of its process namespace; undefined for one that has ended. */
function spaceOf(pid: number): string | undefined {
  try {
    return readlinkSync(`/proc/${pid}/ns/pid`);
  } catch {
    return undefined;
  }
}
