/**
 * Captures the command line and user of a QEMU process started by Ryokan, so that a benchmark can start the
 * same guest directly.
 */
import { readFile } from 'node:fs/promises';
import { commandLine } from '@ryokan/server/host/process/procfs.ts';
import type { TestNode } from '../../test/support/node/node.ts';

export interface RawGuest {
  readonly program: string;
  readonly args: readonly string[];
  readonly uid: number;
  readonly gid: number;
}

/** Returns the command line and user of a running guest. */
export async function captureGuestCommand(node: TestNode, vmid: number): Promise<RawGuest> {
  const pid = await node.guestPid(vmid);
  if (pid === undefined) throw new Error('the guest has no pid file');
  return captureProcessCommand(pid);
}

/** Returns the command line and user of the QEMU process with this PID. */
export async function captureProcessCommand(pid: number): Promise<RawGuest> {
  const [program = '', ...args] = commandLine(pid);
  const status = await readFile(`/proc/${pid}/status`, 'utf8');
  const id = (field: string) => Number(new RegExp(`^${field}:\\s+(\\d+)`, 'm').exec(status)?.[1]);
  return { program, args, uid: id('Uid'), gid: id('Gid') };
}
