/** QEMU exits in an orderly way on SIGTERM. That is an outage unless Ryokan has sent the signal. */
import { existsSync, statSync } from 'node:fs';
import { recreateFile } from '../../../host/files.ts';
import type { DataPaths } from '../../../host/paths.ts';
import type { ProcessId } from '../../../host/process/pidfile.ts';
import { qemuLogTail, signalProcess, vmidsWithPidFile, vmProcess } from '../lifecycle/process.ts';
import { qemuRunPaths } from '../run-paths.ts';

/** Sends SIGTERM, and records that the exit is intended if the process is the QEMU of a VM. */
export function terminateOnPurpose(paths: DataPaths, target: ProcessId): void {
  try {
    for (const vmid of vmidsWithPidFile(paths)) {
      const qemu = vmProcess(paths, vmid);
      if (qemu?.pid === target.pid && qemu.startTime === target.startTime)
        recreateFile(qemuRunPaths(paths, vmid).terminated, '', 0o600);
    }
  } catch {
    // A full disk must not prevent the stop.
  }
  signalProcess(target, 'SIGTERM');
}

/**
 * Returns QEMU's last log line, which names the sender, if another program has terminated it. Call it between the
 * exit and the cleanup. Unlike the SHUTDOWN event, the log also covers the time without a daemon.
 */
export function foreignSignal(paths: DataPaths, vmid: number): { line: string; time: Date } | undefined {
  const { log, pid, terminated } = qemuRunPaths(paths, vmid);
  try {
    const { mtime, mtimeMs } = statSync(log);
    // The log also contains the earlier runs of the VM.
    if (existsSync(terminated) || mtimeMs <= statSync(pid).mtimeMs) return undefined;
    const line = /terminating on signal [^;]*$/.exec(qemuLogTail(paths, vmid, 0))?.[0];
    return line === undefined ? undefined : { line, time: mtime };
  } catch {
    // A task that has stopped the VM has removed the PID file.
    return undefined;
  }
}
