/** Stops the swtpm process of a VM. See tpm.ts for how it is started. */
import type { DataPaths } from '../../../host/paths.ts';
import { qemuRunPaths } from '../run-paths.ts';
import { stopHelper } from './helper-process.ts';

export const swtpmProgram = '/usr/bin/swtpm';

/**
 * Stops swtpm after the VM's QEMU has exited and removes its files. Idempotent, and safe to call for a VM
 * without a TPM.
 */
export async function stopTpm(paths: DataPaths, vmid: number): Promise<void> {
  const { tpm: socket, tpmPid: pidFile } = qemuRunPaths(paths, vmid);
  await stopHelper({ socket, pidFile });
}
