/** Finds the QEMU process of a VM and cleans up after it exits. */

import { readdirSync } from 'node:fs';
import { qemuVirtiofsKeys } from '@ryokan/api/schema/qemu-config.ts';
import { removeFiles } from '../../../host/files.ts';
import { readTail } from '../../../host/line-file.ts';
import type { DataPaths } from '../../../host/paths.ts';
import { guestCgroup } from '../../../host/process/cgroup.ts';
import { type ProcessId, readPidFile, removePidFile } from '../../../host/process/pidfile.ts';
import { commandLine, processStat } from '../../../host/process/procfs.ts';
import { signalProcess, waitForExit } from '../../../host/process/terminate.ts';
import { publishVmFiles, removeVmFiles } from '../../../host/standard-paths.ts';
import { forgetGuest } from '../../../network/firewall/guard.ts';
import { removeTap } from '../../../network/tap.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { endInit, removePrivateFolders } from '../confinement/vm-process.ts';
import { qemuProgram } from '../qemu-facts.ts';
import { releaseHostResources } from '../resources/resource-locks.ts';
import { stopTpm, storageDaemonProgram, swtpmProgram, tpmFiles } from '../resources/tpm-process.ts';
import { olderVirtiofsdProgram, stopVirtiofs, virtiofsdProgram } from '../resources/virtiofs-process.ts';
import { qemuRunPaths } from '../run-paths.ts';

export { signalProcess, waitForExit } from '../../../host/process/terminate.ts';

/** Returns the VM's QEMU process on this node, or undefined if it is not running. */
export function vmProcess(paths: DataPaths, vmid: number): ProcessId | undefined {
  return readPidFile(qemuRunPaths(paths, vmid).pid);
}

export function isRunning(paths: DataPaths, vmid: number): boolean {
  return vmProcess(paths, vmid) !== undefined;
}

/** Returns the VMIDs whose PID file refers to a running QEMU process. */
export function runningVms(paths: DataPaths): number[] {
  return vmidsWithPidFile(paths).filter((vmid) => isRunning(paths, vmid));
}

/** Returns the VMIDs that have a PID file, whether or not the process is still running. */
export function vmidsWithPidFile(paths: DataPaths): number[] {
  let names: string[];
  try {
    names = readdirSync(paths.qemuRun);
  } catch {
    return [];
  }
  return names
    .map((name) => /^(\d+)\.pid$/.exec(name)?.[1])
    .filter((vmid) => vmid !== undefined)
    .map(Number);
}

/** Makes a running VM visible to scripts for Proxmox VE. Never throws, because the VM does not need those files. */
export function publishVm({ paths, log }: Pick<GuestServices, 'paths' | 'log'>, vmid: number): void {
  try {
    const process = vmProcess(paths, vmid);
    if (process) publishVmFiles(paths, vmid, process.pid);
  } catch (err) {
    log.warn({ vmid, err }, 'the files of a VM in /run/qemu-server could not be written');
  }
}

/**
 * Removes everything that an exited QEMU leaves behind, including sockets, PID file, tap devices, firewall
 * rules, cgroup, and the TPM and virtiofs helpers. Idempotent.
 */
export async function cleanUpAfter({ paths, settings, locks }: GuestServices, vmid: number): Promise<void> {
  const run = qemuRunPaths(paths, vmid);
  const taps = new RegExp(`^tap${vmid}i\\d+$`);
  for (const name of readdirSync('/sys/class/net')) if (taps.test(name)) await removeTap(name, paths.root);
  forgetGuest(paths, vmid);
  await endInit(paths, vmid);
  guestCgroup(vmid, settings.controlGroup).remove();
  await stopTpm(paths, vmid);
  await stopVirtiofs(paths, vmid);
  await releaseHostResources({ locks, paths }, vmid);
  removeFiles([
    run.qmp,
    run.event,
    run.vnc,
    run.spice,
    run.qga,
    run.state,
    run.nbd,
    run.efiVars,
    run.slotTable,
    run.waiting,
    run.diskSwitch,
    run.bitmaps,
    run.terminated,
    run.ioErrors,
    ...[0, 1, 2, 3].map((n) => run.serial(n)),
  ]);
  removePrivateFolders(paths, vmid);
  removeVmFiles(paths, vmid);
  removePidFile(run.pid);
}

/**
 * Kills processes of a VM that are not recorded in a PID file. This happens if their parent was killed before
 * it wrote the PID file. The processes are identified by the socket path in their arguments.
 */
export async function killOrphanedProcesses(paths: DataPaths, vmid: number): Promise<void> {
  const known = vmProcess(paths, vmid)?.pid;
  const { qmp, tpm, virtiofs } = qemuRunPaths(paths, vmid);
  const shares = qemuVirtiofsKeys.map(virtiofs);
  // The helpers count as orphans only if the VM is not running.
  const socketsOf = new Map<string, readonly string[]>([
    [qemuProgram, [qmp]],
    ...(known === undefined
      ? ([
          [swtpmProgram, [tpm]],
          [storageDaemonProgram, [tpmFiles(paths, vmid).server.socket]],
          [virtiofsdProgram, shares],
          [olderVirtiofsdProgram, shares],
        ] as const)
      : []),
  ]);
  for (const name of readdirSync('/proc')) {
    const pid = Number(name);
    if (!Number.isInteger(pid) || pid === known) continue;
    const args = commandLine(pid);
    // Check every argument, because the process may still be a wrapper that is about to
    // exec the program.
    const sockets = args.flatMap((word) => socketsOf.get(word) ?? []);
    if (!sockets.some((socket) => args.some((argument) => refersToSocket(argument, socket)))) continue;
    const startTime = processStat(pid)?.startTime;
    if (startTime === undefined) continue;
    signalProcess({ pid, startTime }, 'SIGKILL');
    await waitForExit({ pid, startTime }, 5000);
  }
}

/**
 * Returns true if an argument refers to the socket, as in `socket,id=qmp,path=/…/100.qmp,server=on`,
 * `unix:/…/100.qmp,server=on` or `--socket-path=/…/100.vfs0`. A longer path with the same suffix does not
 * match.
 */
const refersToSocket = (argument: string, socket: string): boolean =>
  argument.includes(`=${socket},`) || argument.includes(`:${socket},`) || argument.endsWith(`=${socket}`);

/** Returns the last lines of the QEMU log after byte offset `from`, for use in an error message. */
export function qemuLogTail(paths: DataPaths, vmid: number, from: number): string {
  const lines = readTail(qemuRunPaths(paths, vmid).log, from).trim().split('\n').slice(-5);
  return lines.map(withoutArgument).join('; ');
}

/**
 * Strips the program name and the offending argument from a line such as `qemu-system-x86_64: -blockdev {…}:
 * Could not open …`. The task's own message already provides that context.
 */
function withoutArgument(line: string): string {
  return line.replace(/^qemu-system-\w+: /, '').replace(/^-[\w-]+ (?:\{.*\}|\S+): /, '');
}
