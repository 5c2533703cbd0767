/** Stops the processes of a VM's TPM. See tpm.ts and tpm-export.ts for how they are started. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { readDirOrEmpty, removeFiles } from '../../../host/files.ts';
import type { DataPaths } from '../../../host/paths.ts';
import { run } from '../../../host/process/exec.ts';
import { readPidFile } from '../../../host/process/pidfile.ts';
import { signalProcess } from '../../../host/process/terminate.ts';
import { qemuRunPaths } from '../run-paths.ts';
import { type HelperFiles, stopHelper } from './helper-process.ts';

export const swtpmProgram = '/usr/bin/swtpm';
export const storageDaemonProgram = '/usr/bin/qemu-storage-daemon';

/** The files that root creates or mounts are kept out of the run directory of QEMU, which can write to it. */
export function tpmFiles(paths: DataPaths, vmid: number) {
  const folder = join(paths.run, 'tpm');
  const file = (ending: string) => join(folder, `${vmid}.${ending}`);
  return {
    folder,
    /** The mount point of the export. */
    exported: file('state'),
    /** A new state while it is being provisioned. */
    fresh: file('new'),
    /** Takes the place of a shared volume during an incoming migration. */
    incoming: file('incoming'),
    server: { socket: join(paths.qemuRun, `${vmid}.tpm-nbd`), pidFile: file('server-pid') },
    /** This process has no socket. The name only determines those of its FIFO and its private folder. */
    fuse: { socket: file('ready'), pidFile: file('fuse-pid') },
  };
}

/**
 * Returns true if the export is waiting for an image server that has exited unexpectedly. An intended stop removes the
 * server's PID file.
 */
export function hasTpmServerDied(paths: DataPaths, vmid: number): boolean {
  const { server, fuse } = tpmFiles(paths, vmid);
  return (
    existsSync(server.pidFile) && !readPidFile(server.pidFile) && readPidFile(fuse.pidFile) !== undefined
  );
}

export async function stopStorageDaemon(files: HelperFiles): Promise<void> {
  const process = readPidFile(files.pidFile);
  if (process) signalProcess(process, 'SIGTERM');
  await stopHelper(files);
}

/**
 * Stops swtpm after the VM's QEMU has exited and removes its files. Idempotent, and safe to call for a VM
 * without a TPM.
 */
export async function stopTpm(paths: DataPaths, vmid: number): Promise<void> {
  const { tpm: socket, tpmPid: pidFile } = qemuRunPaths(paths, vmid);
  const { folder, exported, fresh, incoming, server, fuse } = tpmFiles(paths, vmid);
  // The mount point is not checked directly, because that fails or blocks if the export is broken.
  const hasFiles = readDirOrEmpty(folder).some((name) => name.startsWith(`${vmid}.`));
  // Without the server, swtpm may wait for a write, and cannot be killed until the export is gone.
  if (hasFiles && !readPidFile(server.pidFile)) await stopStorageDaemon(fuse);
  await stopHelper({ socket, pidFile });
  if (!hasFiles) return;
  await stopStorageDaemon(fuse);
  await stopStorageDaemon(server);
  // umount exits with 1 or 32 if there is none.
  await run('umount', ['--lazy', '--no-canonicalize', exported], { okCodes: [0, 1, 32] });
  removeFiles([exported, fresh, incoming]);
}
